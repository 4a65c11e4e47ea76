/** Reads the rows of one Parquet file, in slices of bounded size however large its row groups are. */

import { createHash } from "node:crypto";
import {
  type FileMetaData,
  parquetMetadata,
  parquetMetadataAsync,
  parquetSchema,
  type RowGroup,
  type SchemaTree,
} from "hyparquet";
import { taskMemory } from "../../../runtime/memory/task_memory.ts";
import { sum } from "../../../internal/sum.ts";
import type { FileInfo, Storage } from "../../../storage/storage.ts";
import { mapConcurrently } from "../common/concurrency.ts";
import { ParquetBytes, type Range } from "./parquet_bytes.ts";
import { type Chunk, ChunkReader, type Leaf, type PagePlace } from "./parquet_chunk.ts";
import type { Field } from "../common/parquet_columns.ts";
import { decodeColumn } from "./parquet_decode.ts";
import { VALUE_BYTES, VIEW_BYTES } from "./parquet_pages.ts";
import { type Stored, takeSchema } from "./parquet_schema.ts";
import { BadFileError } from "../common/reader.ts";
import { structListHeader, ThriftReader } from "./thrift.ts";
import { concatenate } from "../../../internal/bytes.ts";

/** Small row groups are fetched together, while they lie within this many bytes. */
const WINDOW_BYTES = 8 * 1024 * 1024;
/** The smallest request for the pages of a chunk, in bytes. */
const REQUEST_BYTES_MIN = 16 * 1024;
/**
 * Bytes that are read ahead while checksums are verified. Most files have none, and cost only one such read.
 */
const VERIFY_BYTES = 256 * 1024;

/** A run of a file's row groups, and the index of its first row. */
export interface GroupRun extends FooterPart {
  readonly first: number;
}

/** A range of a file's rows. */
export interface RowRange {
  readonly start: number;
  readonly end: number;
  /** If it begins within a row group: where the wanted chunks have its first row. */
  readonly resume?: readonly PagePlace[] | undefined;
}

/** A row group, with the index of its first row and the chunks of the wanted columns. */
interface Group {
  readonly first: number;
  readonly rows: number;
  readonly size: number;
  readonly chunks: readonly Chunk[];
}

/** The values of consecutive rows. */
export interface Slice {
  /** The index of its first row in the file. */
  readonly first: number;
  readonly size: number;
  /** The values of each wanted column. */
  readonly data: readonly ArrayLike<unknown>[];
}

/** An open Parquet file. Its errors name the file. */
export class ParquetFile {
  readonly metadata: FileMetaData;
  readonly fields: readonly Field<Stored>[];
  /** Equal for files whose columns have exactly the same names and types. */
  readonly schemaHash: string;
  readonly #bytes: ParquetBytes;
  readonly #columns: ReadonlyMap<string, SchemaTree>;
  /** The index of the first row that `metadata` describes. */
  readonly #first: number;

  private constructor(bytes: ParquetBytes, metadata: FileMetaData, first: number) {
    this.#bytes = bytes;
    this.metadata = metadata;
    this.#first = first;
    if (isByDuckDb(metadata)) renameArrayGroups(metadata);
    this.schemaHash = createHash("sha256").update(JSON.stringify(metadata.schema)).digest("base64");
    const schema = parquetSchema(metadata);
    this.#columns = new Map(schema.children.map((node) => [node.element.name, node]));
    this.fields = takeSchema(schema);
  }

  /** Reads the footer of a file, or only what it says about `run`. */
  static async open(storage: Storage, file: FileInfo, run?: GroupRun): Promise<ParquetFile> {
    if (file.size === Infinity) {
      throw new BadFileError(file, undefined, "Parquet needs a server that answers range requests.");
    }
    const bytes = new ParquetBytes(storage, file);
    return await bytes.guard(undefined, async () => {
      const metadata = await (run === undefined ? parquetMetadataAsync(bytes) : readFooterPart(bytes, run));
      return new ParquetFile(bytes, metadata, run?.first ?? 0);
    });
  }

