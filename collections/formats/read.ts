/** Plans and reads the splits of a source. Each format's library is loaded on first use. */

import { NoRangesError } from "../../storage/backend.ts";
import { displayUrl, type FileInfo, Storage } from "../../storage/storage.ts";
import { mapConcurrently } from "./common/concurrency.ts";
import type { SkippedRow, Source, Split } from "./common/format.ts";
import { folderColumnsOf, folderValues } from "./hive.ts";
import { BadFileError, quoted, type Reader } from "./common/reader.ts";
import { located, locatorOf } from "./common/row_places.ts";
import { type SourceFile, sourceFiles } from "./source_files.ts";

const MIB = 1024 * 1024;
/** Opening a file takes about as long as reading this many bytes. */
const OPEN_BYTES = 4096;
/** Small files are packed into no fewer partitions, because the work on a row may take long. */
const PACKS_MIN = 64;
/** The largest default of `blockSize`. */
const BLOCK_BYTES_MAX = 32 * MIB;

const READERS: Record<Source["format"], () => Promise<Reader>> = {
  text: async () => (await import("./lines.ts")).textReader,
  ndjson: async () => (await import("./lines.ts")).ndjsonReader,
  json: async () => (await import("./json_reader.ts")).jsonReader,
  csv: async () => (await import("./csv/csv_reader.ts")).csvReader,
  parquet: async () => (await import("./parquet/parquet_reader.ts")).parquetReader,
};

/**
 * Lists a source's files, reads the start or the footer of each, decides their common schema, and divides
 * them into splits, in the order of their rows. The list is empty if all files are.
 *
 * @param check Is called between files, and while a sample is read. It throws to stop.
 * @throws {Error} If a path matches no file, or a file does not fit the format and options.
 */
export async function planSplits(source: Source, check: () => void = () => {}): Promise<Split[]> {
  const { format, options } = source;
  const storage = new Storage(options);
  const reader = await READERS[format]();
  const files = await sourceFiles(storage, source);
  const blockSize = blockSizeOf(source, files.reduce((sum, { file }) => sum + file.size, 0));
  const folderNames = new Set<string>();
  const layouts = new Map<string, unknown>();
  const plan = async (
    index: number,
    firstLayout?: unknown,
    file = files[index]?.file as FileInfo,
  ): Promise<Split[]> => {
    check();
    const { isOwn, isEscaped } = files[index] as SourceFile;
    const folderColumns = [...folderColumnsOf(files[index] as SourceFile, source).keys()];
    for (const name of folderColumns) folderNames.add(name);
    try {
      const ranges = await reader.plan({
        storage,
        file,
        options,
        blockSize,
        firstLayout,
        folderColumns,
        isOwn,
        isEscaped,
      });
      // Most files are alike, and then share one layout.
      const id = JSON.stringify(ranges[0]?.layout);
      if (!layouts.has(id)) layouts.set(id, ranges[0]?.layout);
      return ranges.map((range) => ({ format, file, options, ...range, layout: layouts.get(id) }));
    } catch (error) {
      if (!(error instanceof NoRangesError)) throw error;
      return await plan(index, firstLayout, { ...file, size: Infinity });
    }
  };

  let [first, next]: [Split[], number] = [[], 0];
  while (first.length === 0 && next < files.length) first = await plan(next++);
  const others = await mapConcurrently(
    [...files.keys()].slice(next),
    (index) => plan(index, first[0]?.layout),
  );
  const splits = [first, ...others].flat();
  let unified = reader.unify?.(splits, [...folderNames]) ?? splits;
  if (options.inferTypes === true) {
    unified = await (await import("./inference.ts")).withInferredTypes(storage, reader, unified, check);
  }
  if (folderNames.size === 0) return unified;
  const [valuesOf, byUrl] = [folderValues(files, source), new Map(files.map((one) => [one.file.url, one]))];
  return unified.map((split) => ({
    ...split,
    fromFolders: valuesOf(byUrl.get(split.file.url) as SourceFile, reader.columnsOf?.(split) ?? []),
  }));
}

