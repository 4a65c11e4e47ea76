/**
 * Fetches and decodes the row groups of one Parquet file, with few requests.
 *
 * @module
 */

import {
  type AsyncBuffer,
  type FileMetaData,
  parquetMetadataAsync,
  parquetScan,
  parquetSchema,
  type RowGroup,
  type SchemaTree,
} from "hyparquet";
import { messageOf } from "../../internal/errors.ts";
import type { FileInfo, Storage } from "../../storage/storage.ts";
import type { Field } from "./parquet_columns.ts";
import { compressors, verifyPages } from "./parquet_pages.ts";
import { type Stored, takeSchema } from "./parquet_schema.ts";
import { textOf } from "./parquet_values.ts";
import { BadFileError, quoted } from "./reader.ts";

/** Ranges with at most this many bytes between them are fetched as one: a request costs more than these. */
const GAP_BYTES = 128 * 1024;
/** Small row groups are fetched together, while they lie within this many bytes. */
const WINDOW_BYTES = 8 * 1024 * 1024;
/** Number of requests at the same time. */
const CONCURRENCY = 8;

/** The library's own parser would replace invalid bytes. */
const parsers = { stringFromBytes: (bytes?: Uint8Array) => bytes && textOf(bytes) };

interface Range {
  readonly start: number;
  end: number;
}

/** A row group, with the index of its first row and the ranges of the wanted columns. */
interface Group {
  readonly group: RowGroup;
  readonly first: number;
  readonly chunks: readonly (Range & { readonly column: string })[];
}

/** The values of a row group. */
export interface GroupValues {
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
  readonly #bytes: FileBytes;
  readonly #schema: SchemaTree;

  private constructor(bytes: FileBytes, metadata: FileMetaData) {
    this.#bytes = bytes;
    this.metadata = metadata;
    this.#schema = parquetSchema(metadata);
    this.fields = takeSchema(this.#schema);
  }

  /** Reads the footer of a file. */
  static async open(storage: Storage, file: FileInfo): Promise<ParquetFile> {
    if (file.size === Infinity) {
      throw new BadFileError(file, undefined, "Parquet needs a server that answers range requests.");
    }
    const bytes = new FileBytes(storage, file);
    return await bytes.guard(
      undefined,
      async () => new ParquetFile(bytes, await parquetMetadataAsync(bytes)),
    );
  }

  /** Makes {@linkcode groups} return the undecoded bytes of a column of text or JSON. */
  keepBytes(column: string): void {
    const node = this.#schema.children.find(({ element }) => element.name === column);
    delete node?.element.converted_type;
    delete node?.element.logical_type;
  }

  /** Yields some columns of the row groups that begin at the rows from `start` up to `end`. */
  async *groups(columns: readonly string[], start: number, end: number): AsyncGenerator<GroupValues> {
    const wanted = new Set(columns);
    for (const { path } of this.#schema.children.filter(hasProtoField)) {
      if (!wanted.has(path[0] as string)) continue;
      const fault = new Error('a field has the name "__proto__"');
      await this.#bytes.guard(path[0], () => Promise.reject(fault));
    }
    for (const window of windowsOf(this.#groupsIn(wanted, start, end))) {
      await this.#bytes.hold(window.flatMap(({ chunks }) => chunks));
      for (const group of window) yield await this.#decode(group, columns);
    }
  }

  *#groupsIn(columns: ReadonlySet<string>, start: number, end: number): Generator<Group> {
    let next = 0;
    for (const group of this.metadata.row_groups) {
      const first = next;
      next += Number(group.num_rows);
      if (first < start || first >= end || next === first) continue;
      const chunks = group.columns.flatMap(({ meta_data: chunk }) => {
        const column = chunk?.path_in_schema[0];
        if (chunk === undefined || column === undefined || !columns.has(column)) return [];
        const start = Number(chunk.dictionary_page_offset || chunk.data_page_offset);
        return { column, start, end: start + Number(chunk.total_compressed_size) };
      });
      yield { group, first, chunks };
    }
  }

  async #decode({ group, first, chunks }: Group, columns: readonly string[]): Promise<GroupValues> {
    const [file, size] = [this.#bytes, Number(group.num_rows)];
    for (const { column, start, end } of chunks) {
      await file.guard(column, async () => verifyPages(await file.view(start, end)));
    }
    const metadata = { ...this.metadata, row_groups: [group] };
    const scan = await file.guard(
      undefined,
      () => parquetScan({ file, metadata, columns: [...columns], compressors, parsers, utf8: false }),
    );
    const data: ArrayLike<unknown>[] = [];
    for (const column of columns) {
      await file.guard(column, async () => {
        const values = await scan.readColumn({ column, rowStart: 0, rowEnd: size });
        if (values.length !== size) throw new Error("it has the wrong length");
        data.push(values);
      });
    }
    return { first, size, data };
  }
}

/** A file as hyparquet reads it. It serves ranges from the blocks that it holds, where it can. */
class FileBytes implements AsyncBuffer {
  readonly byteLength: number;
  readonly #storage: Storage;
  readonly #file: FileInfo;
  #blocks: { readonly start: number; readonly bytes: Uint8Array }[] = [];
  #readError: unknown;

