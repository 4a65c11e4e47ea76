/** Derives from the size of the heap how much work a scheduler takes. */

import { getHeapStatistics } from "node:v8";
import { MESSAGE_VALUES_MIN } from "../../comm/core/limits/limits.ts";

/** The part of V8's heap limit that holds no tasks: the young generation, and an idle scheduler. */
const RESERVED_BYTES = 128 * 2 ** 20;

/** Bytes of the heap per value of the largest message, which then fills at most a seventh of the heap. */
const HEAP_BYTES_PER_VALUE = 400;

/** The same for a Python graph, which can't be split, and so may fill half of the heap. */
const HEAP_BYTES_PER_GRAPH_VALUE = 128;

/** Returns the bytes of the heap that are free in an idle scheduler. */
function freeHeap(limit = getHeapStatistics().heap_size_limit): number {
  return Math.max(limit - RESERVED_BYTES, limit / 8);
}

/**
 * Returns the default of `distributed.scheduler.task-memory`, in bytes. The other half of the heap is for
 * messages, garbage, and the facts of a journal while it is being restored.
 *
 * @param heapLimit Default: that of this thread.
 */
export function defaultTaskMemory(heapLimit?: number): number {
  return Math.floor(freeHeap(heapLimit) / 2);
}

/**
 * Returns how many values of one message the heap can take. A message is decoded before it can be refused.
 */
export function valuesThatFit(): number {
  return Math.max(Math.floor(freeHeap() / HEAP_BYTES_PER_VALUE), MESSAGE_VALUES_MIN);
}

/**
 * Like {@linkcode valuesThatFit}, for the rows of a Python graph. More rows than that would be refused
 * anyway.
 */
export function graphValuesThatFit(): number {
  return Math.floor(freeHeap() / HEAP_BYTES_PER_GRAPH_VALUE);
}
