/**
 * Writes the rows of one partition as files such as `part-00003.csv`. `output_folder.ts` makes the files of
 * all partitions the content of a folder.
 */

import { createHash } from "node:crypto";
import { wrongArgument } from "../../internal/errors.ts";
import type { Chunks, WriteOptions } from "../../storage/backend.ts";
import { displayUrl, joinUrl, Storage } from "../../storage/storage.ts";
import { compress } from "./common/compression.ts";
import type {
  Columns,
  ColumnValues,
  Destination,
  Part,
  PartFile,
  Sink,
  StagedFile,
} from "./common/format.ts";
import { folderOf } from "./hive.ts";
import { splitUrl } from "./manifest.ts";
import { declaredFields } from "./common/parquet_columns.ts";
import type { InferredColumns } from "./common/parquet_parts.ts";
import { asObject, BadRowError, type Batches, type Encoder, type Encoding, sizeOf } from "./common/writer.ts";

const ENCODERS: Record<Sink["format"], () => Promise<Encoder>> = {
  text: async () => (await import("./text_writers.ts")).encodeText,
  ndjson: async () => (await import("./text_writers.ts")).encodeNdjson,
  csv: async () => (await import("./text_writers.ts")).encodeCsv,
  parquet: async () => (await import("./parquet/parquet_writer.ts")).encodeParquet,
};
const DIGEST = "sha256";
const SUFFIXES = { gzip: ".gz", zstd: ".zst" };
/**
 * With `partitionBy`, a task writes the rows that it has collected at this many, or about this many bytes.
 */
const HELD_ROWS = 250_000;
const HELD_BYTES = 64 * 1024 * 1024;

type Rows = AsyncIterable<readonly unknown[]> | Iterable<readonly unknown[]>;

/** Returns where a file of the output is until the job's end. Staged names match nobody's globs. */
export function stagedUrl({ staging }: Destination, { path, run }: StagedFile): string {
  return joinUrl(staging, `${path}.${run}.staged`);
}

/**
 * Stages the file for `path`, and describes it as one without escapes or inferred columns. Each call takes a
 * new name: in a bucket with versioning, deleting a file that was rewritten would bring back its old bytes.
 */
export async function stageFile(
  destination: Destination,
  path: string,
  chunks: Chunks,
  options: WriteOptions,
): Promise<PartFile> {
  const { sink } = destination;
  const file = { path, run: crypto.randomUUID().slice(0, 8) };
  const hash = sink.options.singleFile && path === splitUrl(sink.path)[1] ? createHash(DIGEST) : undefined;
  const hashed = async function* () {
    for await (const chunk of chunks) {
      hash?.update(chunk);
      yield chunk;
    }
  };
  await new Storage(sink.options).write(stagedUrl(destination, file), hashed(), options);
  return { ...file, digest: hash?.digest("hex"), escaped: 0, needsManifest: false, columns: undefined };
}

/** Whether there is a file at `url` that has the bytes of a staged one. It reads all of that file. */
export async function hasBytesOf(storage: Storage, url: string, { digest }: StagedFile): Promise<boolean> {
  const file = await storage.stat(url);
  if (file === undefined) return false;
  const hash = createHash(DIGEST);
  for await (const chunk of storage.read(file)) hash.update(chunk);
  return hash.digest("hex") === digest;
}

/**
 * Writes one partition. Each file appears atomically. A partition without rows gets none, because its columns
 * may be unknown.
 *
 * @throws {TypeError} If a row can't be written without loss.
 */
export function writePart(destination: Destination, index: number, batches: Rows): Promise<Part> {
  const { path: folder, options: { partitionBy } } = destination.sink;
  const nameOf = (round: number) => partName(destination.sink, index, round);
  const write = (path: string, rows: Batches) => writeFile(destination, path, joinUrl(folder, path), rows);
  return writing(destination.sink, joinUrl(folder, nameOf(0)), batches, async (rows, folderTypes) => {
    if (rows === undefined) return [];
    if (partitionBy === undefined) return [await write(nameOf(0), rows)];
    const files: PartFile[] = [];
    let round = 0;
    for await (const groups of byFolder(rows, destination.sink, folderTypes)) {
      for (const [path, group] of groups) files.push(await write(path + nameOf(round), [group]));
      round++;
    }
    return files;
  });
}

/** Returns the name of a file of the partition at `index`. `round` counts its files in one folder. */
export function partName(sink: Sink, index: number, round: number): string {
  return `part-${String(index).padStart(5, "0")}${round > 0 ? `-${round}` : ""}${suffixOf(sink)}`;
}

/** Returns the end of a part's name, such as `.csv.gz`. */
export function suffixOf(sink: Sink): string {
  const { compression } = sink.options;
  return extensionOf(sink) + (compression ? SUFFIXES[compression] : "");
}

/** Returns the extension of a format's parts, such as `.csv`, without that of a compression. */
export function extensionOf({ format }: Sink): string {
  return `.${format === "text" ? "txt" : format}`;
}

/** Like {@linkcode writePart}, for all rows of a `singleFile` output. There is a file even without rows. */
export function writeSingleFile(destination: Destination, name: string, batches: Rows): Promise<Part> {
  const { sink } = destination;
  return writing(
    sink,
    sink.path,
    batches,
    async (rows) => [await writeFile(destination, name, sink.path, rows ?? [])],
  );
}

