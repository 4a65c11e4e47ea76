/** Finds the files that a path, folder or glob pattern names. */

import { resolve, sep } from "node:path";
import { StorageError } from "./backend.ts";
import { escapeGlob, Pattern, WILDCARD } from "./pattern.ts";
import { absoluteUrl, type FileInfo, joinUrl, schemeOf, type Storage } from "./storage.ts";

/** The files that a path names. */
export interface Found {
  /** Sorted by URL. */
  readonly files: FileInfo[];
  /** The folder that was searched, with a final slash; undefined if the path names one file. */
  readonly root?: string;
}

/**
 * Returns the files that `path` names. It may be a file, a folder (all files below it), or a glob with `*`,
 * `**`, `?`, `[a-z]` and `{a,b}`. Wildcards skip names that begin with `.` or `_`, such as unfinished writes
 * and Spark's `_SUCCESS`. A name such as `Sales [2024]` is a glob only if nothing has that name. The URL of a
 * web server is never a glob.
 *
 * @param directory Where a relative path starts. It is never a glob.
 */
export async function findFiles(storage: Storage, path: string, directory = "."): Promise<Found> {
  const scheme = schemeOf(path);
  if (scheme === "file") path = absoluteUrl(path);
  const located = (start: string) => schemeOf(start) === undefined ? resolve(directory, start) : start;
  let refusal: StorageError | undefined;
  try {
    const exact = await storage.stat(located(path));
    if (exact !== undefined) return { files: [exact] };
  } catch (error) {
    // A policy for "team/*" refuses the key "team". And unlike a refused HEAD, a refused listing says why.
    if (!(error instanceof StorageError) || error.status === undefined) throw error;
    refusal = error;
  }
  if (scheme === "http" || scheme === "https") return { files: [] };

  const parts = withSlashes(path).split("/");
  const folderOf = (count: number) => located(count === 0 ? "." : `${parts.slice(0, count).join("/")}/`);
  const plain = await countPlainParts(parts, (count) => storage.isFolder(folderOf(count)));
  const globs = parts.slice(plain).some((part) => WILDCARD.test(part))
    ? parts.slice(plain).filter((part, index, { length }) => part !== "" || index === length - 1)
    : undefined;
  const files = await search(storage, folderOf(plain).replace(/\/\/$/, "/"), globs ?? ["**"]);
  if (files.length === 0 && globs === undefined && refusal !== undefined) throw refusal;
  return { files: files.sort((a, b) => a.url < b.url ? -1 : 1), root: joinUrl(folderOf(plain), "") };
}

/** Returns the number of parts before the first glob. The names of existing folders are not globs. */
async function countPlainParts(
  parts: readonly string[],
  isFolder: (count: number) => Promise<boolean>,
): Promise<number> {
  const firstGlob = (from: number) => {
    const index = parts.findIndex((part, i) => i >= from && WILDCARD.test(part));
    return index < 0 ? parts.length : index;
  };
  const star = parts.findIndex((part) => part.includes("*"));
  // The longest comes first, because the process may lack the permission to read the folders above it.
  for (let count = star < 0 ? parts.length : star; count > firstGlob(0); count--) {
    if (await isFolder(count)) return firstGlob(count);
  }
  return firstGlob(0);
}

async function search(storage: Storage, folder: string, globs: readonly string[]): Promise<FileInfo[]> {
  const [start = ""] = (globs[0] ?? "").split(WILDCARD, 1);
  let files = await Array.fromAsync(storage.search(folder, Pattern.of(globs), start));
  // Below a wildcard, too, "Sales [2024]" means that name if it is there, and then not "Sales 2".
  const offset = folder.replace(/[/\\]+$/, "").length + 1;
  globs.forEach((glob, index) => {
    if (glob.includes("*") || !WILDCARD.test(glob)) return;
    const literal = Pattern.of(globs.with(index, escapeGlob(glob)));
    const named = files.filter(({ url }) => literal.matches(withSlashes(url.slice(offset))));
    if (named.length > 0) files = named;
  });
  return files;
}

/** Returns a path with `/` as its separator. */
export function withSlashes(path: string): string {
  return path.replaceAll(sep, "/");
}
