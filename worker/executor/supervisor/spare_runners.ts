/**
 * Idle runners that were replaced. Most are processes that had to make room for one with other permissions:
 * starting a process takes tenths of a second, and tasks with different permissions often alternate.
 */

import type { ProcessUsage } from "../executor.ts";

/** Maximum number of spare runners per thread of the worker. */
const PER_THREAD = 3;
/** Fraction of the worker's memory limit that all spare runners may use together. */
const MEMORY_SHARE = 0.25;
/**
 * A spare runner that uses this many CPU seconds counts as busy: a task must have left code running in it.
 */
const BUSY_SECONDS = 0.5;

/** The record of a spare runner. */
interface Spare {
  readonly since: number;
  /** CPU seconds reported when the runner became spare. May not yet include its start-up and last tasks. */
  readonly reportedSeconds: number;
  /**
   * CPU seconds in the runner's first report after it became spare. CPU time beyond this was not used by any
   * task.
   */
  idleFromSeconds?: number;
}

/** The spare runners of an executor. Times are in milliseconds. */
export class SpareRunners<Runner extends { readonly usage: ProcessUsage }> {
  /** The spare runners, oldest first. */
  readonly #spares = new Map<Runner, Spare>();
  readonly #countMax: number;
  readonly #bytesMax: number;
  readonly #keptMs: number;

  /** `memoryLimit` is in bytes, 0 for none. A spare is kept for at most `keptMs`. */
  constructor(nthreads: number, memoryLimit: number, keptMs: number) {
    this.#keptMs = keptMs;
    this.#countMax = PER_THREAD * nthreads;
    this.#bytesMax = MEMORY_SHARE * memoryLimit || Infinity;
  }

  /** Adds a spare runner. */
  add(runner: Runner, now: number): void {
    this.#spares.set(runner, { since: now, reportedSeconds: runner.usage.cpuSeconds });
  }

  /** Removes a runner. Returns whether it was a spare. */
  delete(runner: Runner): boolean {
    return this.#spares.delete(runner);
  }

  /**
   * Removes and returns the spare runners that are too old or busy, or that exceed the limits on number and
   * memory. Within those limits, the newest runners are kept.
   */
  takeSurplus(now: number): Runner[] {
    const surplus: Runner[] = [];
    let [count, bytes] = [0, 0];
    for (const [runner, spare] of [...this.#spares].reverse()) {
      const { memory, cpuSeconds } = runner.usage;
      if (cpuSeconds > spare.reportedSeconds) spare.idleFromSeconds ??= cpuSeconds;
      const isBusy = cpuSeconds >= (spare.idleFromSeconds ?? Infinity) + BUSY_SECONDS;
      const isFit = now - spare.since < this.#keptMs && !isBusy;
      if (isFit && count < this.#countMax && bytes + memory <= this.#bytesMax) {
        count++;
        bytes += memory;
      } else {
        this.#spares.delete(runner);
        surplus.push(runner);
      }
    }
    return surplus;
  }

  /** Iterates over the spare runners, oldest first. */
  [Symbol.iterator](): Iterator<Runner> {
    return this.#spares.keys();
  }
}
