/**
 * Operands that tasks of this thread take again and again, such as a table in which each looks something up.
 * To decode one takes a hundred times as long as to see that its bytes are the same.
 *
 * They are only for functions that change nothing (`internal/syntax/changes_nothing.ts`), and are kept only
 * until garbage is collected, unless `held_operands.ts` holds them.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { isDeepStrictEqual } from "node:util";
import { crc32 } from "node:zlib";
import type { Serialized, SerializedHeader } from "../../../protocol/serialized.ts";
import { HeldOperands, type Operand } from "./held_operands.ts";
import { isShared } from "./packing.ts";

/** Smaller operands are decoded for each task: to keep them saves little. */
export const KEPT_BYTES_MIN = 4096;
/** Larger ones are not kept: a `WeakRef` holds its value until the turn ends, whatever comes next. */
const KEPT_BYTES_MAX = 64 * 2 ** 20;
/** Part of the limit of the heap that takes its place, if that is more. Held ones take no more together. */
const HEAP_PART = 1 / 32;
/** A decoded operand usually takes about this many times the bytes of its frames. */
const DECODED_TIMES = 4;
/** Number of operands that are remembered. */
const RECENT_MAX = 64;
/** Bytes at each end of a frame by which an operand is looked up. */
const SAMPLE_BYTES = 256;

/** Prototypes of objects that have nothing in them but numbers. Not `Buffer`'s: its `slice` makes no copy. */
const LEAVES: ReadonlySet<unknown> = new Set(
  [
    ...[Date, BigInt64Array, BigUint64Array, Float16Array, Float32Array, Float64Array, Int8Array, Int16Array],
    ...[Int32Array, Uint8Array, Uint8ClampedArray, Uint16Array, Uint32Array],
  ].map(({ prototype }) => prototype),
);

interface Kept extends Operand {
  readonly header: SerializedHeader;
  readonly frames: readonly Uint8Array[];
  readonly value: unknown;
  /** The task that got it last. */
  task: object;
}

/** The recent operands of a thread. */
export class KeptOperands {
  /** By a checksum, the least recently used first. Most are used once, and would only fill the old heap. */
  readonly #recent = new Map<number, WeakRef<Kept> | "used once" | "not to be shared">();
  /** By their rows in batches. The bytes of a row need to be compared only once. */
  readonly #byRow = new WeakMap<object, WeakRef<Kept>>();
  #most = KEPT_BYTES_MAX;
  #held = new HeldOperands(0);

  /**
   * Sets the limits of the thread. Until then nothing is held.
   *
   * @param heapBytes Limit of its heap.
   * @param spareBytes Memory that it may use for what no running task needs.
   */
  setLimits(heapBytes: number, spareBytes: number): void {
    this.#most = Math.max(heapBytes * HEAP_PART, KEPT_BYTES_MAX);
    this.#held = new HeldOperands(Math.min(heapBytes * HEAP_PART, spareBytes / DECODED_TIMES));
  }

  /** Leaves all to the next collection of garbage. */
  release(): void {
    this.#held.clear();
  }

  /** Returns the value that an earlier task got for the same row, if that is kept. */
  getByRow(task: object, row: object): unknown { // hot: per input
    const known = this.#byRow.get(row)?.deref();
    if (known === undefined || known.task === task) return undefined;
    known.task = task;
    return known.value;
  }

  /**
   * Returns the value of an operand. Other tasks may get the same object.
   *
   * @param task Who asks. It never gets an object twice: two operands with equal bytes are still two.
   * @param payload The operand; its frames are only read.
   * @param decode Returns a value of it that nobody else has. It is told whether that is to be kept.
   * @param row Stands for the operand in its batch, if {@linkcode KeptOperands.getByRow} is to find it.
   */
  get(task: object, payload: Serialized, decode: (isKept: boolean) => unknown, row?: object): unknown {
    const { header, frames, nbytes } = payload;
    // The order in the header of one of Python's collections matters, and is not compared.
    if (nbytes > this.#most || header["is-collection"] === true) return decode(false);
    const sum = frames.reduce(withSample, nbytes);
    const seen = this.#recent.get(sum);
    this.#recent.delete(sum);
    this.#recent.set(sum, seen ?? "used once");
    if (this.#recent.size > RECENT_MAX) this.#recent.delete(this.#recent.keys().next().value as number);
    if (seen === undefined || seen === "not to be shared") return decode(false);
    const known = seen === "used once" ? undefined : seen.deref();
    if (known?.task === task) return decode(false);
    if (known !== undefined && isDeepStrictEqual(known.header, header) && areEqual(known.frames, frames)) {
      known.task = task;
      this.#held.use(known);
      if (row !== undefined) this.#byRow.set(row, seen as WeakRef<Kept>);
      return known.value;
    }
    const kept: Kept = { header, nbytes, frames: frames.map(lasting), value: decode(true), task };
    const isKept = mayBeShared(kept.value);
    this.#recent.set(sum, isKept ? new WeakRef(kept) : "not to be shared");
    if (isKept && seen !== "used once" && known === undefined) this.#held.use(kept); // it was collected
    return kept.value;
  }
}

/** Those of this thread. */
export const keptOperands: KeptOperands = new KeptOperands();

function withSample(sum: number, frame: Uint8Array): number {
  return crc32(frame.subarray(-SAMPLE_BYTES), crc32(frame.subarray(0, SAMPLE_BYTES), sum));
}

/** Returns a frame that nobody changes. Memory that is not shared may be given to a task. */
function lasting(frame: Uint8Array): Uint8Array {
  return isShared(frame.buffer) ? frame : frame.slice();
}

function areEqual(some: readonly Uint8Array[], others: readonly Uint8Array[]): boolean {
  return some.length === others.length &&
    some.every((frame, i) => Buffer.compare(frame, others[i] as Uint8Array) === 0);
}

/** Whether it has only objects whose changes show in a function's source, unlike those of a `RegExp`. */
function mayBeShared(value: unknown): boolean {
  const found = new Set<object>();
  const add = (part: unknown) => typeof part === "object" && part !== null && found.add(part);
  add(value);
  for (const one of found) { // also walks what is added
    const prototype: unknown = Object.getPrototypeOf(one);
    if (prototype === Object.prototype || prototype === Array.prototype) Object.values(one).forEach(add);
    else if (one instanceof Set) one.forEach(add);
    else if (one instanceof Map) [...one.keys(), ...one.values()].forEach(add);
    else if (!LEAVES.has(prototype)) return false;
  }
  return true;
}
