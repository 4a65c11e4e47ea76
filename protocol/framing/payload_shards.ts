/** Splits large payload frames into shards and compresses them for sending; reverses both on receipt. */

import { fillsBuffer } from "../../internal/v8/buffer_sizes.ts";
import { concatenate } from "../../internal/bytes.ts";
import { COMPRESS_MIN_BYTES, type Compression, decompress, maybeCompress } from "./compression.ts";
import { SerializationError, Serialized } from "../msgpack/serialized.ts";

/** Frames are split into shards of this many bytes (`distributed.comm.shard`). */
export const SHARD_BYTES: number = 64 * 2 ** 20;

/**
 * Splits `frame` into shards of at most `limit` bytes, on multiples of `itemBytes` (`protocol/utils.py`,
 * `frame_split_size`).
 */
export function splitFrame(frame: Uint8Array, limit: number, itemBytes = 1): Uint8Array[] {
  const size = frame.byteLength;
  if (size <= limit) return [frame];
  const step = Math.max(Math.floor(limit / itemBytes), 1) * itemBytes;
  const parts: Uint8Array[] = [];
  for (let at = 0; at < size; at += step) parts.push(frame.subarray(at, at + step));
  return parts;
}

/**
 * Whether a payload has to be split or compressed. False if another process has already split or compressed
 * it.
 */
export function needsSplit(payload: Serialized, compression: Compression, shardBytes: number): boolean {
  const { frames, header } = payload;
  for (let i = 0; i < frames.length; i++) {
    const size = (frames[i] as Uint8Array).byteLength;
    if (size > shardBytes || (compression !== null && size >= COMPRESS_MIN_BYTES)) {
      return header["compression"] === undefined && header["split-num-sub-frames"] === undefined;
    }
  }
  return false;
}

/**
 * Splits and compresses the frames of a payload, and notes that in its header (`protocol/serialize.py`,
 * `serialize_and_split`, and `protocol/core.py`, `_inplace_compress_frames`).
 */
export function splitPayload(payload: Serialized, compression: Compression, shardBytes: number): Serialized {
  const counts: number[] = [];
  const offsets: number[] = [];
  const names: (string | null)[] = [];
  const frames: Uint8Array[] = [];
  for (const frame of payload.frames) {
    offsets.push(frames.length);
    const shards = splitFrame(frame, shardBytes);
    counts.push(shards.length);
    for (const shard of shards) {
      const compressed = maybeCompress(shard, compression);
      names.push(compressed === undefined ? null : compression);
      frames.push(compressed ?? shard);
    }
  }
  const { "num-sub-frames": _, ...header } = payload.header;
  return new Serialized({
    ...header,
    "split-num-sub-frames": counts,
    "split-offsets": offsets,
    "compression": names,
    "num-sub-frames": frames.length,
  }, frames);
}

/**
 * Reverses {@linkcode splitPayload}: decompresses and joins the shards (`protocol/serialize.py`,
 * `merge_and_deserialize`).
 *
 * @param most Maximum total bytes of the decompressed frames.
 * @throws {SerializationError} If the frames don't match the header, or are too large.
 */
export function joinFrames(payload: Serialized, most = Infinity): readonly Uint8Array[] {
  const { header } = payload;
  let frames = payload.frames;
  const names = header["compression"];
  if (names !== undefined) {
    if (!Array.isArray(names) || names.length !== frames.length) throw mismatch("compression");
    if (names.some((name) => name !== null)) {
      let left = most;
      frames = frames.map((frame, i) => {
        const plain = decompress(frame, names[i], left);
        left -= plain.byteLength;
        return plain;
      });
    }
  }
  const counts = header["split-num-sub-frames"];
  if (counts === undefined) return frames;
  const offsets = header["split-offsets"];
  if (!isIndexList(counts) || !isIndexList(offsets) || counts.length !== offsets.length) {
    throw mismatch("split-num-sub-frames");
  }
  if (counts.length > frames.length) throw mismatch("split-num-sub-frames");
  const joined: Uint8Array[] = [];
  let next = 0;
  for (let i = 0; i < counts.length; i++) {
    const count = counts[i] ?? 0;
    if (offsets[i] !== next || next + count > frames.length) throw mismatch("split-offsets");
    joined.push(joinBytes(frames.slice(next, next + count)));
    next += count;
  }
  return joined;
}

function isIndexList(value: unknown): value is readonly number[] {
  return Array.isArray(value) && value.every((index) => Number.isSafeInteger(index) && index >= 0);
}

function mismatch(field: string): SerializationError {
  return new SerializationError(`Cannot read a payload: "${field}" of its header does not match its frames`);
}

/**
 * Reverses {@linkcode splitPayload} if the shards are contiguous in memory, so that no copy is needed.
 * Otherwise returns the payload unchanged.
 */
export function rejoined(payload: Serialized): Serialized {
  const { header, frames } = payload;
  if (header["split-num-sub-frames"] === undefined) return payload;
  const names = header["compression"];
  if (Array.isArray(names) && names.some((name) => name !== null)) return payload;
  const offsets = header["split-offsets"];
  const firsts = new Set(isIndexList(offsets) ? offsets : []);
  if (frames.some(({ buffer }, i) => !firsts.has(i) && buffer !== frames[i - 1]?.buffer)) return payload;
  const { "split-num-sub-frames": _, "split-offsets": __, "compression": ___, ...rest } = header;
  try {
    const joined = joinFrames(payload);
    return new Serialized({ ...rest, "num-sub-frames": joined.length }, joined);
  } catch (error) {
    if (error instanceof SerializationError) return payload; // reported later, when it is deserialized
    throw error;
  }
}

/** Concatenates `parts`. A single part, or parts that are contiguous in memory, are not copied. */
export function joinBytes(parts: readonly Uint8Array[]): Uint8Array {
  const [first] = parts;
  let size = 0;
  let isContiguous = first !== undefined;
  for (const part of parts) {
    isContiguous &&= part.buffer === first?.buffer && part.byteOffset === first.byteOffset + size;
    size += part.byteLength;
  }
  if (first !== undefined && isContiguous) {
    return parts.length === 1 ? first : new Uint8Array(first.buffer, first.byteOffset, size);
  }
  return concatenate(parts);
}

/**
 * Like {@linkcode ownBytes}, but doesn't copy bytes that fill a `SharedArrayBuffer`. Callers must not modify
 * the result, or read its buffer beyond `bytes`.
 */
export function sharedBytes(bytes: Uint8Array): Uint8Array {
  return bytes.buffer instanceof SharedArrayBuffer && fillsBuffer(bytes) ? bytes : ownBytes(bytes);
}

/**
 * Returns the bytes in a buffer that contains nothing else, so that a value's `buffer` shows only the value.
 * Copies if necessary.
 */
export function ownBytes(bytes: Uint8Array): Uint8Array<ArrayBuffer> {
  const { buffer } = bytes;
  return buffer instanceof ArrayBuffer && buffer.byteLength === bytes.byteLength
    ? new Uint8Array(buffer)
    : new Uint8Array(bytes);
}