/** Stages a copy of a Parquet file, with the columns of all parts. */
export async function retypeFile(
  destination: Destination,
  part: StagedFile,
  columns: InferredColumns,
): Promise<PartFile> {
  const { withColumns } = await import("./parquet/parquet_rewrite.ts");
  const [storage, url] = [new Storage(destination.sink.options), stagedUrl(destination, part)];
  const file = await storage.stat(url);
  if (file === undefined) throw lostPart(url);
  return await stageFile(destination, part.path, withColumns(storage, file, columns), { like: url }).catch(
    explained(joinUrl(destination.sink.path, part.path)),
  );
}

/** Returns the error for a file that a task has written, and that another does not find. */
export function lostPart(url: string): Error {
  return wrongArgument(
    `Cannot finish the output, because ${displayUrl(url)} is missing. All workers must reach the same ` +
      "folder, and only one job at a time may write to it.",
  );
}

/**
 * Counts rows, and looks for the names in the options, while `write` consumes them.
 *
 * @param write Gets batches that are not empty, or `undefined` if there are no rows.
 */
async function writing(
  { options: { columns = [], partitionBy = [] } }: Sink,
  url: string,
  batches: Rows,
  write: (rows: Batches | undefined, folderTypes: Types) => Promise<PartFile[]>,
): Promise<Part> {
  let rows = 0;
  let unseen = [...Array.isArray(columns) ? columns : Object.keys(columns), ...partitionBy];
  const filled = async function* () {
    for await (const batch of batches) {
      rows += batch.length;
      unseen = unseen.filter((name) => !batch.some((row) => Array.isArray(row) || name in Object(row)));
      if (batch.length > 0) yield batch;
    }
  }();
  try {
    const first = await filled.next();
    const all = async function* () {
      if (!first.done) yield first.value;
      yield* filled;
    };
    const folderTypes: Types = new Map();
    const files = await write(first.done ? undefined : all(), folderTypes).catch(explained(url));
    return { files, rows, unseen, folderTypes: [...folderTypes] };
  } finally {
    await filled.return();
  }
}

function explained(url: string): (error: unknown) => never {
  return (error) => {
    if (!(error instanceof BadRowError)) throw error;
    throw wrongArgument(`Cannot write ${displayUrl(url)}: ${error.message}`, { cause: error });
  };
}

/** @param like The file that it will replace. */
async function writeFile(
  destination: Destination,
  path: string,
  like: string,
  rows: Batches,
): Promise<PartFile> {
  const { format, options, order } = destination.sink;
  const { columns, compression, partitionBy = [] } = options;
  const isOwn = (name: string) => !partitionBy.includes(name);
  const own = Array.isArray(columns)
    ? columns.filter(isOwn)
    : columns && Object.fromEntries(Object.entries(columns).filter(([name]) => isOwn(name))) as Columns;
  const encoding: Encoding = {
    options: { ...options, columns: own },
    order,
    escaped: 0,
    needsManifest: false,
    columns: undefined,
  };
  const bytes = (await ENCODERS[format]())(rows, encoding);
  return {
    ...await stageFile(destination, path, compression ? compress(bytes, compression) : bytes, { like }),
    escaped: encoding.escaped,
    needsManifest: encoding.needsManifest,
    columns: encoding.columns,
  };
}

/** The type of each column of `partitionBy`; `"string"` if its values differ in that. */
type Types = Map<string, keyof ColumnValues>;

/** Yields rows by their folder, such as `year=2024/`, and without the columns that it holds. */
async function* byFolder(
  batches: Batches,
  { format, options: { columns, partitionBy: names = [] } }: Sink,
  types: Types,
): AsyncGenerator<Map<string, object[]>> {
  let groups = new Map<string, object[]>();
  let [held, bytes] = [0, 0];
  const listed: readonly string[] = Array.isArray(columns) ? columns : Object.keys(columns ?? {});
  const { encoderOf } = format === "parquet" ? await import("./parquet/parquet_encoders.ts") : {};
  const checks = new Map(
    encoderOf && declaredFields(columns ?? {}).map(({ name, type }) => [name, encoderOf(name, type)]),
  );
  for await (const batch of batches) {
    for (const given of batch) { // hot: per row
      const isList = Array.isArray(given) && given.length === listed.length;
      const row = isList ? Object.fromEntries(listed.map((name, i) => [name, given[i]])) : asObject(given);
      let path = "";
      for (const name of names) {
        checks.get(name)?.(row[name]);
        const [folder, type] = folderOf(name, row[name]);
        if (type !== undefined) types.set(name, (types.get(name) ?? type) === type ? type : "string");
        path += `${folder}/`;
      }
      const rest = Object.fromEntries(Object.entries(row).filter(([name]) => !names.includes(name)));
      bytes += sizeOf(rest);
      if (groups.get(path)?.push(rest) === undefined) groups.set(path, [rest]);
    }
    if ((held += batch.length) < HELD_ROWS && bytes < HELD_BYTES) continue;
    yield groups;
    [groups, held, bytes] = [new Map(), 0, 0];
  }
  yield groups;
}
