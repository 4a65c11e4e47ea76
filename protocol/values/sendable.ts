/**
 * What can be sent of the values that hang on an error. They are taken as well as they can be: to refuse one
 * would hide the error.
 *
 * @module
 */

import { encodeClone } from "./structured_clone.ts";

/** Returns the bytes of a value; `Infinity` if it can't be sent. */
export function sizeOf(value: unknown): number {
  try {
    const { body, buffers } = encodeClone(value, "field");
    return buffers.reduce((sum, buffer) => sum + buffer.byteLength, body.byteLength);
  } catch {
    return Infinity;
  }
}

/** Returns a value and its bytes. Instances of classes become plain objects, as by `structuredClone`. */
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
