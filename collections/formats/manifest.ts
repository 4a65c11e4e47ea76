/**
 * The hidden file that says what a writer has put into a folder, or into one file. It is the JSON of a
 * {@linkcode Manifest}, with the version `format` (1). Every later release must read it.
 */

import type { FileInfo, Storage } from "../../storage/storage.ts";
import type { ColumnValues } from "./common/format.ts";
import { BadFileError } from "./common/reader.ts";

/** The name of a folder's manifest. That of a single file is `.NAME` followed by this. */
export const MANIFEST = ".dask-manifest";

/**
 * Without its extension: the only part of an output that has columns but no rows. It is in no partition's
 * folder, so it also has the columns of `partitionBy`.
 */
export const EMPTY_PART = "part-empty";

/** What an output holds. Paths are relative to the manifest's folder, with slashes. */
export interface Manifest {
  /** The id of the job that wrote to it last. */
  readonly job: string;
  /** False while the job replaces files, and after it has failed to. */
  readonly isComplete: boolean;
  readonly parts: readonly string[];
  /** If it is incomplete: the parts that the job does not touch. Release 0.3 did not write this. */
  readonly kept?: readonly string[];
  /** The CSV files in which formulas are escaped. */
  readonly escaped: readonly string[];
  /** The types of the columns that are stored in the names of folders. */
  readonly folderTypes?: Readonly<Record<string, keyof ColumnValues>>;
}

/** Returns one type for each column of `folderTypes`: `"string"` if its values differ in that. */
export function commonFolderTypes(
  all: readonly (readonly [name: string, type: keyof ColumnValues])[],
): Record<string, keyof ColumnValues> {
  const types = new Map<string, keyof ColumnValues>();
  for (const [name, type] of all) types.set(name, (types.get(name) ?? type) === type ? type : "string");
  return Object.fromEntries(types);
}

/** Whether a path that a manifest lists is that of {@linkcode EMPTY_PART}. */
export function isEmptyPart(path: string): boolean {
  return path.startsWith(`${EMPTY_PART}.`) && !path.includes("/");
}

/** Divides a path or URL into its folder, with the final separator, and its name. */
export function splitUrl(url: string): [folder: string, name: string] {
  const at = Math.max(url.lastIndexOf("/"), /^[a-z]:\\|^\\\\/i.test(url) ? url.lastIndexOf("\\") : -1) + 1;
  return [url.slice(0, at), url.slice(at)];
}

/** Returns where the manifest of a single file is. */
export function manifestOfFile(url: string): string {
  const [folder, name] = splitUrl(url);
  return `${folder}.${name}${MANIFEST}`;
}

/** @throws {BadFileError} If the file is damaged, or of a later format. */
export async function readManifest(storage: Storage, file: FileInfo): Promise<Manifest> {
  const text = new TextDecoder().decode(await storage.readBytes(file));
  const fields: Record<string, unknown> = Object(await Promise.try(() => JSON.parse(text)).catch(() => {}));
  const isList = (paths: unknown) => Array.isArray(paths) && paths.every((path) => typeof path === "string");
  if (fields["format"] === 1 && isList(fields["parts"]) && isList(fields["escaped"])) {
    return fields as unknown as Manifest;
  }
  const reason = "the list of a job's output is damaged, or was written by a later release. Delete it, and " +
    "write the folder again with { overwrite: true }.";
  throw new BadFileError(file, undefined, reason);
}

/**
 * Writes a manifest atomically.
 *
 * @param like The file whose mode it gets, if that exists.
 */
export function writeManifest(storage: Storage, url: string, manifest: Manifest, like = url): Promise<void> {
  return storage.write(url, [new TextEncoder().encode(`${JSON.stringify({ format: 1, ...manifest })}\n`)], {
    like,
  });
}
