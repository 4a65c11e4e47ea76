/** The request with which a client finds out whether workers see the same local files. Not in Dask. */

import { checkName, isString, type RawMessage, refuse } from "../types/field_validators.ts";

/**
 * What a listing has: only a hash of all files; each file; each file with the hash of its bytes; or, for
 * paths of folders, each folder itself.
 */
export type ListingDetail = "digest" | "files" | "contents" | "folders";

/** Any submitter → scheduler → workers: asks what a process sees at some local paths. */
export interface ListFiles {
  /** Operation name. */
  readonly op: "list_files";
  /** Files, folders or globs. */
  readonly paths: readonly string[];
  /** Where a relative path starts. */
  readonly directory: string;
  readonly detail: ListingDetail;
  /** An id of the client's process. A worker in that process lists nothing. */
  readonly process: string;
  /** Set by the scheduler for a sandboxed task: the paths that it may read. */
  readonly readable?: readonly string[] | undefined;
}

/** A file, with its modification time as `version`; or a folder, with its inode. */
export type ListedFile = readonly [path: string, size: number, version: string, hash?: string];

/** The reply of a worker. It has no field if the worker's tasks may not read the paths. */
export interface Listing {
  readonly isInClientProcess?: true;
  /** Equal for equal paths, sizes and versions. */
  readonly digest?: string;
  readonly files?: readonly ListedFile[];
  /** The code of the error with which listing has failed. It is then also the `digest`. */
  readonly error?: string;
}

const DETAILS: readonly unknown[] = ["digest", "files", "contents", "folders"];

/** Parses a {@linkcode ListFiles}. Throws `MessageError`. */
export function parseListFiles(message: RawMessage): ListFiles {
  const { paths, directory, detail, readable } = message as Partial<Record<keyof ListFiles, unknown>>;
  if (!Array.isArray(paths) || !paths.every(isString)) return refuse(message, "paths", "a list of paths");
  if (!isString(directory)) return refuse(message, "directory", "a path");
  if (!DETAILS.includes(detail)) return refuse(message, "detail", `one of ${DETAILS.join(", ")}`);
  return {
    op: "list_files",
    paths,
    directory,
    detail: detail as ListingDetail,
    process: checkName(message, "process"),
    ...Array.isArray(readable) && { readable: readable.filter(isString) },
  };
}
