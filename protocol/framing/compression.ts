/**
 * Frame compression: negotiates the algorithm for a connection, compresses the frames that shrink enough, and
 * decompresses received frames.
 */

import { lz4CompressToScratch, lz4Decompress } from "./lz4.ts";
import { SerializationError } from "../msgpack/serialized.ts";

/** Name of a compression; null for none. */
export type Compression = "lz4" | null;

/** Frames smaller than this are not compressed (`distributed/protocol/compression.py`, `maybe_compress`). */
export const COMPRESS_MIN_BYTES = 10_000;
const COMPRESS_MAX_BYTES = 2 ** 31 - 1;
const SAMPLE_BYTES = 10_000;
const SAMPLES = 5;
/** A frame that does not shrink to this ratio is sent uncompressed. */
const RATIO_MAX = 0.7;

/**
 * Returns the compression to announce in the handshake, from the setting `distributed.comm.compression`.
 * `"auto"` means `"lz4"`, which is Dask's first choice and the only algorithm that this package supports.
 *
 * @throws {TypeError} If the setting is not the name of a compression that this package has.
 */
export function compressionSetting(setting: unknown): Compression {
  if (setting === null || setting === undefined || setting === false) return null;
  if (setting === "auto" || setting === "lz4") return "lz4";
  throw new TypeError(
    `Invalid compression setting "${String(setting)}": the valid values are null, false, "auto" and "lz4"`,
  );
}

/** Returns the compressed frame; undefined if it does not shrink enough. */
export function maybeCompress(frame: Uint8Array, compression: Compression): Uint8Array | undefined {
  if (compression === null) return undefined;
  const size = frame.byteLength;
  if (size < COMPRESS_MIN_BYTES || size > COMPRESS_MAX_BYTES) return undefined;
  if (size > SAMPLES * SAMPLE_BYTES && shrunk(sampleOf(frame)) === undefined) return undefined;
  return shrunk(frame)?.slice();
}

/** Returns the compressed bytes if they shrank to `RATIO_MAX` or less. The next call may overwrite them. */
function shrunk(bytes: Uint8Array): Uint8Array | undefined {
  const compressed = lz4CompressToScratch(bytes);
  return compressed.byteLength <= RATIO_MAX * bytes.byteLength ? compressed : undefined;
}

/** The buffer for samples. It is reused, because allocating it takes longer than compressing its content. */
let sample: Uint8Array | undefined;

/**
 * Returns a sample of a frame, from which its compression ratio is estimated. The sample consists of evenly
 * spaced parts; Dask takes random parts.
 */
function sampleOf(frame: Uint8Array): Uint8Array {
  sample ??= new Uint8Array(SAMPLES * SAMPLE_BYTES);
  const step = (frame.byteLength - SAMPLE_BYTES) / (SAMPLES - 1);
  for (let i = 0; i < SAMPLES; i++) {
    const start = Math.floor(i * step);
    sample.set(frame.subarray(start, start + SAMPLE_BYTES), i * SAMPLE_BYTES);
  }
  return sample;
}

/**
 * Decompresses one frame.
 *
 * @param most Maximum bytes of the result.
 * @throws {SerializationError} If the frame is damaged or too large, or this package does not have its
 * compression.
 */
export function decompress(frame: Uint8Array, compression: unknown, most = Infinity): Uint8Array {
  if (compression === null || compression === undefined) return frame;
  if (compression === "lz4") return lz4Decompress(frame, most);
  throw new SerializationError(
    `Cannot read a payload compressed with "${String(compression)}": only "lz4" is supported; ` +
      `set distributed.comm.compression to "lz4" or null in the sending process`,
  );
}