  constructor(storage: Storage, file: FileInfo) {
    this.byteLength = file.size;
    this.#storage = storage;
    this.#file = file;
  }

  readonly slice = async (start: number, end = this.byteLength): Promise<ArrayBuffer> =>
    (await this.view(start, end)).slice().buffer;

  /** Returns bytes that the caller must not change. */
  async view(start: number, end: number): Promise<Uint8Array> {
    const held = this.#held(start, end);
    if (held !== undefined) return held;
    try {
      const bytes = await this.#storage.readBytes(this.#file, start, end);
      this.#blocks.push({ start, bytes });
      return bytes;
    } catch (error) {
      throw this.#readError = error;
    }
  }

  /** Fetches some ranges, and drops the blocks that it held for others. */
  async hold(ranges: readonly Range[]): Promise<void> {
    const merged: Range[] = [];
    for (const { start, end } of ranges.toSorted((a, b) => a.start - b.start)) {
      if (!(start >= 0 && start <= end && end <= this.byteLength)) {
        throw new BadFileError(
          this.#file,
          undefined,
          "the Parquet file is damaged: a column lies outside it.",
        );
      }
      const last = merged.at(-1);
      if (last !== undefined && start - last.end <= GAP_BYTES) last.end = Math.max(last.end, end);
      else merged.push({ start, end });
    }
    this.#blocks = merged.flatMap(({ start, end }) => {
      const bytes = this.#held(start, end);
      return bytes === undefined ? [] : { start, bytes };
    });
    for (let i = 0; i < merged.length; i += CONCURRENCY) {
      const reads = merged.slice(i, i + CONCURRENCY).map(({ start, end }) => this.view(start, end));
      await Promise.allSettled(reads); // so that no read outlives a failure
      await Promise.all(reads);
    }
  }

  /** Runs an operation of hyparquet, and adds the names of the file and the column to its errors. */
  async guard<T>(column: string | undefined, operation: () => Promise<T>): Promise<T> {
    try {
      return await operation();
    } catch (cause) {
      const subject = column === undefined ? "the file" : `the column ${quoted(column)}`;
      const reason = `${subject} can't be read as Parquet (${messageOf(cause)}).`;
      throw this.#readError ?? new BadFileError(this.#file, undefined, reason, { cause });
    }
  }

  #held(start: number, end: number): Uint8Array | undefined {
    const block = this.#blocks.find((block) =>
      block.start <= start && end <= block.start + block.bytes.length
    );
    return block?.bytes.subarray(start - block.start, end - block.start);
  }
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