  locateGroups(): ReturnType<typeof locateGroups> {
    return this.#bytes.guard(undefined, () => locateGroups(this.#bytes, this.metadata));
  }

  /** Makes {@linkcode slices} return the undecoded bytes of a column of text or JSON. */
  keepBytes(column: string): void {
    const node = this.#columns.get(column);
    delete node?.element.converted_type;
    delete node?.element.logical_type;
  }

  /** Yields some columns of a range of rows. A slice has the rows of one group at most. */
  async *slices(columns: readonly string[], range: RowRange): AsyncGenerator<Slice> {
    for (const column of columns.filter((column) => hasProtoField(this.#node(column)))) {
      await this.#bytes.guard(column, () => Promise.reject(new Error('a field has the name "__proto__"')));
    }
    const budget = taskMemory.readAheadBytes();
    for (const window of windowsOf(this.#groupsIn(columns, range))) {
      const isSmall = ({ first, rows, size }: Group) =>
        size <= budget && first >= range.start && first + rows <= range.end;
      await this.#bytes.hold(window.filter(isSmall).flatMap(({ chunks }) => chunks));
      for (const group of window) {
        const [from, to] = [
          Math.max(range.start - group.first, 0),
          Math.min(range.end - group.first, group.rows),
        ];
        const readers = this.#readersOf(group, isSmall(group), from > 0 ? range.resume : undefined);
        const step = stepFor({ ...group, size: peakSize(group) }, to - from, budget);
        for (let start = from; start < to; start += step) {
          const end = Math.min(start + step, to);
          const data = await this.#decode(readers, columns, start, end);
          yield { first: group.first + start, size: end - start, data };
        }
      }
    }
  }

  /** Divides a range of whole row groups into ranges in which some columns take about `size` bytes. */
  async *cut(columns: readonly string[], range: RowRange, size: number): AsyncGenerator<RowRange> {
    let [open, filled]: [Omit<RowRange, "end">, number] = [{ start: range.start }, 0];
    for (const group of this.#groupsIn(columns, range)) {
      const [readers, step] = [this.#readersOf(group, false), stepFor(group, group.rows, size)];
      for (let row = 0; row < group.rows; row += step) {
        const added = group.size * step / group.rows;
        if (row > 0 || (filled > 0 && filled + added > size)) {
          yield { ...open, end: group.first + row };
          const resume = row === 0 ? undefined : await this.#each(readers, (reader) => reader.placeOf(row));
          [open, filled] = [{ start: group.first + row, resume }, 0];
        }
        filled += added;
      }
    }
    yield { ...open, end: range.end };
  }

  /**
   * Checks the page checksums of some columns, in the row groups that begin within a range. Writers give them
   * to all pages of a file or to none, so this ends at the first page without one.
   *
   * @param copy Where to read the pages instead.
   */
  async verify(columns: readonly string[], range: RowRange, copy: ParquetBytes = this.#bytes): Promise<void> {
    for (const { first, chunks } of this.#groupsIn(columns, range)) {
      for (const chunk of first < range.start ? [] : chunks) {
        const reader = new ChunkReader(copy, chunk, VERIFY_BYTES);
        if (!await this.#bytes.guard(chunk.column, () => reader.verify())) return;
      }
    }
  }

  /** Whether the first page has a checksum, or can't be read. Otherwise `verify` has nothing to check. */
  async mayHaveChecksums(): Promise<boolean> {
    try {
      const [group] = this.#groupsIn(this.fields.slice(0, 1).map(({ name }) => name), { start: 0, end: 1 });
      const chunk = group?.chunks[0];
      return chunk === undefined ||
        await new ChunkReader(this.#bytes, chunk, REQUEST_BYTES_MIN).hasChecksum();
    } catch {
      return true; // only a task that reads the damaged column must fail
    }
  }

  #node(column: string): SchemaTree {
    return this.#columns.get(column) as SchemaTree;
  }

  *#groupsIn(columns: readonly string[], { start, end }: RowRange): Generator<Group> {
    const wanted = new Set(columns);
    let next = this.#first;
    for (const group of this.metadata.row_groups) {
      const [first, rows] = [next, Number(group.num_rows)];
      next += rows;
      if (next <= start || first >= end || rows === 0) continue;
      const chunks = group.columns.flatMap((metadata) => {
        const { meta_data } = metadata;
        const [column, ...path] = meta_data?.path_in_schema ?? [];
        if (meta_data === undefined || column === undefined || !wanted.has(column)) return [];
        const start = Number(meta_data.dictionary_page_offset || meta_data.data_page_offset);
        const end = start + Number(meta_data.total_compressed_size);
        const leaf = leafOf(this.#node(column), path);
        const mayHaveStrays = isByDuckDb(this.metadata) && leaf.listLevels.length > 0;
        return { column, start, end, ...leaf, rows, mayHaveStrays, metadata: { ...metadata, meta_data } };
      });
      yield { first, rows, chunks, size: decodedSize(group, (column) => wanted.has(column)) };
    }
  }

  #readersOf({ chunks }: Group, isHeld: boolean, resume?: readonly PagePlace[]): ChunkReader[] {
    const share = Math.min(taskMemory.readAheadBytes() / 4, 4 * WINDOW_BYTES) / chunks.length;
    const readAhead = isHeld ? Infinity : Math.max(Math.ceil(share), REQUEST_BYTES_MIN);
    return chunks.map((chunk, i) => new ChunkReader(this.#bytes, chunk, readAhead, resume?.[i]));
  }

  #each<T>(readers: readonly ChunkReader[], read: (reader: ChunkReader) => Promise<T>): Promise<T[]> {
    return mapConcurrently(readers, (reader) => this.#bytes.guard(reader.chunk.column, () => read(reader)));
  }

  async #decode(
    readers: readonly ChunkReader[],
    columns: readonly string[],
    start: number,
    end: number,
  ): Promise<ArrayLike<unknown>[]> {
    const excerpts = await this.#each(
      readers,
      async (reader) => ({ ...await reader.excerpt(start, end), chunk: reader.chunk }),
    );
    const leaves = Map.groupBy(excerpts, ({ chunk }) => chunk.column);
    const data: ArrayLike<unknown>[] = [];
    for (const column of columns) {
      const decode = () => decodeColumn(this.#node(column), leaves.get(column) ?? [], start, end);
      data.push(await this.#bytes.guard(column, decode));
    }
    return data;
  }
}

/** Estimates how many bytes some columns of a row group take in rows. */
export function decodedSize({ columns }: RowGroup, isWanted: (column: string) => boolean): number {
  return sum(
    columns,
    ({ meta_data: chunk }) =>
      chunk !== undefined && isWanted(chunk.path_in_schema[0] ?? "")
        ? VALUE_BYTES * Number(chunk.num_values) + Number(chunk.total_uncompressed_size)
        : 0,
  );
}

/** Estimates the memory for decoding a group. Columns are decoded in turn, so only one has views. */
function peakSize({ size, chunks }: Group): number {
  const views = chunks.reduce(
    (most, { metadata: { meta_data: { type, num_values } } }) =>
      type.endsWith("BYTE_ARRAY") ? Math.max(most, Number(num_values)) : most,
    0,
  );
  return size + views * VIEW_BYTES;
}

/** Returns the length of equal runs, of about `size` bytes at most, that `count` rows of a group make. */
function stepFor(group: Group, count: number, size: number): number {
  return Math.ceil(count / (Math.ceil(group.size * count / group.rows / size) || 1));
}

function isByDuckDb({ created_by: writer = "" }: FileMetaData): boolean {
  return writer.startsWith("DuckDB");
}

/**
 * Older releases of DuckDB name the repeated group of a fixed-size array `array`. By Parquet's rules, that
 * group would be the item, and each value would be read as `{ element: value }`.
 */
function renameArrayGroups(metadata: FileMetaData): void {
  const groups = new Set(
    metadata.schema.filter(({ name, repetition_type }) => name === "array" && repetition_type === "REPEATED"),
  );
  if (groups.size === 0) return;
  const root = parquetSchema(metadata);
  for (const { meta_data: chunk } of metadata.row_groups.flatMap(({ columns }) => columns)) {
    let node: SchemaTree | undefined = root;
    chunk?.path_in_schema.forEach((name, i, path) => {
      node = node?.children.find(({ element }) => element.name === name);
      if (node !== undefined && groups.has(node.element)) path[i] = "list";
    });
  }
  for (const group of groups) group.name = "list";
}

/** Describes the leaf at the end of a path from a node. */
function leafOf(node: SchemaTree | undefined, [name, ...rest]: readonly string[]): Leaf {
  if (node === undefined) return { listLevels: [], definedLevel: 0, typeLength: 0 };
  const { repetition_type: repetition, type_length } = node.element;
  const below = leafOf(node.children.find(({ element }) => element.name === name), rest);
  const own = Number(repetition !== "REQUIRED");
  return {
    listLevels: [...repetition === "REPEATED" ? [0] : [], ...below.listLevels].map((level) => level + own),
    definedLevel: below.definedLevel + own,
    typeLength: below.typeLength || (type_length ?? 0),
  };
}

/** Divides row groups into the runs that are fetched together. */
function* windowsOf(groups: Iterable<Group>): Generator<Group[]> {
  let window: Group[] = [];
  let [low, high] = [Infinity, 0];
  for (const group of groups) {
    const start = group.chunks.reduce((least, { start }) => Math.min(least, start), Infinity);
    const end = group.chunks.reduce((most, { end }) => Math.max(most, end), 0);
    [low, high] = [Math.min(low, start), Math.max(high, end)];
    if (window.length > 0 && high - low > WINDOW_BYTES) {
      yield window;
      [window, low, high] = [[], start, end];
    }
    window.push(group);
  }
  yield window;
}

/** Whether a column has a field that hyparquet would lose, because it assigns fields by name. */
function hasProtoField({ children }: SchemaTree): boolean {
  return children.some((child) => child.element.name === "__proto__" || hasProtoField(child));
}

/** The field `row_groups` of `FileMetaData` in parquet.thrift. */
const ROW_GROUPS = 4;
/** A file ends with the length of its footer, and `PAR1`. */
const TRAILER_BYTES = 8;

/**
 * Where a file describes a run of its row groups. A footer grows with its file, so the work would be
 * quadratic if each task parsed all of it.
 */
interface FooterPart {
  /** The footer before the list of row groups, the entries of the run, and the rest of the file. */
  readonly ranges: readonly [Range, Range, Range];
  /** Number of row groups in the run. */
  readonly count: number;
}

/** Returns a function that locates the row groups from `first` up to `end`, given the whole footer. */
async function locateGroups(
  file: ParquetBytes,
  { metadata_length: length }: FileMetaData,
): Promise<(first: number, end: number) => FooterPart> {
  const start = file.byteLength - TRAILER_BYTES - length;
  const reader = new ThriftReader(await file.view(start, start + length));
  reader.struct(ROW_GROUPS);
  const before = { start, end: start + reader.offset };
  const { length: count } = reader.list();
  const bounds = [start + reader.offset];
  while (bounds.length <= count) {
    reader.struct();
    bounds.push(start + reader.offset);
  }
  const after = { start: start + reader.offset, end: file.byteLength };
  return (first, end) => ({
    ranges: [before, { start: bounds[first] as number, end: bounds[end] as number }, after],
    count: end - first,
  });
}

/** Returns the metadata of a file as if it had only the row groups of `part`. */
async function readFooterPart(file: ParquetBytes, { ranges, count }: FooterPart): Promise<FileMetaData> {
  await file.hold(ranges);
  const parts = await Promise.all(ranges.map(({ start, end }) => file.view(start, end)));
  const footer = concatenate(parts.toSpliced(1, 0, Uint8Array.from(structListHeader(count))));
  new DataView(footer.buffer).setUint32(footer.length - TRAILER_BYTES, footer.length - TRAILER_BYTES, true);
  return parquetMetadata(footer.buffer);
}
