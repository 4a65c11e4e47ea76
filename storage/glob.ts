/**
 * Finds the files that a path, folder or glob pattern names.
 *
 * @module
 */

import { sep } from "node:path";
import { absoluteUrl, type FileInfo, schemeOf, type Storage } from "./storage.ts";

const WILDCARD = /[*?[{]/;

/**
 * Returns the files that `pattern` names, sorted by URL. It may be a file, a folder (all files below it), or
 * a glob with `*`, `**`, `?`, `[a-z]` and `{a,b}`. Wildcards skip names that begin with `.` or `_`, such as
 * unfinished writes and Spark's `_SUCCESS`. The URL of a web server is never a glob.
 */
export async function findFiles(storage: Storage, pattern: string): Promise<FileInfo[]> {
  const scheme = schemeOf(pattern);
  const exact = await storage.stat(pattern);
  if (exact !== undefined) return [exact];
  if (scheme === "http" || scheme === "https") return [];

  const parts = withSlashes(pattern).split("/");
  const first = parts.findIndex((part) => WILDCARD.test(part));
  const globs = first < 0 ? ["**"] : parts.slice(first);
  const base = first < 0 ? pattern : first === 0 ? "." : `${parts.slice(0, first).join("/")}/`;
  const folder = absoluteUrl(base);
  const prefix = folder.replace(/[/\\]+$/, "").length + 1;
  const matcher = new RegExp(`^${globs.map(expressionOf).join("")}$`, "su");
  const found: FileInfo[] = [];
  for await (const file of storage.list(folder, globs.includes("**") ? Infinity : globs.length)) {
    if (matcher.test(`${withSlashes(file.url.slice(prefix))}/`)) found.push(file);
  }
  return found.sort((a, b) => a.url < b.url ? -1 : 1);
}

function withSlashes(path: string): string {
  return path.replaceAll(sep, "/");
}

/** Translates one part of a glob into a regular expression that matches it with its closing slash. */
function expressionOf(glob: string): string {
  if (glob === "**") return "(?:(?![._])[^/]+/)*";
  return `${/^[*?]/.test(glob) ? "(?![._])" : ""}${translate(glob)}/`;
}

function translate(glob: string): string {
  return glob.replace(/\*+|\[!?[^\]]+\]|\{[^{}]*\}|[\\^$.+?()[\]{}|]/g, (token) => {
    if (token.startsWith("*")) return "[^/]*";
    if (token === "?") return "[^/]";
    if (token.length === 1) return `\\${token}`;
    if (token.startsWith("{")) return `(?:${token.slice(1, -1).split(",").map(translate).join("|")})`;
    return token.replaceAll("\\", "\\\\").replace(/^\[[!^]/, "[^/");
  });
}
