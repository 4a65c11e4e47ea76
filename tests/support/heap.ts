/** Measures memory, for tests of what hostile input may take. */

import { getHeapStatistics } from "node:v8";

/** Result of the last measurement, so that it is not freed before the end. */
let kept: unknown;

/**
 * Returns the bytes by which `make` and its result grow the heap. What is freed meanwhile makes it less, so
 * it is good for an upper bound only.
 */
export function heapBytes(make: () => unknown): number {
  const before = getHeapStatistics().used_heap_size;
  kept = make();
  const after = getHeapStatistics().used_heap_size;
  if (kept === undefined) throw new TypeError("There is nothing to measure");
  kept = undefined;
  return after - before;
}
