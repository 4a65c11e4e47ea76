/** Decides which slices of a result are compressed when it is spilled to disk. */

import { COMPRESS_MIN_BYTES, type Compression, maybeCompress } from "../../protocol/framing/compression.ts";
import { lz4CompressToScratch, lz4Sequences } from "../../protocol/framing/lz4.ts";

/**
 * `"lz4"` compresses everything that shrinks enough, as in Dask. `"auto"` skips data that compresses slowly.
 */
export type SpillCompression = Compression | "auto";

/** Size of the sample taken from the middle of a slice. Must be less than `COMPRESS_MIN_BYTES`. */
const PROBE_BYTES = 8192;
/**
 * Minimum average bytes that each LZ4 sequence must save. Data that saves less takes longer to compress than
 * to write uncompressed, even to a slow disk.
 */
const SAVED_BYTES_MIN = 8;

/** Returns the compressed slice, or undefined if it should be written uncompressed. */
export function compressForDisk(slice: Uint8Array, compression: SpillCompression): Uint8Array | undefined {
  if (compression !== "auto") return maybeCompress(slice, compression);
  return slice.length >= COMPRESS_MIN_BYTES && shrinksQuickly(slice)
    ? maybeCompress(slice, "lz4")
    : undefined;
}

function shrinksQuickly(slice: Uint8Array): boolean {
  const start = (slice.length - PROBE_BYTES) >> 1;
  const packed = lz4CompressToScratch(slice.subarray(start, start + PROBE_BYTES));
  return PROBE_BYTES - packed.length >= SAVED_BYTES_MIN * lz4Sequences(packed);
}
