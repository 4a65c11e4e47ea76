/**
 * Allocates shared memory for immutable values. V8 does not count it towards its garbage collection
 * thresholds, so whoever drops it reports that to `runtime/memory/ledger.ts`.
 */

import { bestFit, newSize } from "./buffer_sizes.ts";

/**
 * Minimum size in bytes of a buffer that is recycled for another result. `malloc` reuses smaller ones itself.
 */
export const RECYCLED_BYTES_MIN: number = 128 * 1024;

/**
 * Allocates zero-filled shared memory.
 *
 * @throws {RangeError} If the allocation fails.
 */
export function sharedMemory(bytes: number): Uint8Array<SharedArrayBuffer> {
  return new Uint8Array(new SharedArrayBuffer(bytes));
}

/** Returns a copy of `bytes` in new shared memory. */
export function sharedCopy(bytes: Uint8Array): Uint8Array<SharedArrayBuffer> {
  const copy = sharedMemory(bytes.byteLength);
  copy.set(bytes);
  return copy;
}

/**
 * Returns shared memory for a frame: a fitting spare buffer, which is removed from `spares`, or a new one.
 */
export function memoryFor(nbytes: number, spares: Uint8Array[]): Uint8Array {
  const index = bestFit(spares, nbytes);
  const memory = index < 0 ? sharedMemory(newSize(spares, nbytes)) : spares.splice(index, 1)[0] as Uint8Array;
  return memory.subarray(0, nbytes);
}
