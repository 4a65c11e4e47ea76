/** The file operations that all roles need, on Deno, Node and Bun. */

import type { Stats } from "node:fs";
import process from "node:process";
import { withoutPool } from "./buffer_pool.ts";

/** Loads `node:fs` on first use. That takes Deno 4 ms, which a process that is launching another can save. */
const fs = () => process.getBuiltinModule("node:fs");

/**
 * Operations of `node:fs`. Tests replace them to inject faults. The files may have keys, so `read`,
 * `readSync` and `writeText` keep their contents out of the pool of `Buffer`s.
 */
export const files = {
  /** Returns a plain `Uint8Array`, because some methods of `Buffer` behave differently. */
  read: async (path: string): Promise<Uint8Array> => new Uint8Array(await fs().promises.readFile(path)),
  readSync: (path: string | URL): Uint8Array => new Uint8Array(withoutPool(() => fs().readFileSync(path))),
  readText: (path: string, signal?: AbortSignal): Promise<string> =>
    fs().promises.readFile(path, { encoding: "utf8", signal }),
  readTextSync: (path: string): string => fs().readFileSync(path, "utf8"),
  /** Writes a file with mode 0600, also if it exists. A device, such as `/dev/stdout`, keeps its mode. */
  async writeText(path: string, text: string): Promise<void> {
    const file = await fs().promises.open(path, "w", 0o600);
    try {
      if ((await file.stat()).isFile()) await file.chmod(0o600);
      await file.writeFile(new TextEncoder().encode(text));
    } finally {
      await file.close();
    }
  },
  readDirSync: (folder: string): string[] => fs().readdirSync(folder),
  stat: (path: string): Promise<Stats> => fs().promises.stat(path),
  statSync: (path: string): Stats => fs().statSync(path),
};
