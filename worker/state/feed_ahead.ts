/**
 * Number of tasks that a worker hands to its executor at a time.
 *
 * A thread that has one task at a time waits for the main thread between two of them; for tasks of
 * microseconds that is most of the time. So threads are fed ahead with about {@linkcode AHEAD_SECONDS} of
 * work, or with one more task. What has not begun can be taken back, so a task that is cancelled or outranked
 * loses that much at most.
 *
 * @module
 */

import { assert } from "../../internal/assert.ts";

/** Seconds of work in a thread's queue. */
export const AHEAD_SECONDS = 0.02;
/**
 * Mean duration of tasks, in seconds, below which the next task waits in the thread. For longer tasks it
 * does not matter that the thread waits a millisecond.
 */
export const NEXT_SECONDS = 0.05;
/** Maximum number of tasks in a thread's queue. */
const AHEAD_MAX = 256;
/** Weight of the newest duration in the mean. */
const WEIGHT = 0.05;

/** Mean duration of tasks, and what follows from it. */
export class FeedAhead {
  #nthreads: number;
  /** Tasks that a thread can run at a time. */
  readonly #perThread: number;
  /** Seconds; nothing known at first, so one task per thread. */
  #mean = Infinity;
  /** Number of tasks to hand out at a time, over all threads. Written here only. */
  slots: number;

  /** Begins with `nthreads` threads, in each of which `perThread` asynchronous tasks can overlap. */
  constructor(nthreads: number, perThread = 1) {
    assert(nthreads >= 1, () => `A worker needs at least one thread, got ${nthreads}`);
    assert(perThread >= 1, () => `A thread needs to run at least one task, got ${perThread}`);
    this.#nthreads = nthreads;
    this.#perThread = perThread;
    this.slots = nthreads * perThread;
  }

  /** Number of tasks that run at the same time, over all threads. */
  get atOnce(): number {
    return this.#nthreads * this.#perThread;
  }

  /** Seconds that the threads would need for `count` tasks; 0 while nothing is known of them. */
  secondsFor(count: number): number { // hot: per batch
    return this.#mean === Infinity ? 0 : count * this.#mean / this.atOnce;
  }

  /** Sets the number of threads. */
  setThreads(nthreads: number): void {
    assert(nthreads >= 1, () => `A worker needs at least one thread, got ${nthreads}`);
    this.slots = this.slots / this.#nthreads * nthreads;
    this.#nthreads = nthreads;
  }

  /**
   * A task took `seconds`. One that is long at once ends the feeding ahead; short ones bring it back slowly.
   */
  add(seconds: number): void { // hot: per task
    assert(!Number.isNaN(seconds), "A task took no time that is a number");
    if (!Number.isFinite(this.#mean) || seconds >= AHEAD_SECONDS) this.#mean = Math.max(seconds, 1e-6);
    else this.#mean += WEIGHT * (Math.max(seconds, 1e-6) - this.#mean);
    const ahead = Math.max(Math.floor(AHEAD_SECONDS / this.#mean), this.#mean < NEXT_SECONDS ? 2 : 0);
    this.slots = this.#nthreads * Math.max(this.#perThread, Math.min(AHEAD_MAX, ahead));
    assert(this.slots >= this.#nthreads, "Threads are left without tasks");
  }
}
