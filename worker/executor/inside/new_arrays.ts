/**
 * Memory for the large typed arrays of functions (`docs/decisions/0149-new-arrays-get-used-memory.md`).
 *
 * A task's array is garbage once its result is copied. To clear it for the next array of about that size
 * takes a tenth of the time of new pages, and causes no collection of garbage. The buffer may then be longer
 * than its array, but functions that keep nothing do not name `buffer`.
 *
 * @module
 */

import { bestFit, fillsBuffer, newSize } from "../../../internal/buffer_sizes.ts";
import { RECYCLED_BYTES_MIN } from "../../../internal/shared_memory.ts";
import type { ArrayClass } from "../../../protocol/lent_arrays.ts";

/** Maximum number of results whose buffers are kept. Steps of a pipeline often take turns with two sizes. */
const RESULTS_MAX = 2;
/** Number of places at which a frame is looked at for zeros, and bytes of each. */
const SAMPLES = 8;
const SAMPLE_BYTES = 256;

/** Buffers that were made here. Others in a result may belong to an operand that tasks share. */
const made = new WeakSet<ArrayBufferLike>();
let madeCount = 0;
/**
 * Unused buffers, by result, the newest first. A full collection of garbage frees them. The target of a
 * `WeakRef` stays until the end of the turn, so there is only one.
 */
let unused = new WeakRef({ results: [] as ArrayBufferLike[][] });

const CLASSES = [
  ...[BigInt64Array, BigUint64Array, Float32Array, Float64Array, Int8Array, Int16Array, Int32Array],
  ...[Uint8Array, Uint8ClampedArray, Uint16Array, Uint32Array, Float16Array],
] as readonly unknown[] as readonly ArrayClass[];

/** Returns stand-ins for those classes that a source names only as in `new Float64Array(…)`, by name. */
export function arrayMakersFor(source: string): Record<string, unknown> {
  const makers: Record<string, unknown> = {};
  for (const Builtin of CLASSES) {
    const { name } = Builtin;
    const isOnlyMade = source.includes(name) && !source.replaceAll(`new ${name}(`, "").includes(name);
    if (isOnlyMade) makers[name] = makerOf(Builtin);
  }
  return makers;
}

/**
 * Returns a stand-in for `new` of a class. Only functions that keep nothing may get its arrays.
 *
 * @param clears False only if each element is written before a task sees the array.
 */
export function makerOf(Builtin: ArrayClass, { clears } = { clears: true }): unknown {
  const size = Builtin.BYTES_PER_ELEMENT;
  const lengthMin = RECYCLED_BYTES_MIN / size;
  return function (source?: unknown, byteOffset?: unknown, length?: unknown) {
    const isLarge = typeof source === "number" && source >= lengthMin;
    if (!isLarge) return new Builtin(source, byteOffset, length);
    const count = Math.trunc(source);
    const buffer = bufferFor(count * size, clears);
    const array = buffer === undefined ? new Builtin(source) : new Builtin(buffer, 0, count);
    made.add(array.buffer);
    madeCount++;
    return array;
  };
}

/** Returns the number of large arrays that stand-ins have made in this thread. */
export function arraysMade(): number {
  return madeCount;
}

/** Returns an unused buffer that fits, or a new one with room to spare; undefined if a usual one will do. */
function bufferFor(nbytes: number, clears: boolean): ArrayBufferLike | undefined {
  const results = unused.deref()?.results ?? [];
  for (const buffers of results) {
    const index = bestFit(buffers, nbytes);
    if (index < 0) continue;
    const [buffer] = buffers.splice(index, 1) as [ArrayBuffer];
    new Uint8Array(buffer).fill(0, clears ? 0 : nbytes); // nothing overwrites what follows the array
    return buffer;
  }
  const size = newSize(results.flat(), nbytes);
  return size > nbytes ? new ArrayBuffer(size) : undefined;
}

/**
 * Takes back the memory of a result's frames. Nobody may refer to it when the next task begins.
 *
 * @param mostBytes Limit of all unused buffers.
 */
export function takeBack(frames: readonly Uint8Array[], mostBytes: number): void {
  let room = mostBytes;
  const fits = ({ byteLength }: ArrayBufferLike) => (room -= byteLength) >= 0;
  const whole = frames.filter((frame) => made.delete(frame.buffer) && isWorthReusing(frame));
  if (whole.length === 0) return;
  const holder = unused.deref() ?? { results: [] };
  holder.results = [whole.map(({ buffer }) => buffer), ...holder.results]
    .map((buffers) => buffers.filter(fits)).filter(({ length }) => length > 0).slice(0, RESULTS_MAX);
  unused = new WeakRef(holder);
}

/** Whether a frame fills its buffer, and is not mostly zeros: pages that nobody wrote to take no memory. */
function isWorthReusing(frame: Uint8Array): boolean {
  if (!fillsBuffer(frame)) return false;
  let written = 0;
  for (let i = 0; i < SAMPLES; i++) {
    const start = Math.floor(i * frame.length / SAMPLES);
    if (frame.subarray(start, start + SAMPLE_BYTES).some((byte) => byte !== 0)) written++;
  }
  return written >= SAMPLES / 2;
}
