/**
 * Operands that tasks of this thread take again and again, such as a table in which each looks something up.
 * The executor gives each a number, by which it is found.
 *
 * They are only for functions that change nothing (`internal/syntax/changes_nothing.ts`). They are kept by
 * weak references, until garbage is collected. Some are also held, by `held_operands.ts`.
 *
 * @module
 */

import { isLent } from "../../../protocol/lent_arrays.ts";
import { HeldOperands, type OperandSize } from "./held_operands.ts";
import { REUSED_BYTES_MIN } from "./packing.ts";

/** Part of the heap that one may take: a `WeakRef` holds its value for all tasks of the same turn. */
const KEPT_PART = 1 / 4;
/** Part of the heap that all may take which are held. */
const HELD_PART = 1 / 8;
/** Bytes of copied typed arrays that one may have, however little memory there is. */
const COPIED_BYTES = 64 * 2 ** 20;
/** Number of operands that are remembered. */
const RECENT_MAX = 1024;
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

interface Size extends OperandSize {
  /** The part of its own bytes that is in typed arrays. */
  readonly copiedBytes: number;
}

interface Kept extends OperandSize {
  readonly value: unknown;
  /** The task that got it last. */
  task: object;
}

/** The recent operands of a thread. */
export class KeptOperands {
  /** By their numbers, the least recently used first. */
  readonly #recent = new Map<number, WeakRef<Kept> | "not to be kept">();
  #most = Infinity;
  #mostCopied = Infinity;
  #held = new HeldOperands(0);

  /**
   * Sets the limits of the thread. Until then nothing is held.
   *
   * @param heapBytes Limit of its heap.
   * @param garbageBytes Memory that it may use for what no running task needs.
   */
  setLimits(heapBytes: number, garbageBytes: number): void {
    this.#most = heapBytes * KEPT_PART;
    this.#mostCopied = Math.max(garbageBytes, COPIED_BYTES);
    this.#held = new HeldOperands(Math.min(heapBytes * HELD_PART, garbageBytes));
  }

  /** Leaves all to the next collection of garbage. */
  releaseHeld(): void {
    this.#held.clear();
  }

  /**
   * Returns the value of an operand. Other tasks may get the same object.
   *
   * @param task Who asks. It never gets an object twice: two operands with one payload are still two.
   * @param decode Returns a value of it that nobody else has.
   * @param check Gets a value that another task has had.
   */
  // hot: per input
  get(number: number, task: object, decode: () => unknown, check?: (value: unknown) => void): unknown {
    const seen = this.#recent.get(number);
    if (seen !== undefined) this.#note(number, seen);
    if (seen === "not to be kept") return decode();
    const known = seen?.deref();
    if (known?.task === task) return decode();
    if (known !== undefined) {
      check?.(known.value);
      known.task = task;
      this.#held.use(known);
      return known.value;
    }
    const value = decode();
    const size = sizeIfShareable(value);
    if (size === undefined || !this.#suits(size)) {
      this.#note(number, "not to be kept");
      return value;
    }
    const kept: Kept = { ownBytes: size.ownBytes, lentBytes: size.lentBytes, value, task };
    this.#note(number, new WeakRef(kept));
    if (seen !== undefined) this.#held.use(kept); // it was collected
    return value;
  }

  #suits({ ownBytes, copiedBytes }: Size): boolean {
    return ownBytes >= REUSED_BYTES_MIN && ownBytes <= this.#most && copiedBytes <= this.#mostCopied;
  }

  #note(number: number, state: WeakRef<Kept> | "not to be kept"): void {
    this.#recent.delete(number);
    this.#recent.set(number, state);
    if (this.#recent.size > RECENT_MAX) this.#recent.delete(this.#recent.keys().next().value as number);
  }
}

/** Those of this thread. */
export const keptOperands: KeptOperands = new KeptOperands();

/**
 * Estimates the memory of a value. Returns undefined if it has objects whose changes don't show in a
 * function's source, such as a `RegExp`.
 */
function sizeIfShareable(value: unknown): Size | undefined {
  const found = new Set<object>();
  let [ownBytes, lentBytes, copiedBytes] = [0, 0, 0];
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
    } else if (prototype === Object.prototype) {
      const values = Object.values(one);
      values.forEach(add);
      if (values.length > FIELDS_MAX) Object.keys(one).forEach(add);
    } else if (one instanceof Set) one.forEach(add);
    else if (one instanceof Map) one.forEach((entry, key) => (add(key), add(entry)));
    else if (isLent(one)) lentBytes += (one as ArrayBufferView).byteLength;
    else if (!LEAVES.has(prototype)) return undefined;
    else if (ArrayBuffer.isView(one)) copiedBytes += one.byteLength;
  }
  return { ownBytes: ownBytes + copiedBytes, lentBytes, copiedBytes };
}
