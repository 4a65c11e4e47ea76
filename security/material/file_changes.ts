/** Detects changes of files, by their metadata or by a hash of their contents. */

import { createHash } from "node:crypto";
import { files } from "../../internal/files.ts";
import { readUserFile } from "../../internal/user_files.ts";

/**
 * Returns a string from the files' metadata that changes when one is written or replaced. Cheap to compute.
 */
export async function stamp(paths: Iterable<string>): Promise<string> {
  const stamps = await Promise.all(Array.from(paths, async (path) => {
    try {
      const { mtimeMs, size, ino, dev } = await files.stat(path);
      return `${mtimeMs} ${size} ${ino} ${dev}`;
    } catch (error) {
      return String(error);
    }
  }));
  return stamps.join("\0");
}

/** Returns a hash of the files' contents. Read errors are hashed too, and left for the reload to report. */
export async function digest(paths: Iterable<string>): Promise<string> {
  const hash = createHash("sha256");
  for (const path of paths) {
    try {
      hash.update(await readUserFile(path));
    } catch (error) {
      hash.update(String(error));
    }
    hash.update("\0");
  }
  return hash.digest("hex");
}
