/** Resolves the paths in options and settings, so that a later `chdir` does not change what they mean. */

import { isAbsolute, resolve } from "node:path";
import process from "node:process";

/** Returns the working directory, or `"."` if it has been deleted. */
export function workingDirectory(): string {
  try {
    return process.cwd();
  } catch {
    return ".";
  }
}

/** Resolves a relative path against `directory`. An absolute or empty path stays as it is written. */
export function absolutePath(path: string, directory: string = workingDirectory()): string {
  return path === "" || isAbsolute(path) || !isAbsolute(directory) ? path : resolve(directory, path);
}
