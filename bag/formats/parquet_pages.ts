/**
 * Verifies and decompresses the pages of Parquet files, where hyparquet does not.
 *
 * @module
 */

import { brotliDecompressSync, crc32, gunzipSync, zstdDecompressSync } from "node:zlib";
import type { Compressors } from "hyparquet";
import { lz4DecompressInto } from "../../protocol/framing/lz4.ts";

/** Results are copied, because hyparquet would pass slices of a `Buffer` on as values. */
export const compressors: Compressors = {
  GZIP: (input) => new Uint8Array(gunzipSync(input)),
  BROTLI: (input) => new Uint8Array(brotliDecompressSync(input)),
  ZSTD: (input) => new Uint8Array(zstdDecompressSync(input)),
  LZ4_RAW: (input, size) => lz4Block(input, new Uint8Array(size)),
  // Writers disagree about this codec: Hadoop frames its blocks, and fastparquet does not.
  LZ4: (input, size) => hadoopLz4(input, size) ?? lz4Block(input, new Uint8Array(size)),
};

/**
 * Checks the CRC-32 of each page of a column chunk that has one.
 *
 * @throws {Error} If a page is damaged.
 */
export function verifyPages(chunk: Uint8Array): void {
  const reader = new ThriftReader(chunk);
  while (reader.offset < chunk.length - 1) {
    // The fields of `PageHeader` in parquet.thrift: 3 is `compressed_page_size`, and 4 is `crc`.
    const { 3: size = -1, 4: crc } = reader.struct();
    if (size < 0) throw new Error("a page has no size");
    const page = chunk.subarray(reader.offset, reader.offset += size);
    if (crc !== undefined && crc32(page) !== crc >>> 0) throw new Error("a page does not match its checksum");
  }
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

/** Reads as much of Thrift's compact protocol as page headers use. hyparquet does not export its reader. */
class ThriftReader {
  offset = 0;
  readonly #bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  /** Reads a struct, and returns its integers by field number. Only those of 32 bits are exact. */
  struct(): Record<number, number | undefined> {
    const integers: Record<number, number> = {};
    for (let field = 0, head = this.#byte(); head !== 0; head = this.#byte()) {
      field = head >> 4 === 0 ? this.#integer() : field + (head >> 4);
      const type = head & 15;
      if (type >= 4 && type <= 6) integers[field] = this.#integer();
      else if (type === 8) this.offset = this.#varint() + this.offset; // binary
      else if (type === 12) this.struct();
      else if (type !== 1 && type !== 2) throw new Error("a page header is damaged"); // not a boolean
    }
    return integers;
  }

  #integer(): number {
    const zigzag = this.#varint();
    return zigzag % 2 === 0 ? zigzag / 2 : -(zigzag + 1) / 2;
  }

  #varint(): number {
    for (let value = 0, weight = 1;; weight *= 128) {
      const byte = this.#byte();
      value += (byte & 127) * weight;
      if (byte < 128) return value;
    }
  }

  #byte(): number {
    const byte = this.#bytes[this.offset++];
    if (byte === undefined) throw new Error("a page header is incomplete");
    return byte;
  }
}