/** Returns the names of a split's columns, if objects would list them in another order. */
export async function columnOrderOf(split: Split | undefined): Promise<string[] | undefined> {
  const names = split && (await READERS[split.format]()).columnsOf?.(split).map(({ name }) => name);
  return names?.some((name) => /^\d+$/.test(name)) ? names : undefined;
}

/** Divides splits into partitions: consecutive small files share one, up to the block size. */
export function packSplits(source: Source, splits: readonly Split[]): Split[][] {
  if (splits.length <= PACKS_MIN) return splits.map((split) => [split]);
  const total = splits.reduce((sum, { size }) => sum + size + OPEN_BYTES, 0);
  const limit = Math.min(blockSizeOf(source, total), total / PACKS_MIN);
  const packs: Split[][] = [];
  let filled = Infinity;
  for (const split of splits) {
    const size = split.size + OPEN_BYTES;
    if ((filled += size) <= limit) packs.at(-1)?.push(split);
    else [filled] = [size, packs.push([split])];
  }
  return packs;
}

/** Whether a task that holds the rows of a split may need much more memory than for a block. */
export function isOversized({ uncutSize = 0, options }: Split): boolean {
  return uncutSize > (options.blockSize ?? BLOCK_BYTES_MAX);
}

/** Divides an oversized split into blocks, for which it reads it once. Yields any other split as it is. */
export async function* cutSplit(split: Split): AsyncGenerator<Split> {
  if (!isOversized(split)) return yield split;
  const [reader, size] = [await READERS[split.format](), split.options.blockSize ?? BLOCK_BYTES_MAX];
  for await (const cut of reader.cut(new Storage(split.options), split, size)) {
    yield { ...split, ...cut, size, uncutSize: undefined };
  }
}

/**
 * Reads a split as batches of rows with their places, none of them empty. With `badRows: "skip"`, it calls
 * `onSkip` for each row that it leaves out.
 *
 * @throws {Error} `BadFileError` for a row that can't be read, `FileChangedError` if the file has changed.
 */
export async function* readSplit(
  split: Split,
  onSkip?: (row: SkippedRow) => void,
): AsyncGenerator<unknown[]> {
  const reader = await READERS[split.format]();
  for await (const batch of reader.read(new Storage(split.options), split, onSkip)) {
    if (batch.length > 0) yield located(withPathColumns(batch, split), locatorOf(batch));
  }
}

/** Adds the columns of the folders where a row lacks them, and the path if that is wanted. */
function withPathColumns(batch: unknown[], { format, file, options, fromFolders }: Split): unknown[] {
  const { includePath = false } = options;
  if (fromFolders === undefined && includePath === false) return batch;
  const [name, path] = [includePath === true ? "path" : includePath, displayUrl(file.url)];
  const [columns, hasSchema] = [Object.entries(fromFolders ?? {}), format === "csv" || format === "parquet"];
  return batch.map((given) => { // hot: per row
    const row = (format === "text" ? { line: given } : given) as Record<string, unknown>;
    const isObject = typeof row === "object" && row !== null && !Array.isArray(row);
    for (const [key, value] of isObject ? columns : []) {
      if (hasSchema || !Object.hasOwn(row, key)) row[key] = value instanceof Date ? new Date(value) : value;
    }
    if (name === false) return row;
    if (isObject && !(name in row)) return (row[name] = path, row);
    const reason = isObject
      ? `a row already has ${quoted(name)}. Choose another name, as in { includePath: "source" }.`
      : "includePath needs rows that are objects.";
    throw new BadFileError(file, undefined, reason);
  });
}

/**
 * The default is a power of two, so that adding a file rarely changes the other files' splits, and with them
 * their keys.
 */
function blockSizeOf({ options, blocks = 16 }: Source, total: number): number {
  return options.blockSize ??
    Math.min(BLOCK_BYTES_MAX, Math.max(4 * MIB, 2 ** Math.round(Math.log2(total / blocks))));
}
