/** Resolves the paths in a `Security` record, whose files are read again for as long as a role runs. */

import { absolutePath } from "../internal/absolute_path.ts";
import { RECORD, type Validator } from "../internal/options/validators.ts";
import { isPemText } from "./material/pem.ts";
import type { Security } from "./security.ts";

/** Validator for an option `security`. Its fields are validated when it is used. */
export const SECURITY: Validator = { ...RECORD, resolve: withAbsoluteFiles };

/** Whether a field of `Security` has a path as its value, and not PEM text or something else. */
export function isFileField(field: string, value: unknown): value is string {
  return /(?:File|Cert|Key)$/.test(field) && typeof value === "string" && !isPemText(value);
}

/**
 * Returns a record whose paths are absolute. That is `security` itself if it has no relative ones.
 *
 * @param directory Default: the working directory.
 */
export function withAbsoluteFiles<S extends Security | undefined>(security: S, directory?: string): S {
  const changed = Object.entries(security ?? {}).flatMap(([field, value]) => {
    const path = isFileField(field, value) ? absolutePath(value, directory) : value;
    return path === value ? [] : [[field, path]];
  });
  return changed.length === 0 ? security : { ...security, ...Object.fromEntries(changed) };
}
