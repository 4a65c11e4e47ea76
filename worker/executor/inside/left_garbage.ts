/**
 * Garbage that tasks leave in the heap of their thread. V8 knows nothing of the worker's memory limit, and
 * lets a heap grow to four times what was alive in it. So tasks that fit one by one would exceed the limit.
 * And it frees the large buffers of one task only when the next has made its own.
 *
 * @module
 */

import { getHeapStatistics } from "node:v8";
import { collectAtOnce } from "../../../internal/garbage.ts";

/** Milliseconds below which a task is taken to need little memory. */
const SHORT_MS = 10;
/** V8 frees buffers by itself from some 64 MiB on. To do that sooner slows tasks with arrays of a few MB. */
const BUFFER_BYTES_MIN = 96 * 2 ** 20;

/** Watches the heap of one thread. */
export class LeftGarbage {
  readonly #most: number;
  /** Fewest bytes that the heap had since the last collection. */
  #least = 0;
  /** The same for buffers, which are outside of it. */
  #leastBuffers = 0;

  /** @param most Bytes of garbage that a task may find; 0 for any. */
  constructor(most: number) {
    this.#most = most;
  }

  /** Collects it, if there is much, before a task whose function has taken up to `longestMs`. */
  before(longestMs: number): void { // hot: per task
    if (longestMs < SHORT_MS || this.#most === 0) return;
    const { used_heap_size: used, external_memory: buffers } = getHeapStatistics();
    this.#least = Math.min(this.#least, used);
    this.#leastBuffers = Math.min(this.#leastBuffers, buffers);
    // A collection takes the longer the more is alive, as in an actor.
    const most = Math.max(this.#most, this.#least / 2);
    const hasMuch = used - this.#least > most ||
      buffers - this.#leastBuffers > Math.max(most, BUFFER_BYTES_MIN);
    if (!hasMuch) return;
    collectAtOnce();
    const alive = getHeapStatistics();
    this.#least = alive.used_heap_size;
    this.#leastBuffers = alive.external_memory;
  }
}
