/**
 * Lets DuckDB read the splits of Parquet files. It opens local files itself. Of any other file, the needed
 * bytes are copied to their places in a sparse temporary file.
 */

import { open } from "node:fs/promises";
import { sep } from "node:path";
import { mapConcurrently } from "../../../formats/common/concurrency.ts";
import type { Source, Split } from "../../../formats/common/format.ts";
import type { Declared } from "../../../formats/common/parquet_columns.ts";
import { BadFileError } from "../../../formats/common/reader.ts";
import { ParquetBytes } from "../../../formats/parquet/parquet_bytes.ts";
import { ParquetFile } from "../../../formats/parquet/parquet_file.ts";
import type { Detail, ParquetLayout } from "../../../formats/parquet/parquet_reader.ts";
import { sourceFiles } from "../../../formats/source_files.ts";
import { type FileInfo, schemeOf, Storage } from "../../../../storage/storage.ts";
import type { Column, Schema } from "../common/contract.ts";
import { DECIMAL_DIGITS_MAX, identifier, literal, named, select } from "../common/sql_text.ts";
import type { Type } from "../engine/duckdb.ts";
import { QueryError, type Session } from "../engine/session.ts";
import { castOf, commonType, hasFieldsOf, widenedFor } from "./parquet_types.ts";
import { constantOf, pathColumnsOf } from "./path_columns.ts";

/** DuckDB's name for the position of a row in its file. */
const ROW_NUMBER = "file_row_number";
/** Unneeded bytes are fetched too, up to this many in a row: a request costs more. */
const GAP_BYTES = 128 * 1024;

/** Which parts of a file a query reads. */
interface Extent extends Pick<Split, "start" | "end"> {
  readonly columns: readonly string[];
}

const NOTHING: Extent = { start: 0, end: 0, columns: [] };

/** Returns the columns of all files, in types that hold the values of each. */
export async function parquetSchema(
  session: Session,
  source: Source,
  splits: readonly Split[],
): Promise<Schema> {
  const storage = new Storage(source.options);
  if (splits.length === 0) {
    const [first] = await sourceFiles(storage, source);
    return first === undefined ? [] : await describeFile(session, storage, first.file);
  }
  const kinds = new Map(
    splits.map((split) => [JSON.stringify([detailOf(split).schema, split.layout]), split]),
  );
  const types = new Map(
    layoutOf(splits[0] as Split).map(({ name }) => [name, { filled: new Set<string>(), empty: "VARCHAR" }]),
  );
  for (const split of kinds.values()) {
    const stored = await describeFile(session, storage, split.file);
    for (const { name, column, isEmpty } of layoutOf(split)) {
      const [found, known] = [stored.find(({ name }) => name === column), types.get(name)];
      if (column === undefined || known === undefined) continue;
      // DuckDB renames a column whose name it can't use.
      if (found === undefined || (column.toLowerCase() === ROW_NUMBER)) {
        const reason = `a Table can't read the column ${
          identifier(column)
        }. Read the file as a Bag, and use fromBag.`;
        throw new BadFileError(split.file, undefined, reason);
      }
      if (isEmpty) known.empty = found.type;
      else known.filled.add(found.type);
    }
  }
  const schema: Column[] = [];
  for (const [name, { filled, empty }] of types) {
    const stored = filled.size > 1 ? await commonType(session, [...filled]) : [...filled][0] ?? empty;
    // Other files may have the column in the name of their folder.
    const values = splits.flatMap(({ fromFolders = {} }) =>
      Object.hasOwn(fromFolders, name) ? [fromFolders[name]] : []
    );
    schema.push({ name, type: await widenedFor(session, stored, values) });
  }
  return schema;
}

/** Returns a column of `schema` in which DuckDB would give a struct other fields than a Bag does. */
export async function columnWithOtherFields(
  session: Session,
  split: Split,
  schema: Schema,
): Promise<Column | undefined> {
  const nested = schema.filter(({ type }) => type.includes("STRUCT"));
  const types = await session.typesOf(nested.map(({ type }) => type));
  const inBag = new Map(layoutOf(split).map(({ name, type }) => [name, type]));
  return nested.find(({ name }, i) => !hasFieldsOf(types[i] as Type, inBag.get(name) as Declared));
}

