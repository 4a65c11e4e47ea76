/** Facts about local paths that may not exist. */

import type { Stats } from "node:fs";
import { realpath } from "node:fs/promises";
import type { FileInfo } from "./backend.ts";

/** Follows the symbolic links in an absolute path. A path that does not exist stays as it is. */
export async function realPath(path: string): Promise<string> {
  return await unlessMissing(realpath(path)) ?? path;
}

/** Returns the version of a file that has this status. */
export function infoOf(path: string, stats: Stats): FileInfo {
  return { url: path, size: stats.size, version: String(stats.mtimeMs), changeTime: stats.ctimeMs };
}

/** Returns the result of an operation on a path, or `undefined` if the path does not exist. */
export async function unlessMissing<T>(operation: Promise<T>): Promise<T | undefined> {
  try {
    return await operation;
  } catch (error) {
    if (isMissing(error)) return undefined;
    throw error;
  }
}

/** Whether an error of `node:fs` says that a path does not exist. */
export function isMissing(error: unknown): boolean {
  const { code } = error as { code?: unknown };
  return code === "ENOENT" || code === "ENOTDIR";
}
