/** Reads and writes files by local path or URL. The backends of URLs are loaded on first use. */

import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { wrongArgument } from "../internal/errors.ts";
import { concatenate } from "../internal/bytes.ts";
import {
  type Backend,
  type Chunks,
  displayUrl,
  type Entries,
  FileChangedError,
  type FileInfo,
  type HttpOptions,
  type StorageOptions,
  type WriteOptions,
} from "./backend.ts";
import { local } from "./local.ts";
import { realPath } from "./local_info.ts";
import type { Pattern } from "./pattern.ts";

export { displayUrl, FileChangedError, StorageError } from "./backend.ts";
export type { Chunks, FileInfo, S3Options, StorageOptions } from "./backend.ts";

/** Returns the scheme of a URL in lower case, or `undefined` for a path. */
export function schemeOf(location: string): string | undefined {
  return /^([a-z][a-z0-9+.-]+):\/\//i.exec(location)?.[1]?.toLowerCase();
}

/** Turns a relative path or a `file:` URL into an absolute path. Other URLs stay as they are. */
export function absoluteUrl(location: string, directory = "."): string {
  const scheme = schemeOf(location);
  return scheme === undefined
    ? resolve(directory, location)
    : scheme === "file"
    ? fileURLToPath(location)
    : location;
}

/** Like {@linkcode absoluteUrl}, but also follows symbolic links. */
export async function realUrl(location: string): Promise<string> {
  const url = absoluteUrl(location);
  return schemeOf(url) === undefined ? await realPath(url) : url;
}

/** Returns the path or URL of `name` in `folder`. */
export function joinUrl(folder: string, name: string): string {
  return `${folder.replace(/\/+$/, "")}/${name}`;
}

/** Files at local paths and at `file:`, `https:`, `http:` and `s3:` URLs. It holds nothing open. */
export class Storage {
  readonly #options: StorageOptions & HttpOptions;
  #s3: Backend | undefined;

  constructor(options: StorageOptions & HttpOptions = {}) {
    this.#options = options;
  }

  /** Returns the current version of a file, or `undefined` if there is no such file. */
  async stat(url: string): Promise<FileInfo | undefined> {
    return await (await this.#backend(url)).stat(absoluteUrl(url));
  }

  /**
   * Lists the files in `folder` and its sub-folders, in any order. A `depth` of 1 leaves out sub-folders. A
   * missing folder is empty. Unfinished local writes are listed too: their names begin with a dot.
   */
  async *list(folder: string, depth = Infinity): AsyncGenerator<FileInfo> {
    yield* (await this.#backend(folder)).list(absoluteUrl(folder), depth);
  }

  /** Whether there is such a folder. In S3, that is a prefix of some key. */
  async isFolder(url: string): Promise<boolean> {
    return await (await this.#backend(url)).isFolder(absoluteUrl(url));
  }

  /**
   * Lists the files whose paths below `folder` match `pattern`, in any order. It follows links to folders,
   * and lists the files of each real folder once.
   *
   * @param start Text with which all those paths begin.
   */
  async *search(folder: string, pattern: Pattern, start = ""): AsyncGenerator<FileInfo> {
    yield* (await this.#backend(folder)).search(absoluteUrl(folder), pattern, start);
  }

  /**
   * Streams the bytes from `start` up to `end`, or up to the end of the file if that comes first.
   *
   * @throws {FileChangedError} If the file is gone, or is no longer that version.
   */
  async *read(file: FileInfo, start = 0, end = file.size): AsyncGenerator<Uint8Array> {
    end = Math.min(end, file.size);
    if (start < end) yield* (await this.#backend(file.url)).read(file, start, end);
  }

  /** Like {@linkcode read}, but returns the bytes in one array. */
  async readBytes(file: FileInfo, start = 0, end = file.size): Promise<Uint8Array<ArrayBuffer>> {
    return concatenate(await Array.fromAsync(this.read(file, start, end)));
  }

  /**
   * Creates or replaces a file, and its folders. Readers see all of the file or none of it; if `chunks`
   * throws, nothing changes.
   */
  async write(url: string, chunks: Chunks, options?: WriteOptions): Promise<void> {
    await (await this.#backend(url)).write(absoluteUrl(url), chunks, options);
  }

  /** Deletes a file, if it exists. A bucket with versioning keeps it as an old version. */
  async remove(url: string): Promise<void> {
    await (await this.#backend(url)).remove(absoluteUrl(url));
  }

  /** Deletes a temporary file, if it exists, and also its versions where the store permits that. */
  async erase(url: string): Promise<void> {
    const backend = await this.#backend(url);
    await (backend.erase ?? backend.remove).call(backend, absoluteUrl(url));
  }

  /** Returns the names in a folder, also hidden ones. A missing folder is empty. */
  async entries(folder: string): Promise<Entries> {
    return await (await this.#backend(folder)).entries(absoluteUrl(folder));
  }

  /**
   * Moves a file within one kind of storage, and creates its folders. It replaces `to` atomically, and
   * erases `from`.
   *
   * @throws {Error} If `from` does not exist.
   */
  async move(from: string, to: string): Promise<void> {
    if (await (await this.#backend(from)).move(absoluteUrl(from), absoluteUrl(to))) return;
    const file = await this.stat(from);
    if (file === undefined) throw new FileChangedError(from);
    await this.write(to, this.read(file));
    await this.erase(from);
  }

  /** Deletes a folder if it is empty. */
  async removeFolder(folder: string): Promise<void> {
    await (await this.#backend(folder)).removeFolder?.(absoluteUrl(folder));
  }

  async #backend(url: string): Promise<Backend> {
    const scheme = schemeOf(url);
    if (scheme === undefined || scheme === "file") return local;
    if (scheme === "https" || scheme === "http") {
      return new (await import("./http.ts")).Http(this.#options.headers);
    }
    if (scheme === "s3") return this.#s3 ??= new (await import("./s3.ts")).S3(this.#options.s3);
    throw wrongArgument(`Cannot open ${displayUrl(url)}: use a path, or an https:, http: or s3: URL.`);
  }
}