/** Throws if a column of `schema` has decimals in these splits that DuckDB would round to doubles. */
export function refuseWideDecimals(splits: readonly Split[], schema: Schema): void {
  const wanted = new Set(schema.map(({ name }) => name));
  for (const split of splits) {
    const wide = layoutOf(split).find(({ name, isEmpty, decimalDigits }) =>
      decimalDigits > DECIMAL_DIGITS_MAX && !isEmpty && wanted.has(name)
    );
    if (wide === undefined) continue;
    const reason =
      `the column ${identifier(wide.name)} has decimals of ${wide.decimalDigits} digits, and a ` +
      `Table's have at most ${DECIMAL_DIGITS_MAX}. Leave it out with select, or read the file as a Bag with ` +
      'the type "string" for them, and pass that to fromBag.';
    throw new BadFileError(split.file, undefined, reason);
  }
}

/** How DuckDB reads consecutive rows of one file, or of several whole ones. */
interface Scan {
  readonly items: string;
  readonly paths: [string, ...string[]];
  readonly int96: "timestamp" | "struct";
  /** The condition on the rows, unless it reads all. */
  readonly where: string | undefined;
  /** Equal for files with exactly the same types. */
  readonly types: string | undefined;
}

/**
 * Returns the queries for the columns `schema` of some splits, in their order. Splits share a query where
 * they can, because DuckDB takes milliseconds to plan each, and has no statistics for a union.
 */
export async function parquetQueries(
  session: Session,
  splits: readonly Split[],
  schema: Schema,
): Promise<string[]> {
  const scans: Scan[] = [];
  for (const split of withNeighboursJoined(splits)) {
    const [last, next] = [scans.at(-1), await scanOf(session, split, schema)];
    const isAlike = last !== undefined && last.where === undefined && next.where === undefined &&
      last.types === next.types && last.items === next.items;
    if (isAlike) last.paths.push(next.paths[0]);
    else scans.push(next);
  }
  return scans.map(({ items, paths, int96, where }) =>
    `${items} from ${reader(paths, int96)} as file${where === undefined ? "" : ` where ${where}`}`
  );
}

/** Makes one split of those that follow each other in a file that needs no checks. */
function withNeighboursJoined(splits: readonly Split[]): Split[] {
  const joined: Split[] = [];
  for (const split of splits) {
    const last = joined.at(-1);
    const follows = last?.file.url === split.file.url && last.end === split.start;
    if (follows && isPlain(last) && isPlain(split)) joined[joined.length - 1] = { ...last, end: split.end };
    else joined.push(split);
  }
  return joined;
}

/** Whether DuckDB can read a split directly, so that this task need not parse the file's footer. */
function isPlain(split: Split): boolean {
  return detailOf(split).forTable?.isPlain === true && isOpenable(split.file);
}

async function scanOf(session: Session, split: Split, schema: Schema): Promise<Scan> {
  const [{ file, start, end }, constants] = [split, pathColumnsOf(split)];
  const stored = new Map(
    layoutOf(split).map(({ name, column, isEmpty }) => [name, isEmpty ? undefined : column]),
  );
  const columns = schema.flatMap(({ name }) => stored.get(name) ?? []);
  const checked = isPlain(split) ? undefined : await verified(session, split, columns);
  const int96 = checked ? int96Columns(checked.source, columns) : [];
  const items = schema.map(({ name, type }) => {
    const column = stored.get(name);
    return named(
      column === undefined
        ? constantOf(constants.get(name), type)
        : castOf(file, column, type, int96.includes(column)),
      name,
    );
  });
  const { schema: types, forTable } = detailOf(split);
  const isWhole = start === 0 && end === forTable?.fileRows;
  return {
    items: select(items),
    paths: [checked?.path ?? file.url],
    int96: int96.length > 0 ? "struct" : "timestamp",
    where: isWhole ? undefined : `file.${ROW_NUMBER} >= ${start} and file.${ROW_NUMBER} < ${end}`,
    types,
  };
}

/** Throws if a file is not the one that was listed. DuckDB does not know which that was. */
export async function checkUnchanged({ file, options, format }: Split): Promise<void> {
  if (format === "parquet" && schemeOf(file.url) === undefined) {
    await new Storage(options).readBytes(file, 0, 1);
  }
}

