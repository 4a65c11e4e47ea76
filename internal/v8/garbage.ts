/**
 * Triggers garbage collection (GC). V8 collects only when it allocates, and a paused worker allocates almost
 * nothing: the values that it has dropped would never be freed, and it would stay paused.
 *
 * A synchronous GC blocks a thread that holds 100,000 results for 250 ms. V8 can also collect incrementally,
 * but starts doing so only after much allocation. So this module allocates a large buffer and releases it at
 * once. Nothing writes to the buffer, so it takes no physical memory.
 *
 * @module
 */

import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { systemClock } from "../async/clock.ts";

/**
 * Cool-down after a synchronous GC, as a multiple of its duration (`ThrottledGC` in
 * distributed/utils_perf.py).
 */
const REST = 20;
/** Cool-down after an incremental GC, as a multiple of its duration. */
const SHORT_REST = 4;
/** Heaps below this size in bytes are collected synchronously. Deno then collects twice, in about 50 ms. */
const SMALL = 16 * 2 ** 20;
/** Heap size in bytes below which a paused worker collects synchronously. */
const SMALL_WHEN_PAUSED = 3 * SMALL;
/**
 * Size of the trigger buffer, as a fraction of the heap limit. That usually starts a GC; if not, the size is
 * doubled.
 */
const MUCH = 1 / 8;
/** The trigger buffer is at least 4 times the used heap, as V8 lets a heap grow that much between two GCs. */
const GROWTH = 4;
/** Milliseconds within which an incremental GC is expected to finish. */
const PATIENCE_MS = 2000;

let collect: (() => void) | undefined;
/** The last GC: its end time, its duration in milliseconds, and its cool-down factor. */
let last = { ended: -Infinity, took: 0, times: 0 };
/** The incremental GC in progress: its start time, the size of its trigger buffer, and its deadline. */
let look: { readonly begun: number; readonly bytes: number; readonly until: number } | undefined;

/**
 * A sentinel that is dropped when an incremental GC starts; its finalizer signals the end. It is created in
 * advance, so that it is in the old generation by then, where minor GCs don't free it.
 */
let witness = {};
const registry = new FinalizationRegistry(() => {
  if (look !== undefined) rest(look.begun, SHORT_REST);
});

const listeners = new Set<() => void>();

/** Calls `act` after each GC that this module triggered. Returns a function that unregisters it. */
export function onCollected(act: () => void): () => void {
  listeners.add(act);
  return () => void listeners.delete(act);
}

/**
 * Returns the cool-down in milliseconds after a GC that took `took` ms. It is never shorter than the GC, so
 * at most half of the time is spent collecting.
 */
export function restAfter(took: number, times: number, haste: number): number {
  return took * Math.max(times / haste, 1);
}

/**
 * Triggers a GC in this thread, synchronous or incremental. Does nothing during the cool-down of the last
 * one.
 *
 * @param haste Divisor of the cool-down.
 */
export function collectGarbage(haste = 1): void {
  const now = systemClock.now();
  if (now < (look?.until ?? last.ended + restAfter(last.took, last.times, haste))) return;
  const heap = getHeapStatistics();
  const until = now + PATIENCE_MS;
  if (look === undefined) {
    if (heap.used_heap_size < SMALL) return collectAtOnce();
    look = { begun: now, bytes: Math.max(heap.heap_size_limit * MUCH, heap.used_heap_size * GROWTH), until };
    registry.register(witness, undefined);
    witness = {};
  } else if (look.bytes < heap.heap_size_limit) look = { begun: now, bytes: look.bytes * 2, until };
  else return collectAtOnce();
  try {
    new ArrayBuffer(look.bytes).transfer(0);
  } catch { // the allocation failed, which made V8 run a synchronous GC
  }
}

/**
 * Runs a synchronous GC if the heap is small, and returns whether it did. An incremental GC can take two
 * seconds.
 */
export function collectIfQuick(): boolean {
  if (getHeapStatistics().used_heap_size >= SMALL_WHEN_PAUSED) return false;
  collectAtOnce();
  return true;
}

/** Runs a synchronous GC, however long it takes. */
export function collectAtOnce(): void {
  const begun = systemClock.now();
  if (collect === undefined) {
    setFlagsFromString("--expose-gc"); // applies only to contexts created afterwards
    collect = runInNewContext("gc") as () => void;
  }
  collect();
  rest(begun, REST);
}

function rest(begun: number, times: number): void {
  const ended = systemClock.now();
  last = { ended, took: ended - begun, times };
  look = undefined;
  for (const act of listeners) act();
}
