/**
 * Copies a received result out of its message, so that the message can be freed.
 *
 * The small frames of a message share blocks of up to 1 MiB, and so do the bytes in headers. A result that is
 * kept would keep its block, without being counted for it. A result on disk would, too: its header stays.
 *
 * @module
 */

import { sharedCopy } from "../../internal/v8/shared_memory.ts";
import { Slab } from "../../internal/v8/slab.ts";
import { isRecord } from "../../protocol/messages/types/common.ts";
import { BIG_FRAME_BYTES } from "../../protocol/framing/frames.ts";
import { rejoined } from "../../protocol/framing/payload.ts";
import { Serialized } from "../../protocol/msgpack/serialized.ts";

/** Bytes of others that a result may keep in memory. */
const BLOCK_BYTES = 1024;
const slab = new Slab(BLOCK_BYTES);

/** Returns a result that came in a message, without a hold on the message, and in one piece for threads. */
export function keepable(received: Serialized): Serialized { // hot: per result
  const payload = apart(rejoined(received));
  const { header, frames } = payload;
  const isConstant = Object.isFrozen(header); // not from a message
  if (isConstant && !frames.some(keepsOthers)) return payload;
  return new Serialized(isConstant ? header : copied(header), copied(frames));
}

/**
 * A link takes a column of exactly 64 MiB for a shard, and reads the next one into the same buffer. Threads
 * share only frames that fill their buffers, so each gets its own here. Else each task would copy both.
 */
function apart(payload: Serialized): Serialized {
  const { header, frames } = payload;
  if (frames.length < 2 || header["split-num-sub-frames"] !== undefined || !frames.some(isBigPart)) {
    return payload;
  }
  return new Serialized(header, frames.map((frame) => isBigPart(frame) ? sharedCopy(frame) : frame));
}

function isBigPart({ byteLength, buffer }: Uint8Array): boolean {
  return byteLength >= BIG_FRAME_BYTES && byteLength < buffer.byteLength;
}

function keepsOthers({ byteLength, buffer }: Uint8Array): boolean {
  return byteLength < BIG_FRAME_BYTES && buffer.byteLength - byteLength > BLOCK_BYTES;
}

/** Returns frames, a header, or a part of one, with copies of the bytes that keep others. */
function copied<T>(value: T): T {
  if (value instanceof Uint8Array) return keepsOthers(value) ? slab.copy(value, value.length) as T : value;
  if (Array.isArray(value)) return value.map(copied) as T;
  if (!isRecord(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, copied(part)])) as T;
}
