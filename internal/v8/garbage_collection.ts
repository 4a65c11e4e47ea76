/**
 * Triggers garbage collection (GC), for the few modules that `tools/arch.ts` allows to.
 *
 * V8 collects only when it allocates, and a paused worker allocates almost nothing: the values that it has
 * dropped would never be freed, and it would stay paused.
 *
 * A synchronous GC blocks a thread that holds 100,000 results for 250 ms. V8 can also collect incrementally,
 * but starts doing so only after much allocation. So this module allocates a large buffer and releases it at
 * once. Nothing writes to the buffer, so it takes no physical memory.
 */

import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { systemClock } from "../async/clock.ts";

/**
 * Cool-down after a synchronous GC, as a multiple of its duration (`ThrottledGC` in
 * distributed/utils_perf.py).
 */
const SYNC_COOL_DOWN = 20;
/** Cool-down after an incremental GC, as a multiple of its duration. */
const INCREMENTAL_COOL_DOWN = 4;
/** Heaps below this size in bytes are collected synchronously. Deno then collects twice, in about 50 ms. */
const SMALL_HEAP_BYTES = 16 * 2 ** 20;
/** Heap size in bytes below which an infinitely urgent GC is synchronous. */
const SMALL_HEAP_BYTES_URGENT = 3 * SMALL_HEAP_BYTES;
/**
 * Size of the trigger buffer, as a fraction of the heap limit. That usually starts a GC; if not, the size is
 * doubled.
 */
const TRIGGER_FRACTION = 1 / 8;
/**
 * The trigger buffer is at least 4 times the size of the used heap, because V8 lets a heap grow by that
 * factor between two GCs.
 */
const GROWTH = 4;
/** Milliseconds within which an incremental GC is expected to finish. */
const INCREMENTAL_TIMEOUT_MS = 2000;

let collect: (() => void) | undefined;
/** The last GC: its end time, its duration in milliseconds, and its cool-down factor. */
let last = { ended: -Infinity, took: 0, times: 0 };
/** The incremental GC in progress: its start time, the size of its trigger buffer, and its deadline. */
let incremental: { readonly startedAt: number; readonly bytes: number; readonly until: number } | undefined;

/**
 * A sentinel that is dropped when an incremental GC starts; its finalizer signals the end. It is created in
 * advance, so that it is in the old generation by then, where minor GCs don't free it.
 */
let sentinel = {};
const registry = new FinalizationRegistry(() => {
  if (incremental !== undefined) startCoolDown(incremental.startedAt, INCREMENTAL_COOL_DOWN);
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
export function coolDownAfter(took: number, times: number, urgency: number): number {
  return took * Math.max(times / urgency, 1);
}

/**
 * Triggers a GC in this thread, synchronous or incremental. Does nothing during the cool-down of the last
 * one.
 *
 * @param urgency Divisor of the cool-down. With `Infinity`, a heap of moderate size is collected at once,
 * because an incremental GC can take two seconds.
 */
export function collectGarbage(urgency = 1): void {
  const isQuick = urgency === Infinity && getHeapStatistics().used_heap_size < SMALL_HEAP_BYTES_URGENT;
  if (isQuick) return collectGarbageSync();
  const now = systemClock.now();
  if (now < (incremental?.until ?? last.ended + coolDownAfter(last.took, last.times, urgency))) return;
  const heap = getHeapStatistics();
  const until = now + INCREMENTAL_TIMEOUT_MS;
  if (incremental === undefined) {
    if (heap.used_heap_size < SMALL_HEAP_BYTES) return collectGarbageSync();
    incremental = {
      startedAt: now,
      bytes: Math.max(heap.heap_size_limit * TRIGGER_FRACTION, heap.used_heap_size * GROWTH),
      until,
    };
    registry.register(sentinel, undefined);
    sentinel = {};
  } else if (incremental.bytes < heap.heap_size_limit) {
    incremental = { startedAt: now, bytes: incremental.bytes * 2, until };
  } else return collectGarbageSync();
  try {
    new ArrayBuffer(incremental.bytes).transfer(0);
  } catch { // the allocation failed, which made V8 run a synchronous GC
  }
}

/** Runs a synchronous GC, however long it takes. */
export function collectGarbageSync(): void {
  const startedAt = systemClock.now();
  if (collect === undefined) {
    setFlagsFromString("--expose-gc"); // applies only to contexts created afterwards
    // If a later Deno does not expose `gc`, memory is still freed, but only by V8's own collections.
    collect = runInNewContext("globalThis.gc ?? (() => {})") as () => void;
  }
  collect();
  startCoolDown(startedAt, SYNC_COOL_DOWN);
}

function startCoolDown(startedAt: number, times: number): void {
  const ended = systemClock.now();
  last = { ended, took: ended - startedAt, times };
  incremental = undefined;
  for (const act of listeners) act();
}
