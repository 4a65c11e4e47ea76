/**
 * Reads and writes the files of cache entries. Local files are accessed synchronously, because the task waits
 * for them anyway, and each asynchronous call takes longer than a small task.
 *
 * They are not synced to the disk. After a power failure a recent entry can therefore be missing or torn,
 * which its checksum shows, and its task is computed again.
 */

import { randomUUID } from "node:crypto";
import * as fs from "node:fs";
import { join } from "node:path";
import { isMissing } from "../../storage/local_info.ts";
import { FileChangedError, joinUrl, schemeOf, type Storage } from "../../storage/storage.ts";

/** The sticky bit of a mode. */
const STICKY = 0o1000;
/** Maximum bytes of one system call. `node:fs` refuses 2 GiB. */
const CALL_BYTES = 2 ** 30;

/** The files in one folder, by name. */
export interface EntryFiles {
  has(name: string): boolean | Promise<boolean>;
  /** Returns the contents of a file; undefined if there is none. */
  read(name: string): Uint8Array | undefined | Promise<Uint8Array | undefined>;
  /** Creates or replaces a file atomically. */
  write(name: string, pieces: readonly Uint8Array[]): void | Promise<void>;
}

/** Returns the files in `folder`, which is an absolute path or a URL that `storage` opens. */
export function entryFilesIn(folder: string, storage: Storage): EntryFiles {
  return schemeOf(folder) === undefined ? localFiles(folder) : remoteFiles(folder, storage);
}

function remoteFiles(folder: string, storage: Storage): EntryFiles {
  return {
    has: async (name) => await storage.stat(joinUrl(folder, name)) !== undefined,
    async read(name) {
      const file = await storage.stat(joinUrl(folder, name));
      try {
        return file && await storage.readBytes(file);
      } catch (error) {
        if (error instanceof FileChangedError) return undefined; // deleted, or replaced by a second writer
        throw error;
      }
    },
    write: (name, pieces) => storage.write(joinUrl(folder, name), pieces),
  };
}

function localFiles(folder: string): EntryFiles {
  let isSearchable = false;
  const has = (name: string): boolean => {
    const path = join(folder, name);
    // `existsSync` finds a miss much faster than `statSync`, but it would hide that the folder is closed.
    if (isSearchable && !fs.existsSync(path)) return false;
    const stats = statOf(path);
    isSearchable = true;
    return stats?.isFile() === true;
  };
  return {
    has,
    read: (name) => has(name) ? unlessMissing(() => readWhole(join(folder, name))) : undefined,
    write(name, pieces) {
      const rights = statOf(folder) ?? makePrivateFolder(folder);
      // The leading dot hides the file from globs, if the process is killed before the rename.
      const temporary = join(folder, `.${name}.${randomUUID()}.tmp`);
      const file = fs.openSync(temporary, "wx", 0o600);
      try {
        try {
          shareLike(rights, file);
          for (const piece of pieces) writeWhole(file, piece);
        } finally {
          fs.closeSync(file);
        }
        fs.renameSync(temporary, join(folder, name));
      } catch (error) {
        fs.rmSync(temporary, { force: true });
        throw error;
      }
    },
  };
}

function unlessMissing<T>(operation: () => T): T | undefined {
  try {
    return operation();
  } catch (error) {
    if (isMissing(error)) return undefined;
    throw error;
  }
}

function statOf(path: string): fs.Stats | undefined {
  return unlessMissing(() => fs.statSync(path, { throwIfNoEntry: false }));
}

function makePrivateFolder(folder: string): fs.Stats {
  fs.mkdirSync(folder, { recursive: true, mode: 0o700 });
  return fs.statSync(folder);
}

function readWhole(path: string): Uint8Array {
  const file = fs.openSync(path, "r");
  try {
    const bytes = new Uint8Array(fs.fstatSync(file).size);
    for (let done = 0; done < bytes.length;) {
      const count = fs.readSync(file, bytes.subarray(done, done + CALL_BYTES));
      if (count === 0) return bytes.subarray(0, done);
      done += count;
    }
    return bytes;
  } finally {
    fs.closeSync(file);
  }
}

function writeWhole(file: number, bytes: Uint8Array): void {
  for (let done = 0; done < bytes.length;) {
    done += fs.writeSync(file, bytes.subarray(done, done + CALL_BYTES));
  }
}

/** Gives those who may read or write a folder the same rights to a new private file in it. */
function shareLike({ mode, gid }: fs.Stats, file: number): void {
  // In a sticky folder, such as /tmp, nobody may replace another user's file, so nobody may write to it.
  let shared = mode & (mode & STICKY ? 0o044 : 0o066);
  if (shared === 0) return;
  try {
    fs.fchownSync(file, -1, gid);
  } catch { // the user is not in the folder's group, so the file keeps another one, which counts as "others"
    shared = (shared & 0o006) * 0o011;
  }
  try {
    fs.fchmodSync(file, 0o600 | shared);
  } catch { /* some file systems, such as FAT, have no modes */ }
}
