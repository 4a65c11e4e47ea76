/** Checks and resolves the location of a cache. */

import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import type { Validator } from "../../internal/options/validators.ts";

/** Validator for the location of a cache. */
export const CACHE_FOLDER: Validator = {
  wanted: "the path of a folder, or a URL such as s3://bucket/folder",
  accepts: (value) =>
    typeof value === "string" &&
    /^(?:s3:\/\/[^/@:?#]+(?:\/|$)|file:\/\/|(?![a-z][a-z0-9+.-]+:\/).)/i.test(value),
  fault: (value) =>
    typeof value === "string" && /:\/\/.*[@?]/.test(value) ? "a URL with credentials or a query" : undefined,
};

/** Resolves a relative path against this program's working directory, because workers have their own. */
export function absoluteFolder(folder: string): string {
  if (/^s3:\/\//i.test(folder)) return folder;
  return resolve(/^file:\/\//i.test(folder) ? fileURLToPath(folder) : folder);
}
