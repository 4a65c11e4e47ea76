/**
 * Has JavaScript look for garbage. It does so only when it allocates, and a paused worker allocates next to
 * nothing: what it has dropped would stay, and the worker would pause for ever.
 *
 * A look at once stops a thread that has 100,000 results for a quarter of a second. JavaScript can also look
 * a little at a time, between other work, but begins that by itself, when it has allocated much since the
 * last look. So a large array is made, and given back at once. Nothing writes to it, so it takes no memory.
 *
 * @module
 */

import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { systemClock } from "../async/clock.ts";

/** As long as one look took, times this, until the next one (`ThrottledGC` in distributed/utils_perf.py). */
const REST = 20;
/** The same for a look that lets others work meanwhile. */
const SHORT_REST = 4;
/** Bytes of a heap that is looked through at once: Deno then collects twice, in some 50 ms. */
const SMALL = 16 * 2 ** 20;
/** The same if all work waits for the memory. */
const SMALL_WHEN_PAUSED = 3 * SMALL;
/**
 * Size of the array, as a part of the limit of the heap. JavaScript usually begins a look at that; if it does
 * not, the size is doubled.
 */
const MUCH = 1 / 8;
/** The array is at least this many times the used heap: V8 lets a heap grow that much between two looks. */
const GROWTH = 4;
/** Milliseconds in which a look ends if it has begun. */
const PATIENCE_MS = 2000;

let collect: (() => void) | undefined;
/** When the last look ended, the milliseconds that it took, and how many times as long it rests. */
let last = { ended: -Infinity, took: 0, times: 0 };
/** When the look began that goes on, the bytes allocated for it last, and until when others wait for it. */
let look: { readonly begun: number; readonly bytes: number; readonly until: number } | undefined;

/**
 * Dropped when a look begins, so that its end shows. Until then it gets old: JavaScript looks at young
 * objects more often.
 */
let witness = {};
const registry = new FinalizationRegistry(() => {
  if (look !== undefined) rest(look.begun, SHORT_REST);
});

const listeners = new Set<() => void>();

/** Calls `act` after each look that began here. Returns a function that ends this. */
export function onCollected(act: () => void): () => void {
  listeners.add(act);
  return () => void listeners.delete(act);
}

/**
 * Returns the milliseconds between two looks, if the first took `took`. At most half of the time goes into
 * looks.
 */
export function restAfter(took: number, times: number, haste: number): number {
  return took * Math.max(times / haste, 1);
}

/**
 * Frees what nothing in this thread refers to, now or soon. It rests if that took long just before.
 *
 * @param haste What the rest is divided by.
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
  } catch { // there is not so much memory, and JavaScript has looked for it at once
  }
}

/**
 * Frees garbage before it returns, unless that would take long. Returns whether it did. A look that lets
 * others work can take two seconds.
 */
export function collectIfQuick(): boolean {
  if (getHeapStatistics().used_heap_size >= SMALL_WHEN_PAUSED) return false;
  collectAtOnce();
  return true;
}

/** Frees garbage before it returns, however long that takes. */
export function collectAtOnce(): void {
  const begun = systemClock.now();
  if (collect === undefined) {
    setFlagsFromString("--expose-gc"); // for contexts that are made from now on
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
