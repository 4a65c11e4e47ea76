/**
 * A fast path for results that are one large string. They are encoded directly into shared memory and, if
 * ASCII, decoded directly from it. The MessagePack encoder and `TextDecoder` would each make an extra copy.
 * The bytes are the same.
 */

import { Buffer, isAscii } from "node:buffer";
import { PayloadKind, payloadOfKind } from "../../../../protocol/values/payload_kinds.ts";
import type { Serialized } from "../../../../protocol/msgpack/serialized.ts";
import { memoryFor } from "../../../../internal/v8/shared_memory.ts";

/** Minimum number of characters. Shorter strings fit into the encoder's reusable buffer. */
const LENGTH_MIN = 2 ** 18;
/** MessagePack's "str 32" marker, which is followed by the string's length in bytes. */
const STR_32 = 0xdb;
const HEAD_BYTES = 5;

/** Captured at load time, because tasks can replace these functions. */
const { byteLength } = Buffer;
const bufferOver = Buffer.from.bind(Buffer);
const { toString } = Buffer.prototype;
const encoder = new TextEncoder();

/** Whether a value is a string that qualifies for the fast path. */
export function isLargeString(value: unknown): value is string { // hot: per task
  return typeof value === "string" && value.length >= LENGTH_MIN && value.isWellFormed();
}

/** Serializes a large string into one of the spare buffers, or into new shared memory. */
export function shareString(text: string, spares: Uint8Array[] = []): Serialized {
  const nbytes = byteLength(text);
  const frame = memoryFor(HEAD_BYTES + nbytes, spares);
  frame[0] = STR_32;
  new DataView(frame.buffer).setUint32(1, nbytes);
  encoder.encodeInto(text, frame.subarray(HEAD_BYTES));
  return payloadOfKind(PayloadKind.plain, frame);
}

/**
 * Decodes a plain-data frame that holds one large ASCII string. Returns undefined for other or damaged
 * frames.
 */
export function largeAsciiIn(frame: Uint8Array): string | undefined { // hot: per input
  if (frame.length < LENGTH_MIN || frame[0] !== STR_32) return undefined;
  const bytes = frame.subarray(HEAD_BYTES);
  if (new DataView(frame.buffer, frame.byteOffset).getUint32(1) !== bytes.length) return undefined;
  if (!isAscii(bytes)) return undefined; // `Buffer` is slow for non-ASCII strings
  return toString.call(bufferOver(bytes.buffer, bytes.byteOffset, bytes.length), "latin1");
}
