/**
 * Idle runners that had to make room for one of another program, or with other permissions. They are kept,
 * because such tasks often alternate, and a new runner takes tenths of a second to start and to load modules.
 */

import type { Runner as FullRunner } from "./records.ts";

/** Maximum number of spare runners per thread of the worker. */
const PER_THREAD = 16;
/** Fraction of the worker's memory limit that all spare runners may use together. */
const MEMORY_SHARE = 0.25;
/** The bytes that a runner counts for if it has reported none, as a thread never does. */
const USUAL_BYTES = 32 * 2 ** 20;
/** Milliseconds for which a spent runner is kept, so that the clients of its tasks can finish closing. */
const SPENT_MS = 1000;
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
export class SpareRunners<Runner extends Pick<FullRunner, "usage" | "isSpent" | "hasPendingWork">> {
  /** The spare runners, oldest first. */
  readonly #spares = new Map<Runner, Spare>();
  readonly #countMax: number;
  readonly #bytesMax: number;

  /** `memoryLimit` is in bytes, 0 for none. */
  constructor(nthreads: number, memoryLimit: number) {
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
   * Removes and returns the spare runners that are spent or busy, or that exceed the limits on number and
   * memory. Within those limits, the newest runners are kept. So is any with work of a connected program.
   */
  takeSurplus(now: number): Runner[] {
    const surplus: Runner[] = [];
    let [count, bytes] = [0, 0];
    for (const [runner, spare] of [...this.#spares].reverse()) {
      if (runner.hasPendingWork && !runner.isSpent) continue;
      const { cpuSeconds } = runner.usage;
      const memory = runner.usage.memory || USUAL_BYTES;
      if (cpuSeconds > spare.reportedSeconds) spare.idleFromSeconds ??= cpuSeconds;
      const isBusy = cpuSeconds >= (spare.idleFromSeconds ?? Infinity) + BUSY_SECONDS;
      const isFit = !isBusy && !(runner.isSpent && now - spare.since >= SPENT_MS);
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
