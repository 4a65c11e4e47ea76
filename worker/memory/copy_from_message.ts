/**
 * Copies a received result out of its message's buffers, so that the message can be garbage-collected.
 *
 * The small frames of a message, and the bytes in its headers, are views into shared blocks of up to 1 MiB.
 * Without a copy, a stored result would keep its whole block alive, and that memory would not be counted.
 * This applies even after the result is spilled, because its header stays in memory.
 */

import { sharedCopy } from "../../internal/v8/shared_memory.ts";
import { Slab } from "../../internal/v8/slab.ts";
import { isRecord } from "../../protocol/messages/types/field_validators.ts";
import { BIG_FRAME_BYTES } from "../../protocol/framing/frames.ts";
import { rejoined } from "../../protocol/framing/payload_shards.ts";
import { Serialized, type SerializedHeader } from "../../protocol/msgpack/serialized.ts";

/** Maximum number of unrelated bytes that a stored result may keep alive. */
const BLOCK_BYTES = 1024;
const slab = new Slab(BLOCK_BYTES);

/**
 * Returns a copy of a received result that does not reference the message's buffers. Frames that were split
 * into shards for the transfer are joined again, so that threads can use them.
 */
export function detachedCopy(received: Serialized): Serialized { // hot: per result
  const payload = withWholeFrames(received);
  const { header, frames } = payload;
  const isConstant = Object.isFrozen(header); // a shared constant, not decoded from a message
  if (isConstant && !frames.some(retainsLargerBuffer)) return payload;
  return new Serialized(isConstant ? header : copied(header), copied(frames));
}

/** Returns a copy of a received header that does not reference the message's buffers. */
export function detachedHeader(header: SerializedHeader): SerializedHeader {
  return copied(header);
}

/** Returns a received payload with each large frame in one piece, and in a buffer of its own. */
export function withWholeFrames(received: Serialized): Serialized { // hot: per result
  return withOwnBuffers(rejoined(received));
}

/**
 * Gives each large frame its own buffer. Two frames can arrive in one buffer: a connection mistakes a frame
 * of exactly 64 MiB for a shard, and reads the next frame into the same buffer. Threads can only share a
 * frame that fills its whole buffer, so every task would otherwise have to copy both frames.
 */
function withOwnBuffers(payload: Serialized): Serialized {
  const { header, frames } = payload;
  if (frames.length < 2 || header["split-num-sub-frames"] !== undefined || !frames.some(isBigPart)) {
    return payload;
  }
  return new Serialized(header, frames.map((frame) => isBigPart(frame) ? sharedCopy(frame) : frame));
}

function isBigPart({ byteLength, buffer }: Uint8Array): boolean {
  return byteLength >= BIG_FRAME_BYTES && byteLength < buffer.byteLength;
}

function retainsLargerBuffer({ byteLength, buffer }: Uint8Array): boolean {
  return byteLength < BIG_FRAME_BYTES && buffer.byteLength - byteLength > BLOCK_BYTES;
}

/** Deep-copies frames or a header, replacing each byte view that keeps a larger buffer alive with a copy. */
function copied<T>(value: T): T {
  if (value instanceof Uint8Array) {
    return retainsLargerBuffer(value) ? slab.copy(value, value.length) as T : value;
  }
  if (Array.isArray(value)) return value.map(copied) as T;
  if (!isRecord(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, copied(part)])) as T;
}
