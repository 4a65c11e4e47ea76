/**
 * Plans and reads the splits of a source. Each format's library is loaded on first use.
 *
 * @module
 */

import { findFiles } from "../../storage/glob.ts";
import { absoluteUrl, displayUrl, type FileInfo, Storage, StorageError } from "../../storage/storage.ts";
import type { SkippedRow, Source, Split } from "./format.ts";
import type { Reader } from "./reader.ts";

const MIB = 1024 * 1024;
/** Number of files that are planned at the same time. */
const CONCURRENCY = 16;

const READERS: Record<Source["format"], () => Promise<Reader>> = {
  text: async () => (await import("./lines.ts")).textReader,
  ndjson: async () => (await import("./lines.ts")).ndjsonReader,
  csv: async () => (await import("./csv_reader.ts")).csvReader,
  parquet: async () => (await import("./parquet_reader.ts")).parquetReader,
};

/**
 * Lists a source's files, reads the start or the footer of each, and divides them into splits, in the order
 * of their rows. The list is empty if all files are.
 *
 * @throws {Error} If a path matches no file, or a file does not fit the format and options.
 */
export async function planSplits({ format, paths, options }: Source): Promise<Split[]> {
  const storage = new Storage(options);
  const reader = await READERS[format]();
  const matches = await mapConcurrently(paths, async (path) => {
    const { files } = await findFiles(storage, path);
    if (files.length > 0) return files;
    throw new StorageError(
      `No file matches ${
        displayUrl(absoluteUrl(path))
      }. Workers open the files, so the path must exist there.`,
    );
  });
  const files = [...new Map(matches.flat().map((file) => [file.url, file])).values()];
  const blockSize = options.blockSize ?? defaultBlockSize(files);
  const plan = async (file: FileInfo, firstLayout?: unknown): Promise<Split[]> =>
    (await reader.plan({ storage, file, options, blockSize, firstLayout, folderColumns: [] }))
      .map((range) => ({ format, file, options, ...range }));

  let first: Split[] = [];
  for (let file; first.length === 0 && (file = files.shift()) !== undefined;) first = await plan(file);
  const splits = [first, ...await mapConcurrently(files, (file) => plan(file, first[0]?.layout))].flat();
  return reader.unify?.(splits, []) ?? splits;
}

/**
 * Reads a split as batches of rows, none of them empty. With `badRows: "skip"`, it calls `onSkip` for each
 * row that it leaves out.
 *
 * @throws {Error} `BadFileError` for a row that can't be read, `FileChangedError` if the file has changed.
 */
export async function* readSplit(
  split: Split,
  onSkip?: (row: SkippedRow) => void,
): AsyncGenerator<unknown[]> {
  const reader = await READERS[split.format]();
  for await (const batch of reader.read(new Storage(split.options), split, onSkip)) {
    if (batch.length > 0) yield batch;
  }
}

/** A power of two, so that adding a file rarely changes the other files' splits, and with them their keys. */
function defaultBlockSize(files: readonly FileInfo[]): number {
  const total = files.reduce((sum, { size }) => sum + size, 0);
  return Math.min(32 * MIB, Math.max(4 * MIB, 2 ** Math.round(Math.log2(total / 16))));
}

async function mapConcurrently<T, R>(items: readonly T[], operation: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = [];
  for (let start = 0; start < items.length; start += CONCURRENCY) {
    for (const outcome of await Promise.allSettled(items.slice(start, start + CONCURRENCY).map(operation))) {
      if (outcome.status === "rejected") throw outcome.reason;
      results.push(outcome.value);
    }
  }
  return results;
}
