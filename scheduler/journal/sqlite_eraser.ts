/**
 * Overwrites what deleted rows have left in a journal's files with zeros, in short steps between commits.
 *
 * SQLite's `secure_delete` would not do. It misses the copies that stay behind when rows move between pages,
 * the rollback file, and what a crash or an earlier release has left. It also copies each deleted page to the
 * rollback file, so a full disk would prevent deletes. Only bytes that SQLite never reads are written here,
 * so a crash during a step does no harm.
 */

import { Buffer } from "node:buffer";
import { PAGE_BYTES, sectionCount, unusedRanges } from "./sqlite_pages.ts";

const ZEROS = new Uint8Array(16 * PAGE_BYTES);

/** Goes round a database, and remembers how much is left to erase. */
export class SqliteEraser implements Disposable {
  readonly #path: string;
  /** Stays open, because closing any descriptor of a file ends all POSIX locks of the process on it. */
  readonly #file: Deno.FsFile;
  #section = 0;
  /** Number of sections that were erased since the last change; `Infinity` if nothing is left. */
  #erased = Infinity;

  /** @param path The database. */
  constructor(path: string) {
    this.#path = path;
    this.#file = Deno.openSync(path, { read: true, write: true });
  }

  /** Whether {@linkcode SqliteEraser.step} has something to do. */
  get isPending(): boolean {
    return this.#erased < Infinity;
  }

  /** Plans a full round, from the current position. The database must be free of damage. */
  start(): void {
    this.#erased = 0;
  }

  /** Gives up the current round. */
  stop(): void {
    this.#erased = Infinity;
  }

  /**
   * Erases the rollback file and about 3 MiB of the database, and returns whether the database's file has
   * changed. The caller must hold SQLite's write lock, in a transaction that has changed nothing.
   */
  step(): boolean {
    if (this.#erased === 0) eraseRollback(`${this.#path}-journal`);
    const read = (page: number) =>
      new DataView(readAt(this.#file, (page - 1) * PAGE_BYTES, PAGE_BYTES).buffer);
    const sections = sectionCount(read);
    if (++this.#erased >= sections) this.stop();
    if (sections === 0) return false;
    this.#section = (this.#section + 1) % sections;
    let hasChanged = false;
    for (const [page, start, end] of unusedRanges(read, this.#section)) {
      if (end > PAGE_BYTES || start > end) throw new RangeError(`Page ${page} is damaged`);
      if (erase(this.#file, (page - 1) * PAGE_BYTES + start, end - start)) hasChanged = true;
    }
    return hasChanged;
  }

  /** Closes the file. */
  [Symbol.dispose](): void {
    this.#file.close();
  }
}

/** Erases the old pages in a rollback file, but keeps its size, which reserves space. */
function eraseRollback(path: string): void {
  using file = Deno.openSync(path, { read: true, write: true });
  const { size } = file.statSync();
  for (let at = 0; at < size; at += ZEROS.length) erase(file, at, Math.min(ZEROS.length, size - at));
}

/** Overwrites a range with zeros, unless it has only zeros. Returns whether it did. */
function erase(file: Deno.FsFile, offset: number, length: number): boolean {
  const zeros = ZEROS.subarray(0, length);
  if (Buffer.compare(readAt(file, offset, length), zeros) === 0) return false;
  file.seekSync(offset, Deno.SeekMode.Start);
  for (let done = 0; done < length;) done += file.writeSync(zeros.subarray(done));
  return true;
}

function readAt(file: Deno.FsFile, offset: number, length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  file.seekSync(offset, Deno.SeekMode.Start);
  for (let done = 0; done < length;) {
    const count = file.readSync(bytes.subarray(done));
    if (count === null) throw new RangeError(`The file ends before byte ${offset + length}`);
    done += count;
  }
  return bytes;
}
