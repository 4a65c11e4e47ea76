/**
 * A cache of idle processes that had to make room for a process with other permissions. Keeping them saves
 * time: starting a process takes tenths of a second, and tasks with different permissions often alternate.
 */

import type { ProcessUsage } from "../executor.ts";

/** Maximum number of spare processes per thread of the worker. */
const PER_THREAD = 3;
/** Fraction of the worker's memory limit that all spare processes may use together. */
const MEMORY_SHARE = 0.25;
/** Maximum milliseconds for which a spare process is kept. */
const KEPT_MS = 30_000;
/**
 * A spare process that uses this many CPU seconds counts as busy: a task must have left code running in it.
 */
const BUSY_SECONDS = 0.5;

/** The record of a spare process. */
interface Spare {
  readonly since: number;
  /** CPU seconds reported when the process became spare. May not yet include its start-up and last tasks. */
  readonly reportedSeconds: number;
  /**
   * CPU seconds in the process's first report after it became spare. CPU time beyond this was not used by any
   * task.
   */
  idleFromSeconds?: number;
}

/** The spare processes of an executor. Times are in milliseconds. */
export class SpareProcesses<Process extends { readonly usage: ProcessUsage }> {
  /** The spare processes, oldest first. */
  readonly #spares = new Map<Process, Spare>();
  readonly #countMax: number;
  readonly #bytesMax: number;

  /** @param memoryLimit Bytes; 0 for none. */
  constructor(nthreads: number, memoryLimit: number) {
    this.#countMax = PER_THREAD * nthreads;
    this.#bytesMax = MEMORY_SHARE * memoryLimit || Infinity;
  }

  /** Adds a spare process. */
  add(process: Process, now: number): void {
    this.#spares.set(process, { since: now, reportedSeconds: process.usage.cpuSeconds });
  }

  /** Removes a process. Returns whether it was a spare. */
  delete(process: Process): boolean {
    return this.#spares.delete(process);
  }

  /**
   * Removes and returns the spare processes that are too old or busy, or that exceed the limits on number and
   * memory. Within those limits, the newest processes are kept.
   */
  takeSurplus(now: number): Process[] {
    const surplus: Process[] = [];
    let [count, bytes] = [0, 0];
    for (const [process, spare] of [...this.#spares].reverse()) {
      const { memory, cpuSeconds } = process.usage;
      if (cpuSeconds > spare.reportedSeconds) spare.idleFromSeconds ??= cpuSeconds;
      const isBusy = cpuSeconds >= (spare.idleFromSeconds ?? Infinity) + BUSY_SECONDS;
      const isFit = now - spare.since < KEPT_MS && !isBusy;
      if (isFit && count < this.#countMax && bytes + memory <= this.#bytesMax) {
        count++;
        bytes += memory;
      } else {
        this.#spares.delete(process);
        surplus.push(process);
      }
    }
    return surplus;
  }

  /** Iterates over the spare processes, oldest first. */
  [Symbol.iterator](): Iterator<Process> {
    return this.#spares.keys();
  }
}
