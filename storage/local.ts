/** Files on this machine's file systems. */

import type { Stats } from "node:fs";
import { type FileHandle, mkdir, open, readdir, rename, rm, rmdir, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { type Backend, type Entries, FileChangedError, type FileInfo, StorageError } from "./backend.ts";
import { infoOf, realPath, unlessMissing } from "./local_info.ts";
import type { Pattern } from "./pattern.ts";

const READ_BYTES = 1024 * 1024;

/** The backend of absolute local paths. */
export const local: Backend = {
  async stat(path) {
    const stats = await unlessMissing(stat(path));
    return stats?.isFile() ? infoOf(path, stats) : undefined;
  },

  async *list(folder, depth) {
    for (const entry of await unlessMissing(readdir(folder, { withFileTypes: true })) ?? []) {
      const path = join(folder, entry.name);
      // A link to a folder could form a cycle, so only a search of limited depth follows it.
      if (entry.isDirectory() || (entry.isSymbolicLink() && depth < Infinity)) {
        if (depth > 1) yield* local.list(path, depth - 1);
      }
      const file = entry.isDirectory() ? undefined : await local.stat(path);
      if (file !== undefined) yield file;
    }
  },

  isFolder: async (path) => (await unlessMissing(stat(path)))?.isDirectory() ?? false,

  search: searchFolder,

  async *read(file, start, end) {
    const handle = await unlessMissing(open(file.url, "r"));
    if (handle === undefined) throw new FileChangedError(file.url);
    try {
      for (let position = start; position < end;) {
        const buffer = new Uint8Array(Math.min(READ_BYTES, end - position));
        const { bytesRead } = await handle.read(buffer, 0, buffer.length, position);
        // Checked after every read, because the caller may stop at any chunk.
        const { size, version } = infoOf(file.url, await handle.stat());
        if (bytesRead === 0 || size !== file.size) throw new FileChangedError(file.url);
        if (version !== file.version && !file.otherVersions?.includes(version)) {
          throw new FileChangedError(file.url, true);
        }
        position += bytesRead;
        yield buffer.subarray(0, bytesRead);
      }
    } finally {
      await handle.close();
    }
  },

  async write(path, chunks, { like = path } = {}) {
    const folder = dirname(path);
    const replaced = await unlessMissing(stat(like));
    if (replaced?.isFile() === false) throw new StorageError(`Cannot replace ${like}: it is not a file.`);
    await mkdir(folder, { recursive: true });
    // The leading dot hides the file from globs, if the process is killed before the rename.
    const temporary = join(folder, `.${basename(path)}.${crypto.randomUUID()}.tmp`);
    const handle = await open(temporary, "wx", replaced ? 0o600 : 0o666);
    try {
      try {
        if (replaced !== undefined) await keepMode(replaced, handle);
        for await (const chunk of chunks) {
          for (let done = 0; done < chunk.length;) done += (await handle.write(chunk, done)).bytesWritten;
        }
        await handle.datasync();
      } finally {
        await handle.close();
      }
      await rename(temporary, path);
    } catch (error) {
      await rm(temporary, { force: true });
      throw error;
    }
  },

  remove: (path) => rm(path, { force: true }),

  async entries(folder) {
    const entries: Entries = { files: [], folders: [] };
    for (const entry of await unlessMissing(readdir(folder, { withFileTypes: true })) ?? []) {
      const target = entry.isSymbolicLink() ? await stat(join(folder, entry.name)).catch(() => entry) : entry;
      entries[target.isDirectory() ? "folders" : "files"].push(entry.name);
    }
    return entries;
  },

  async move(from, to) {
    await mkdir(dirname(to), { recursive: true });
    try {
      await rename(from, to);
      return true;
    } catch (error) {
      if ((error as { code?: unknown }).code === "EXDEV") return false; // another file system
      throw error;
    }
  },

  // Systems differ in the error for a folder that is not empty, and an empty one that stays does no harm.
  removeFolder: (folder) => rmdir(folder).catch(() => {}),
};

/** Gives a new private file the mode and group of the one that it will replace. */
async function keepMode({ mode, gid }: Stats, file: FileHandle): Promise<void> {
  // If the user is not in that group, the file keeps another one, which gets no more than "others".
  if ((await file.stat()).gid !== gid) await file.chown(-1, gid).catch(() => mode &= 0o707 | (mode & 7) << 3);
  await file.chmod(mode & 0o777).catch(() => {}); // some file systems, such as FAT, have no modes
}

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
async function* searchFolder(path: string, pattern: Pattern): AsyncGenerator<FileInfo> {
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
