/**
 * Estimates the memory of decoded operands.
 *
 * @module
 */

import { isLent } from "../../../protocol/lent_arrays.ts";

/** Roughly what V8 takes for an object, for a view with its buffer, and for each value in an object. */
const OBJECT_BYTES = 56;
const VIEW_BYTES = 200;
const VALUE_BYTES = 24;
/** The same for a value in an array that has only numbers. */
const NUMBER_BYTES = 8;
/** An object with more properties is a dictionary, which shares its names with no others. */
const FIELDS_MAX = 128;

/** Prototypes of objects that have nothing in them but numbers. Not `Buffer`'s: its `slice` makes no copy. */
const LEAVES: ReadonlySet<unknown> = new Set(
  [
    ...[Date, BigInt64Array, BigUint64Array, Float16Array, Float32Array, Float64Array, Int8Array, Int16Array],
    ...[Int32Array, Uint8Array, Uint8ClampedArray, Uint16Array, Uint32Array],
  ].map(({ prototype }) => prototype),
);

/** The memory of a decoded operand. */
export interface OperandSize {
  /** Bytes that only it uses, roughly. */
  readonly ownBytes: number;
  /** Bytes of its lent arrays. While it is held, the worker can't free them. */
  readonly lentBytes: number;
}

/** What {@linkcode measure} finds. */
export interface Measured extends OperandSize {
  /** The part of its own bytes that is in buffers, outside of the heap. */
  readonly copiedBytes: number;
  /** Whether it has objects whose changes don't show in a function's source, such as a `RegExp`. */
  readonly hidesChanges: boolean;
}

/** Looks at all parts of a value. */
export function measure(value: unknown): Measured {
  const found = new Set<object>();
  let [ownBytes, lentBytes, copiedBytes] = [0, 0, 0];
  let hidesChanges = false;
  const add = (part: unknown) => {
    ownBytes += typeof part === "string" ? VALUE_BYTES + part.length : VALUE_BYTES;
    if (typeof part === "object" && part !== null) found.add(part);
  };
  add(value);
  for (const one of found) { // also walks what is added
    ownBytes += ArrayBuffer.isView(one) ? VIEW_BYTES : OBJECT_BYTES;
    const prototype: unknown = Object.getPrototypeOf(one);
    if (prototype === Array.prototype) {
      const values = Object.values(one);
      if (values.every((item) => typeof item === "number")) ownBytes += NUMBER_BYTES * values.length;
      else values.forEach(add);
    } else if (prototype === Object.prototype || prototype === null) {
      const values = Object.values(one);
      values.forEach(add);
      if (values.length > FIELDS_MAX) Object.keys(one).forEach(add);
    } else if (one instanceof Set) one.forEach(add);
    else if (one instanceof Map) one.forEach((entry, key) => (add(key), add(entry)));
    else if (isLent(one)) lentBytes += (one as ArrayBufferView).byteLength;
    else {
      hidesChanges ||= !LEAVES.has(prototype);
      if (ArrayBuffer.isView(one) || one instanceof ArrayBuffer) copiedBytes += one.byteLength;
    }
  }
  return { ownBytes: ownBytes + copiedBytes, lentBytes, copiedBytes, hidesChanges };
}
