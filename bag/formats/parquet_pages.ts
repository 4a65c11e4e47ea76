/**
 * Examines, verifies and decompresses the pages of Parquet files, where hyparquet does not.
 *
 * @module
 */

import { brotliDecompressSync, crc32, gunzipSync, zstdDecompressSync } from "node:zlib";
import { type CompressionCodec, type Compressors, snappyUncompress } from "hyparquet";
import { lz4DecompressInto } from "../../protocol/framing/lz4.ts";
import { ThriftReader } from "./thrift.ts";

/** Results are copied, because hyparquet would pass slices of a `Buffer` on as values. */
export const compressors: Compressors = {
  GZIP: (input) => new Uint8Array(gunzipSync(input)),
  BROTLI: (input) => new Uint8Array(brotliDecompressSync(input)),
  ZSTD: (input) => new Uint8Array(zstdDecompressSync(input)),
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

/** `PLAIN_DICTIONARY` and `RLE_DICTIONARY`. */
const DICTIONARY_ENCODINGS: readonly unknown[] = [2, 8];

/**
 * Reads the page header at the start of `bytes`.
 *
 * @throws {Error} `IncompleteError` if it is longer than they are; another error if it is damaged.
 */
export function pageHeaderOf(bytes: Uint8Array): PageHeader {
  const reader = new ThriftReader(bytes);
  const { 2: size, 3: storedSize, 4: crc, 5: first, 7: dictionary, 8: second } = reader.struct();
  if (typeof storedSize !== "number" || storedSize < 0) throw new Error("a page has no size");
  const [v1, v2] = [first, second] as (Readonly<Record<number, number | undefined>> | undefined)[];
  return {
    length: reader.offset,
    storedSize,
    size: Number(size),
    crc: crc as number | undefined,
    isDictionary: dictionary !== undefined,
    usesDictionary: DICTIONARY_ENCODINGS.includes(v1?.[2] ?? v2?.[4]),
    values: (v1 ?? v2)?.[1] ?? 0,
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
  // The levels follow their length, as runs of one value or of packed bits (`Encodings.md`, "RLE").
  const [reader, width] = [new ThriftReader(body, 4), 32 - Math.clz32(depth)];
  const bitAt = (bit: number) => (body[reader.offset + (bit >> 3)] ?? 0) >> (bit & 7) & 1;
  let [rows, beginsRow] = [0, false];
  for (let seen = 0; seen < header.values;) {
    const head = reader.varint();
    const [isPacked, length] = [head % 2 === 1, Math.floor(head / 2)];
    const count = Math.min(isPacked ? 8 * length : length, header.values - seen);
    for (let i = 0; i < (isPacked ? count : Math.min(count, 1)); i++) {
      let level = 0;
      for (let bit = 0; bit < width; bit++) level |= bitAt(i * width + bit);
      if (level === 0) rows += isPacked ? 1 : count;
      if (seen + i === 0) beginsRow = level === 0;
    }
    seen += count;
    reader.offset += isPacked ? length * width : Math.ceil(width / 8);
  }
  return { rows, beginsRow };
}

function decompressed(input: Uint8Array, size: number, codec: CompressionCodec): Uint8Array {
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
