/**
 * Decides what is compressed on its way to disk (`docs/decisions/0159-compression-where-it-pays.md`).
 *
 * @module
 */

import { COMPRESS_MIN_BYTES, type Compression, maybeCompress } from "../../protocol/framing/compression.ts";
import { lz4CompressToScratch, lz4Sequences } from "../../protocol/framing/lz4.ts";

/** `"lz4"` is for all that shrinks enough, as in Dask. `"auto"` leaves out what takes long. */
export type SpillCompression = Compression | "auto";

/** Bytes in the middle of a slice by which it is judged. Fewer than `COMPRESS_MIN_BYTES`. */
const PROBE_BYTES = 8192;
/** LZ4 takes its time for each sequence. With fewer bytes saved by each, even a slow disk is quicker. */
const SAVED_BYTES_MIN = 8;

/** Returns the compressed slice; undefined if it is to be written as it is. */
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
