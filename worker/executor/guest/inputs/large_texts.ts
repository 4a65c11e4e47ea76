/**
 * Results that are one large text. They go straight into shared memory, and if ASCII straight out of it: the
 * encoder and `TextDecoder` would each make one more copy. The bytes are the same MessagePack.
 *
 * @module
 */

import { Buffer, isAscii } from "node:buffer";
import { PayloadKind, payloadOfKind } from "../../../../protocol/values/payload_kinds.ts";
import type { Serialized } from "../../../../protocol/msgpack/serialized.ts";
import { memoryFor } from "./spare_memory.ts";

/** Minimum number of characters. The encoder has room for shorter texts in the buffer that it keeps. */
const LENGTH_MIN = 2 ** 18;
/** MessagePack's "str 32": this byte, then the number of bytes of the text. */
const STR_32 = 0xdb;
const HEAD_BYTES = 5;

/** Copies, because tasks can replace them. */
const { byteLength } = Buffer;
const bufferOver = Buffer.from.bind(Buffer);
const { toString } = Buffer.prototype;
const encoder = new TextEncoder();

/** Whether a value is a text that takes this way. */
export function isLargeText(value: unknown): value is string { // hot: per task
  return typeof value === "string" && value.length >= LENGTH_MIN && value.isWellFormed();
}

/** Serializes a large text into one of the spare buffers, or into new shared memory. */
export function shareText(text: string, spares: Uint8Array[] = []): Serialized {
  const nbytes = byteLength(text);
  const frame = memoryFor(HEAD_BYTES + nbytes, spares);
  frame[0] = STR_32;
  new DataView(frame.buffer).setUint32(1, nbytes);
  encoder.encodeInto(text, frame.subarray(HEAD_BYTES));
  return payloadOfKind(PayloadKind.plain, frame);
}

/** Returns the large text of ASCII in a frame of plain data; undefined for all else, or if damaged. */
export function largeAsciiIn(frame: Uint8Array): string | undefined { // hot: per input
  if (frame.length < LENGTH_MIN || frame[0] !== STR_32) return undefined;
  const bytes = frame.subarray(HEAD_BYTES);
  if (new DataView(frame.buffer, frame.byteOffset).getUint32(1) !== bytes.length) return undefined;
  if (!isAscii(bytes)) return undefined; // `Buffer` is slow for other texts
  return toString.call(bufferOver(bytes.buffer, bytes.byteOffset, bytes.length), "latin1");
}
