/** Examines, verifies and decompresses the pages of Parquet files, where hyparquet does not. */

import { brotliDecompressSync, crc32, gunzipSync, zstdDecompressSync } from "node:zlib";
import { type ColumnMetaData, type CompressionCodec, type Compressors, snappyUncompress } from "hyparquet";
import { lz4DecompressInto } from "../../../protocol/framing/lz4.ts";
import { RunReader } from "./parquet_runs.ts";
import { ThriftReader } from "./thrift.ts";

/** Results are copied, because hyparquet would pass slices of a `Buffer` on as values. */
export const compressors: Compressors = {
  GZIP: (input, size) => new Uint8Array(gunzipSync(input, inOnePiece(size))),
  BROTLI: (input, size) => new Uint8Array(brotliDecompressSync(input, inOnePiece(size))),
  ZSTD: (input, size) => new Uint8Array(zstdDecompressSync(input, inOnePiece(size))),
  LZ4_RAW: (input, size) => lz4Block(input, new Uint8Array(size)),
  // Writers disagree about this codec: Hadoop frames its blocks, and fastparquet does not.
  LZ4: (input, size) => hadoopLz4(input, size) ?? lz4Block(input, new Uint8Array(size)),
};

/** A page of a column chunk. */
export interface Page {
  readonly header: PageHeader;
  /** Its header and its body. */
  readonly bytes: Uint8Array;
}

/** What reading needs of a `PageHeader` in parquet.thrift. */
export interface PageHeader {
  /** Bytes of the header itself, and of the body as it is stored and when decompressed. */
  readonly length: number;
  readonly storedSize: number;
  readonly size: number;
  readonly crc: number | undefined;
  readonly isDictionary: boolean;
  readonly usesDictionary: boolean;
  /** The encoding of the values of a data page. */
  readonly encoding: number | undefined;
  /** Number of values, including nulls. */
  readonly values: number;
  /** Number of rows. Only pages of version 2 state it. */
  readonly rows: number | undefined;
}

/** The rows that begin in a page, and whether its first value is the start of one. */
export interface PageRows {
  readonly rows: number;
  readonly beginsRow: boolean;
}

/** Some values of `Encoding` in parquet.thrift. */
export const Encoding = { plain: 0, oldDictionary: 2, runs: 3, dictionary: 8 } as const;

/** About how many bytes a value takes in a row, besides those that the file has for it. */
export const VALUE_BYTES = 16;
/** About how many more bytes a text or binary value takes while it is decoded, as a view of its page. */
export const VIEW_BYTES = 112;

/**
 * Reads the page header at the start of `bytes`.
 *
 * @throws {Error} `IncompleteError` if it is longer than they are; another error if it is damaged.
 */
export function pageHeaderOf(bytes: Uint8Array): PageHeader {
  const reader = new ThriftReader(bytes);
  const { 2: size, 3: storedSize, 4: crc, 5: first, 7: dictionary, 8: second } = reader.struct();
  if (typeof storedSize !== "number" || storedSize < 0) throw new Error("a page has no size");
  const [v1, v2, entries] = [
    first,
    second,
    dictionary,
  ] as (Readonly<Record<number, number | undefined>> | undefined)[];
  const encoding = v1?.[2] ?? v2?.[4];
  return {
    length: reader.offset,
    storedSize,
    size: Number(size),
    crc: crc as number | undefined,
    isDictionary: dictionary !== undefined,
    usesDictionary: encoding === Encoding.dictionary || encoding === Encoding.oldDictionary,
    encoding,
    values: (v1 ?? v2 ?? entries)?.[1] ?? 0,
    rows: v2?.[3],
  };
}

/**
 * Checks the CRC-32 of a page, if it has one.
 *
 * @throws {Error} If the page is damaged.
 */
export function verifyPage({ header: { crc, length }, bytes }: Page): void {
  if (crc === undefined || crc32(bytes.subarray(length)) === crc >>> 0) return;
  throw new Error("a page does not match its checksum");
}

/**
 * Counts the rows of a data page. In a list, a row begins at each repetition level of 0.
 *
 * @param depth The number of lists that the column's values are in.
 */
export function rowsOf({ header, bytes }: Page, codec: CompressionCodec, depth: number): PageRows {
  if (depth === 0) return { rows: header.values, beginsRow: true };
  if (header.rows !== undefined) return { rows: header.rows, beginsRow: true };
  const body = decompressed(bytes.subarray(header.length), header.size, codec);
  const levels = RunReader.ofLevels(body, depth);
  const beginsRow = header.values > 0 && levels.peek() === 0;
  let rows = 0;
  for (let i = 0; i < header.values; i++) if (levels.next() === 0) rows++;
  return { rows, beginsRow };
}

/** Returns the peak memory for decompressing a page. All codecs but Snappy make a copy. */
export function decompressingBytes({ size }: PageHeader, codec: CompressionCodec): number {
  return codec === "UNCOMPRESSED" ? 0 : codec === "SNAPPY" ? size : 2 * size;
}

/** Estimates the peak memory for decoding a whole page, which is copied twice on its way to hyparquet. */
export function decodingBytes(header: PageHeader, { codec, type }: ColumnMetaData): number {
  const hasViews = type.endsWith("BYTE_ARRAY") && !header.usesDictionary;
  const values = header.values * (VALUE_BYTES + (hasViews ? VIEW_BYTES : 0)) + header.size;
  return 2 * header.storedSize + decompressingBytes(header, codec) + values;
}

/** Returns the body of a page, which has `size` bytes. */
export function decompressed(input: Uint8Array, size: number, codec: CompressionCodec): Uint8Array {
  if (codec === "UNCOMPRESSED") return input;
  if (codec === "SNAPPY") {
    const output = new Uint8Array(size);
    snappyUncompress(input, output);
    return output;
  }
  const decompress = compressors[codec];
  if (decompress === undefined) throw new Error(`unsupported compression codec: ${codec}`);
  return decompress(input, size);
}

/** Returns the options with which zlib needn't join pieces of its output, which would be another copy. */
function inOnePiece(size: number): { chunkSize: number } {
  return { chunkSize: size + 64 };
}

function lz4Block(input: Uint8Array, output: Uint8Array): Uint8Array {
  // Dask's LZ4 blocks begin with their size, and Parquet's don't.
  const block = new Uint8Array(4 + input.length);
  new DataView(block.buffer).setUint32(0, output.length, true);
  block.set(input, 4);
  lz4DecompressInto(block, output);
  return output;
}

/** Reads frames of `u32be size | u32be compressed size | block`. Returns `undefined` for other input. */
function hadoopLz4(input: Uint8Array, size: number): Uint8Array | undefined {
  const view = new DataView(input.buffer, input.byteOffset, input.length);
  const frames: { block: Uint8Array; start: number; end: number }[] = [];
  let [from, to] = [0, 0];
  while (from + 8 <= input.length) {
    const [end, next] = [to + view.getUint32(from), from + 8 + view.getUint32(from + 4)];
    frames.push({ block: input.subarray(from + 8, next), start: to, end });
    [from, to] = [next, end];
  }
  if (from !== input.length || to !== size) return undefined;
  const output = new Uint8Array(size);
  for (const { block, start, end } of frames) lz4Block(block, output.subarray(start, end));
  return output;
}
