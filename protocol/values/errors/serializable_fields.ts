/**
 * Best-effort serialization of the values attached to an error. Throwing for one of them would hide the error
 * itself.
 */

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
    return [plain, sizeOf(plain)];
  } catch {
    return [value, Infinity];
  }
}
