/**
 * Best-effort serialization of the values attached to an error. Throwing for one of them would hide the error
 * itself.
 */

import { hasPoolSize } from "../../../internal/buffer_pool.ts";
import { encodeClone } from "../clone/encode.ts";

/**
 * Returns the serialized size of a value in bytes; `Infinity` if it can't be serialized. Only types that
 * every peer can read count, because one unreadable field would hide the whole error.
 */
export function sizeOf(value: unknown): number {
  try {
    const { body, buffers } = encodeClone(value, "field", { isBasic: true });
    return buffers.reduce((sum, buffer) => sum + buffer.byteLength, body.byteLength);
  } catch {
    return Infinity;
  }
}

/** Returns a value and its serialized size. Class instances become plain objects, as in `structuredClone`. */
export function sendable(value: unknown): readonly [value: unknown, size: number] {
  const size = sizeOf(value);
  if (size < Infinity) return [value, size];
  try {
    const plain = structuredClone(value);
    return hasCopyOfPool(plain) ? [value, Infinity] : [plain, sizeOf(plain)];
  } catch {
    return [value, Infinity];
  }
}

/** The encoder refuses the pool of small `Buffer`s, but can't recognize the copy that a clone has. */
function hasCopyOfPool(plain: unknown): boolean {
  const isPool = (one: object) =>
    one instanceof ArrayBuffer
      ? hasPoolSize(one)
      : ArrayBuffer.isView(one) && hasPoolSize(one.buffer) && 2 * one.byteLength > one.buffer.byteLength;
  let isFound = false;
  encodeClone(plain, "field", { isBasic: true, onObjects: (objects) => isFound = objects.some(isPool) });
  return isFound;
}