async function describeFile(session: Session, storage: Storage, file: FileInfo): Promise<Schema> {
  const path = isOpenable(file)
    ? file.url
    : await copyOf(session, storage, file, await ParquetFile.open(storage, file), NOTHING);
  try {
    return await session.describe(`from ${reader([path])}`);
  } catch (cause) {
    if (!(cause instanceof QueryError)) throw cause;
    const reason = `DuckDB can't read it (${cause.message}). Read it as a Bag, and use fromBag.`;
    throw new BadFileError(file, undefined, reason, { cause });
  }
}

/**
 * Returns those of `columns` that are timestamps of 96 bits. DuckDB drops their nanoseconds unless it reads
 * them as structs. That would also change the types of nested ones, so beside those it returns none.
 */
function int96Columns({ metadata, fields }: ParquetFile, columns: readonly string[]): string[] {
  const names = (metadata.row_groups[0]?.columns ?? [])
    .flatMap(({ meta_data: chunk }) => chunk?.type === "INT96" && chunk.path_in_schema[0] || [])
    .filter((name) => columns.includes(name));
  return fields.some(({ name, type }) => names.includes(name) && type.kind !== "timestamp") ? [] : names;
}

function reader(paths: readonly string[], int96: Scan["int96"] = "timestamp"): string {
  // Most writers leave NaN out of a column's minimum and maximum, so those must not decide a filter.
  return `read_parquet([${
    paths.map((path) => literal(path)).join(", ")
  }], hive_partitioning = false, can_have_nan = true, int96_as = '${int96}')`;
}

/** Whether DuckDB can open a file itself. It would take some characters for a glob. */
function isOpenable({ url }: FileInfo): boolean {
  return schemeOf(url) === undefined && !/[*?[\\]/.test(url.replaceAll(sep, "/"));
}

/** Returns a split's file, and its path for DuckDB. That ignores page checksums, so they are checked here. */
async function verified(
  session: Session,
  split: Split,
  columns: readonly string[],
): Promise<{ path: string; source: ParquetFile }> {
  const [{ file, start, end }, storage] = [split, new Storage(split.options)];
  if (isOpenable(file)) {
    const source = await ParquetFile.open(storage, file, detailOf(split).run);
    await source.verify(columns, split);
    return { path: file.url, source };
  }
  const source = await ParquetFile.open(storage, file);
  const path = await copyOf(session, storage, file, source, { start, end, columns });
  await source.verify(columns, split, new ParquetBytes(storage, await storage.stat(path) as FileInfo));
  return { path, source };
}

async function copyOf(
  session: Session,
  storage: Storage,
  file: FileInfo,
  source: ParquetFile,
  extent: Extent,
): Promise<string> {
  const ranges = neededRanges(source, file.size, extent);
  const path = session.newPath();
  await using copy = await open(path, "wx");
  await mapConcurrently(ranges, async ([start, end]) => {
    for await (const chunk of storage.read(file, start, end)) {
      for (let done = 0; done < chunk.length;) {
        done += (await copy.write(chunk, done, undefined, start + done)).bytesWritten;
      }
      start += chunk.length;
    }
  });
  return path;
}

/** Returns all of a file but the column chunks that are not needed. So it has the footer and any indexes. */
function neededRanges(
  { metadata }: ParquetFile,
  size: number,
  { start, end, columns }: Extent,
): [number, number][] {
  const gaps: [number, number][] = [];
  let first = 0;
  for (const group of metadata.row_groups) {
    const isRead = first < end && first + Number(group.num_rows) > start;
    first += Number(group.num_rows);
    for (const { meta_data: chunk } of group.columns) {
      if (chunk === undefined || (isRead && columns.includes(chunk.path_in_schema[0] ?? ""))) continue;
      const offset = Number(chunk.dictionary_page_offset || chunk.data_page_offset);
      const [last, chunkEnd] = [gaps.at(-1), offset + Number(chunk.total_compressed_size)];
      if (last?.[1] === offset) last[1] = chunkEnd;
      else gaps.push([offset, chunkEnd]);
    }
  }
  const bounds = gaps.filter(([from, to]) => to - from > GAP_BYTES).sort(([a], [b]) => a - b).flat();
  const all = [0, ...bounds, size];
  return Array.from({ length: all.length / 2 }, (_, i) => [all[2 * i] as number, all[2 * i + 1] as number]);
}

function layoutOf({ layout }: Split): ParquetLayout {
  return layout as ParquetLayout;
}

function detailOf({ detail }: Split): Detail {
  return detail as Detail;
}
