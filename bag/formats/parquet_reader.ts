/**
 * Reads Parquet with hyparquet, one row group at a time, and only the wanted columns.
 *
 * @module
 */

import { brotliDecompressSync, gunzipSync, zstdDecompressSync } from "node:zlib";
import {
  type AsyncBuffer,
  type Compressors,
  parquetMetadataAsync,
  parquetScan,
  parquetSchema,
} from "hyparquet";
import { messageOf } from "../../internal/errors.ts";
import { lz4DecompressInto } from "../../protocol/framing/lz4.ts";
import { concatenate, type FileInfo, type Storage } from "../../storage/storage.ts";
import { BadValue, locateColumns, parseType, rowTemplate } from "./columns.ts";
import type { ColumnType } from "./format.ts";
import { parseJson } from "./json.ts";
import { BadFileError, describeFault, quoted, type Reader, SKIP_ADVICE } from "./reader.ts";

const BATCH_ROWS = 2048;
const UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Results are copied, because hyparquet would pass slices of a `Buffer` on as values. */
const compressors: Compressors = {
  GZIP: (input) => new Uint8Array(gunzipSync(input)),
  BROTLI: (input) => new Uint8Array(brotliDecompressSync(input)),
  ZSTD: (input) => new Uint8Array(zstdDecompressSync(input)),
  LZ4_RAW(input, size) {
    const output = new Uint8Array(size);
    // Dask's LZ4 blocks begin with their size, and Parquet's don't.
    const header = new Uint8Array(4);
    new DataView(header.buffer).setUint32(0, size, true);
    lz4DecompressInto(concatenate([header, input]), output);
    return output;
  },
};

/** The library's own parser of JSON columns would round large integers. */
const parsers = { jsonFromBytes: (bytes?: Uint8Array) => bytes && parseJson(UTF8.decode(bytes).trim()) };

/** The columns to read: their names in the rows and in the file, and their declared types. */
type ParquetLayout = readonly { name: string; column: string; type: ColumnType | undefined }[];

/** Reads Parquet files. A split is a run of row groups. */
export const parquetReader: Reader = {
  async plan({ storage, file, options, blockSize }) {
    if (file.size === Infinity) {
      throw new BadFileError(file, undefined, "Parquet needs a server that answers range requests.");
    }
    const source = new ParquetFile(storage, file);
    const metadata = await source.guard(() => parquetMetadataAsync(source));
    const names = parquetSchema(metadata).children.map(({ element }) => element.name);
    const wanted = options.columns === undefined ? names : Object.keys(options.columns);
    const indexes = locateColumns(names, wanted);
    if (typeof indexes === "string") throw new BadFileError(file, undefined, indexes);
    const layout: ParquetLayout = wanted.map((name, i) => (
      { name, column: names[indexes[i] as number] as string, type: options.columns?.[name] }
    ));

    const splits: { start: number; end: number; layout: ParquetLayout }[] = [];
    let bytes = 0;
    for (const group of metadata.row_groups) {
      const size = Number(group.total_byte_size);
      const start = splits.at(-1)?.end ?? 0;
      const end = start + Number(group.num_rows);
      const last = splits.at(-1);
      if (last !== undefined && (bytes += size) <= blockSize) last.end = end;
      else if (end > start) {
        splits.push({ start, end, layout });
        bytes = size;
      }
    }
    return splits;
  },

  async *read(storage, { file, options, start, end, layout }, onSkip) {
    const columns = (layout as ParquetLayout).map((one) => ({ ...one, convert: converterOf(one.type) }));
    const template = rowTemplate(columns.map(({ name }) => name));
    const source = new ParquetFile(storage, file);
    const scan = await source.guard(() =>
      parquetScan({
        file: source,
        columns: columns.map(({ column }) => column),
        compressors,
        parsers,
        utf8: false,
      })
    );
    for (const { rowStart, rowEnd } of scan.ranges) {
      if (rowStart < start || rowStart >= end) continue;
      const size = rowEnd - rowStart;
      const data = await source.guard(async () => {
        const reads = columns.map(({ column }) => scan.readColumn({ column, rowStart, rowEnd }));
        await Promise.allSettled(reads); // so that no read outlives a failure
        const data = await Promise.all(reads);
        if (data.some(({ length }) => length !== size)) throw new Error("a column has the wrong length");
        return data;
      });
      for (let first = 0; first < size; first += BATCH_ROWS) {
        const rows = Array.from({ length: Math.min(BATCH_ROWS, size - first) }, () => ({ ...template }));
        const faults = new Map<number, string>();
        columns.forEach(({ name, convert }, c) => {
          const values = data[c] as ArrayLike<unknown>;
          rows.forEach((row, i) => {
            const value = row[name] = convert(values[first + i]);
            if (value instanceof BadValue) {
              faults.set(i, `the value in the column ${quoted(name)} ${value.message}`);
            }
          });
        });
        for (const [i, reason] of [...faults].sort(([a], [b]) => a - b)) {
          const place = `row ${rowStart + first + i + 1}`;
          if (options.badRows !== "skip") throw new BadFileError(file, place, reason + SKIP_ADVICE);
          onSkip?.({ describe: () => Promise.resolve(describeFault(file, place, reason)) });
        }
        yield faults.size === 0 ? rows : rows.filter((_, i) => !faults.has(i));
      }
    }
  },
};

/** A file as hyparquet reads it. */
class ParquetFile implements AsyncBuffer {
  readonly byteLength: number;
  readonly #storage: Storage;
  readonly #file: FileInfo;
  #readError: unknown;

  constructor(storage: Storage, file: FileInfo) {
    this.byteLength = file.size;
    this.#storage = storage;
    this.#file = file;
  }

  readonly slice = async (start: number, end?: number): Promise<ArrayBuffer> => {
    try {
      return (await this.#storage.readBytes(this.#file, start, end)).buffer;
    } catch (error) {
      throw this.#readError = error;
    }
  };

  /** Runs an operation of hyparquet, and adds the file's name to its errors. */
  async guard<T>(operation: () => Promise<T>): Promise<T> {
    try {
      return await operation();
    } catch (cause) {
      const reason = `the file can't be read as Parquet (${messageOf(cause)}).`;
      throw this.#readError ?? new BadFileError(this.#file, undefined, reason, { cause });
    }
  }
}

/** Returns a function that gives a value the declared type if that loses nothing, or else a `BadValue`. */
function converterOf(type: ColumnType | undefined): (value: unknown) => unknown {
  if (type === undefined) return (value) => value ?? null;
  const { base, isNullable } = parseType(type);
  return (value) => {
    const actual: string = value instanceof Date ? "date" : typeof value;
    if (actual === base) return value;
    if (value === null || value === undefined) {
      return isNullable ? null : new BadValue(`is null. To allow that, use the type "${base}?".`);
    }
    if (base === "number" && typeof value === "bigint") {
      const number = Number(value);
      return Number.isSafeInteger(number) ? number : new BadValue('would be rounded. Use the type "bigint".');
    }
    if (base === "bigint" && Number.isSafeInteger(value)) return BigInt(value as number);
    if (base === "string" && value instanceof Uint8Array) {
      try {
        return UTF8.decode(value);
      } catch {
        return new BadValue("is not UTF-8 text.");
      }
    }
    return new BadValue(`has the type ${actual}, not ${base}.`);
  };
}
