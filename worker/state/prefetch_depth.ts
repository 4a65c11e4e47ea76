/**
 * Computes the prefetch depth: how many tasks the worker keeps in its executor at a time.
 *
 * A thread that holds one task at a time is idle while the main thread sends it the next task. For tasks that
 * take microseconds, this idle time exceeds the run time. So each thread's queue is prefilled with about
 * {@linkcode AHEAD_SECONDS} of work, or with one extra task. Tasks that have not started can be withdrawn, so
 * a cancellation or a higher-priority task is delayed by at most that much.
 */

import { assert } from "../../internal/assert.ts";

/** Target amount of work in a thread's queue, in seconds. */
export const AHEAD_SECONDS = 0.02;
/**
 * Mean task duration, in seconds, below which at least one extra task is queued per thread. For longer tasks,
 * a millisecond of idling does not matter.
 */
export const NEXT_SECONDS = 0.05;
/** Maximum number of tasks in a thread's queue. */
const AHEAD_MAX = 256;
/** Weight of the newest duration in the moving average. */
const WEIGHT = 0.05;

/** Derives how many tasks the executor may hold (`slots`) from a moving average of task durations. */
export class PrefetchDepth {
  #nthreads: number;
  /** Maximum number of concurrent async tasks per thread. */
  readonly #perThread: number;
  /** Mean task duration in seconds. Initially unknown, so nothing is prefetched. */
  #mean = Infinity;
  /** Maximum number of tasks in the executor, running or queued, over all threads. Read-only for callers. */
  slots: number;

  /** Starts with `nthreads` threads, each running up to `perThread` async tasks concurrently. */
  constructor(nthreads: number, perThread = 1) {
    assert(nthreads >= 1, () => `A worker needs at least one thread, got ${nthreads}`);
    assert(perThread >= 1, () => `A thread needs to run at least one task, got ${perThread}`);
    this.#nthreads = nthreads;
    this.#perThread = perThread;
    this.slots = nthreads * perThread;
  }

  /** Number of tasks that can run concurrently, over all threads. */
  get atOnce(): number {
    return this.#nthreads * this.#perThread;
  }

  /** Estimates the seconds needed to run `count` tasks; 0 until a duration has been measured. */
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
   * Records a task's duration. One long task cuts prefetching immediately; short ones restore it gradually.
   */
  add(seconds: number): void { // hot: per task
    assert(!Number.isNaN(seconds), "A task's duration is NaN");
    if (!Number.isFinite(this.#mean) || seconds >= AHEAD_SECONDS) this.#mean = Math.max(seconds, 1e-6);
    else this.#mean += WEIGHT * (Math.max(seconds, 1e-6) - this.#mean);
    const ahead = Math.max(Math.floor(AHEAD_SECONDS / this.#mean), this.#mean < NEXT_SECONDS ? 2 : 0);
    this.slots = this.#nthreads * Math.max(this.#perThread, Math.min(AHEAD_MAX, ahead));
    assert(this.slots >= this.#nthreads, "There are fewer slots than threads");
  }
}
