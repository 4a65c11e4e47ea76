/** A cache of results: a folder, local or on S3, with one file for each key (`docs/reference/cache.md`). */

import { DistributedError, messageOf } from "../../internal/errors.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";
import { type FileInfo, joinUrl, schemeOf, Storage } from "../../storage/storage.ts";
import { type EntryFiles, entryFilesIn } from "./entry_files.ts";
import {
  DamagedEntryError,
  decodeEntry,
  encodeEntry,
  ENTRY_FILE,
  entryFile,
  safeName,
} from "./entry_format.ts";

/** A stored result. */
export interface CacheEntry {
  /** The function's name, a dash, and the hash of the function and its arguments. */
  readonly key: string;
  /** Size of the entry's file in bytes. */
  readonly size: number;
}

/** A file that release 0.2 wrote beside the entries. It is only ever deleted. */
const GENERATION = "generation.dask";
/** Matches the name of a temporary file that a killed writer has left. */
const UNFINISHED = /^\..+\.dask\.[\w-]+\.tmp$/;
/** Number of files that are deleted at a time. */
const PARALLEL = 32;

/** The entries in one folder. All methods throw a `DistributedError` with the code `"CACHE"` if I/O fails. */
export class CacheFolder {
  readonly #storage = new Storage();
  readonly #folder: string;
  readonly #entries: EntryFiles;
  /** The permissions that are known to be granted. A query takes as long as a system call. */
  readonly #may = { read: false, write: false };

  /** @param folder An absolute path, or an `s3:` URL. */
  constructor(folder: string) {
    this.#folder = folder;
    this.#entries = entryFilesIn(folder, this.#storage);
  }

  /** Whether there is an entry for a key. It may be damaged. */
  has(key: string): Promise<boolean> {
    return this.#access("read", () => this.#entries.has(entryFile(key)));
  }

  /**
   * Returns the result for a key; undefined if there is none.
   *
   * @param warn Called when an entry is damaged. That entry is deleted.
   */
  async read(key: string, warn: (message: string) => void): Promise<Serialized | undefined> {
    const bytes = await this.#access("read", () => this.#entries.read(entryFile(key)));
    try {
      return bytes && decodeEntry(key, bytes);
    } catch (error) {
      if (!(error instanceof DamagedEntryError)) throw this.#failure("read", error);
      const url = joinUrl(this.#folder, entryFile(key));
      warn(`The cache entry "${url}" is damaged (${error.message}), so its task is computed again`);
      await this.#access("write", () => this.#storage.remove(url));
      return undefined;
    }
  }

  /** Stores a result atomically. If several writers store one key, the last one wins. */
  write(key: string, result: Serialized): Promise<void> {
    const pieces = encodeEntry(key, result);
    return this.#access("write", () => this.#entries.write(entryFile(key), pieces));
  }

  /** Returns the entries of all versions, sorted by key; with `name`, only those of that function. */
  async list(name?: string): Promise<CacheEntry[]> {
    return entriesIn(await this.#files(), name).map(({ key, size }) => ({ key, size }));
  }

  /**
   * Deletes the entries that {@linkcode list} returns, and returns their number. Without `name`, it also
   * deletes the cache's other files. It never deletes files that are not the cache's.
   */
  async clear(name?: string): Promise<number> {
    const files = await this.#files();
    const entries = entriesIn(files, name);
    const others = files.filter((file) => nameOf(file) === GENERATION || UNFINISHED.test(nameOf(file)));
    const urls = [...entries, ...name === undefined ? others : []].map(({ url }) => url);
    for (let i = 0; i < urls.length; i += PARALLEL) {
      const some = urls.slice(i, i + PARALLEL);
      await this.#access("write", () => Promise.all(some.map((url) => this.#storage.remove(url))));
    }
    return entries.length;
  }

  /** Throws Deno's own error if this process lacks a permission for a local folder. It never prompts. */
  checkPermission(name: "read" | "write"): void {
    this.#may[name] ||= schemeOf(this.#folder) !== undefined || runtime.may({ name, path: this.#folder });
    if (this.#may[name]) return;
    const why = `Requires ${name} access to "${this.#folder}", run again with the --allow-${name} flag`;
    throw this.#failure(name, runtime.notAllowed(why));
  }

  #files(): Promise<FileInfo[]> {
    return this.#access("read", () => Array.fromAsync(this.#storage.list(this.#folder, 1)));
  }

  async #access<T>(kind: "read" | "write", operation: () => T | Promise<T>): Promise<T> {
    this.checkPermission(kind);
    try {
      return await operation();
    } catch (error) {
      throw this.#failure(kind, error);
    }
  }

  #failure(kind: "read" | "write", cause: unknown): DistributedError {
    const isFull = ["ENOSPC", "EDQUOT"].includes(String((cause as { code?: unknown } | null)?.code));
    const advice = isFull ? ". Make room and run the job again: the stored results are kept" : "";
    const message = `Cannot ${kind} the cache "${this.#folder}": ${messageOf(cause)}${advice}`;
    return new DistributedError("CACHE", message, { cause });
  }
}

function nameOf({ url }: FileInfo): string {
  return url.replace(/^.*[/\\]/s, "");
}

function entriesIn(files: readonly FileInfo[], name: string | undefined): (FileInfo & CacheEntry)[] {
  return files.flatMap((file) => {
    const key = ENTRY_FILE.exec(nameOf(file))?.[1];
    if (key === undefined) return [];
    return name === undefined || key.slice(0, key.lastIndexOf("-")) === safeName(name)
      ? { ...file, key }
      : [];
  }).sort((a, b) => a.key < b.key ? -1 : Number(a.key > b.key));
}
