/** Searches local folders for the files that match a glob. */

import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import type { FileInfo } from "./backend.ts";
import { infoOf, realPath, unlessMissing } from "./local_info.ts";
import type { Pattern } from "./pattern.ts";

/** Number of files whose status is requested at the same time. */
const CONCURRENCY = 64;

/** A folder to search. */
interface Place {
  readonly path: string;
  /** The same, without symbolic links. */
  readonly real: string;
  readonly pattern: Pattern;
}

/**
 * Yields the matching files below a folder. It follows links to folders, and yields the files of each real
 * folder once, under a path with the fewest links.
 */
export async function* searchFolder(path: string, pattern: Pattern): AsyncGenerator<FileInfo> {
  const searched = new Set<string>();
  const found = new Set<string>();
  const linked: Place[] = [{ path, real: await realPath(path), pattern }];

  async function* search({ path, real, pattern }: Place): AsyncGenerator<FileInfo> {
    // With the state, because "**/current/*" matches other files through a link than under the real name.
    const key = `${pattern.state} ${real}`;
    if (searched.has(key)) return;
    searched.add(key);
    const entries = await unlessMissing(readdir(path, { withFileTypes: true })) ?? [];
    const files: string[] = [];
    for (const entry of entries.sort((a, b) => a.name < b.name ? -1 : 1)) {
      const rest = pattern.after(entry.name);
      if (!rest.isOpen && !rest.isMatched) continue;
      const [below, realBelow] = [join(path, entry.name), join(real, entry.name)];
      if (entry.isDirectory()) {
        if (rest.isOpen) yield* search({ path: below, real: realBelow, pattern: rest });
      } else if (entry.isSymbolicLink() && (await unlessMissing(stat(below)))?.isDirectory()) {
        if (rest.isOpen) linked.push({ path: below, real: await realPath(below), pattern: rest });
      } else if (rest.isMatched && !found.has(realBelow)) {
        found.add(realBelow);
        files.push(below);
      }
    }
    for (let start = 0; start < files.length; start += CONCURRENCY) {
      const some = files.slice(start, start + CONCURRENCY);
      const all = await Promise.all(some.map((file) => unlessMissing(stat(file))));
      for (const [i, stats] of all.entries()) if (stats?.isFile()) yield infoOf(some[i] as string, stats);
    }
  }

  for (const place of linked) yield* search(place); // also visits the places that the search adds
}
