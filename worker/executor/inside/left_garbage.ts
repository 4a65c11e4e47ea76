/**
 * Garbage that tasks leave in the heap of their thread. V8 knows nothing of the worker's memory limit, and
 * lets a heap grow to four times what was alive in it. So tasks that fit one by one would exceed the limit.
 *
 * @module
 */

import { getHeapStatistics } from "node:v8";
import { collectAtOnce } from "../../../internal/garbage.ts";

/** Milliseconds below which a task is taken to need little memory. */
const SHORT_MS = 10;

/** Watches the heap of one thread. */
export class LeftGarbage {
  readonly #most: number;
  /** Fewest bytes that the heap had since the last collection. */
  #least = 0;

  /** @param most Bytes of garbage that a task may find; 0 for any. */
  constructor(most: number) {
    this.#most = most;
  }

  /** Collects it, if there is much, before a task whose function has taken up to `longestMs`. */
  before(longestMs: number): void { // hot: per task
    if (longestMs < SHORT_MS || this.#most === 0) return;
    const used = getHeapStatistics().used_heap_size;
    this.#least = Math.min(this.#least, used);
    // A collection takes the longer the more is alive, as in an actor.
    if (used - this.#least <= Math.max(this.#most, this.#least / 2)) return;
    collectAtOnce();
    this.#least = getHeapStatistics().used_heap_size;
  }
}
