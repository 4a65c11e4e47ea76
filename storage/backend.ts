/** The operations that each kind of storage implements, and their errors. */

import { DistributedError } from "../internal/errors.ts";
import type { Pattern } from "./pattern.ts";

/** One version of a file. It is plain data, so it can be a task's argument. */
export interface FileInfo {
  /** An absolute local path, or an `https:`, `http:` or `s3:` URL. */
  readonly url: string;
  /** Size in bytes. `Infinity` if a server does not serve ranges: such a file is read as a whole. */
  readonly size: number;
  /** The modification time or ETag. If a web server reports neither, it differs at every `stat`. */
  readonly version: string;
  /**
   * When a local file's status last changed. Unlike the modification time, no archive or copy can restore
   * it, so it keeps a replaced file from hitting a cache. Reading does not compare it, because it differs
   * between the workers' copies of a file.
   */
  readonly changeTime?: number;
  /** The modification times of a local file's copies on other machines, which have the same bytes. */
  readonly otherVersions?: readonly string[];
}

/** Where `s3:` URLs are. It holds no credentials: each process reads those from its own environment. */
export interface S3Options {
  /** URL of an S3-compatible server. Default: `AWS_ENDPOINT_URL_S3`, `AWS_ENDPOINT_URL`, or else AWS. */
  readonly endpoint?: string | undefined;
  /** Default: `AWS_REGION`, `AWS_DEFAULT_REGION`, or else `us-east-1`. */
  readonly region?: string | undefined;
}

/** Options for reaching files. They are plain data. */
export interface StorageOptions {
  /** The server of `s3:` URLs. */
  readonly s3?: S3Options | undefined;
}

/** Options for reading files from web servers. They are plain data. */
export interface HttpOptions {
  /**
   * Request headers, such as `{ authorization: "Bearer …" }`. They are not logged, and are dropped at a
   * redirect to another host, port or scheme.
   */
  readonly headers?: Readonly<Record<string, string>> | undefined;
}

/** The contents of a file, in pieces. */
export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** Options for writing a file. */
export interface WriteOptions {
  /** The file whose mode and group a local file gets, if it exists. Default: the one that is replaced. */
  readonly like?: string;
  /** The number of bytes, if it is known, so that a store refuses too many before the upload. */
  readonly size?: number;
}

/** The names of what is directly in a folder, hidden or not, in any order. */
export interface Entries {
  readonly files: string[];
  readonly folders: string[];
}

/** A kind of storage. */
export interface Backend {
  /** Returns the current version of a file, or `undefined` if there is no such file. */
  stat(url: string): Promise<FileInfo | undefined>;
  /**
   * Lists the files in `folder` and its sub-folders, in any order. A `depth` of 1 leaves out sub-folders. A
   * missing folder is empty.
   */
  list(folder: string, depth: number): AsyncIterable<FileInfo>;
  /** Whether there is such a folder. */
  isFolder(url: string): Promise<boolean>;
  /**
   * Lists the files whose paths below `folder` match `pattern`, in any order.
   *
   * @param start Text with which all those paths begin.
   */
  search(folder: string, pattern: Pattern, start: string): AsyncIterable<FileInfo>;
  /**
   * Reads the bytes from `start` up to `end`, where `start < end <= file.size`.
   *
   * @throws {FileChangedError} If the file is gone, or is no longer that version.
   */
  read(file: FileInfo, start: number, end: number): AsyncIterable<Uint8Array>;
  /** Creates or replaces a file, and its folders. Readers see all of the file or none of it. */
  write(url: string, chunks: Chunks, options?: WriteOptions): Promise<void>;
  /** Deletes a file, if it exists. */
  remove(url: string): Promise<void>;
  /** Like `remove`, but also deletes the versions, if it may. Stores without versions lack this. */
  erase?(url: string): Promise<void>;
  /** Returns what is in a folder. A missing folder is empty. */
  entries(folder: string): Promise<Entries>;
  /** Moves a file over another atomically, and erases `from`. Returns false if it must be copied instead. */
  move(from: string, to: string): Promise<boolean>;
  /** Deletes a folder if it is empty. Stores without real folders lack this. */
  removeFolder?(folder: string): Promise<void>;
}

/** A file was changed or deleted between `stat` and the end of `read`. */
export class FileChangedError extends DistributedError {
  /** @param isSameSize Whether only the modification time is known to differ. */
  constructor(url: string, isSameSize = false) {
    super(
      "FILE_CHANGED",
      isSameSize
        ? `${
          displayUrl(url)
        } has another modification time than when the job began: it was changed, or this ` +
          "worker has joined since with a copy of its own. Run the job again."
        : `${
          displayUrl(url)
        } was changed or deleted while the job was reading it, or differs between workers. ` +
          "Run the job again when the file is complete, on storage that all workers share.",
    );
  }
}

/** A server refused a request or can't be reached, or no file matches a path. */
export class StorageError extends DistributedError {
  /** @param status The HTTP status of a refusal by S3. */
  constructor(message: string, readonly status?: number) {
    super("STORAGE", message);
  }
}

/** A server sends a file only as a whole, and not in its listed size. Read it with the size `Infinity`. */
export class NoRangesError extends StorageError {
  constructor(url: string) {
    super(`Cannot read a part of ${displayUrl(url)}: the server sends only the whole file.`);
  }
}

/** Returns a URL for messages: without user, password and query, which may be credentials. */
export function displayUrl(url: string): string {
  return url.replace(/^(https?:[^?#]*).*/is, "$1")
    .replace(/^(s3:\/\/)[^/]*:.*@/i, "$1") // a secret key of AWS can contain slashes
    .replace(/^(\w+:\/\/)[^/]*@/, "$1");
}
