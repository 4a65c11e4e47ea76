/**
 * Idle processes that gave their place to one with other permissions. A start takes tenths of a second, and
 * tasks with different permissions often take turns.
 *
 * @module
 */

import type { ProcessUsage } from "../executor.ts";

/** Maximum number for each thread of the worker. */
const PER_THREAD = 3;
/** Share of the worker's memory limit that they may use together. */
const MEMORY_SHARE = 0.25;
/** Milliseconds for which one is kept. */
const KEPT_MS = 30_000;
/** Processor time after which one is not idle: a task has left something running. */
const BUSY_SECONDS = 0.5;

/** The spare processes of an executor. Times are in milliseconds. */
export class SpareProcesses<Process extends { readonly usage: ProcessUsage }> {
  /** Since when each is kept, with its processor time then. The oldest is first. */
  readonly #since = new Map<Process, { readonly time: number; readonly cpuSeconds: number }>();
  readonly #countMax: number;
  readonly #bytesMax: number;

  /** @param memoryLimit Bytes; 0 for none. */
  constructor(nthreads: number, memoryLimit: number) {
    this.#countMax = PER_THREAD * nthreads;
    this.#bytesMax = MEMORY_SHARE * memoryLimit || Infinity;
  }

  /** Keeps one. */
  add(process: Process, now: number): void {
    this.#since.set(process, { time: now, cpuSeconds: process.usage.cpuSeconds });
  }

  /** Removes one. Returns whether it was here. */
  delete(process: Process): boolean {
    return this.#since.delete(process);
  }

  /** Removes and returns those that are too old or not idle, or for which newer ones leave no room. */
  takeSurplus(now: number): Process[] {
    const surplus: Process[] = [];
    let [count, bytes] = [0, 0];
    for (const [process, since] of [...this.#since].reverse()) {
      const { memory, cpuSeconds } = process.usage;
      const isFit = now - since.time < KEPT_MS && cpuSeconds - since.cpuSeconds < BUSY_SECONDS;
      if (isFit && count < this.#countMax && bytes + memory <= this.#bytesMax) {
        count++;
        bytes += memory;
      } else {
        this.#since.delete(process);
        surplus.push(process);
      }
    }
    return surplus;
  }

  /** Those that are kept. */
  [Symbol.iterator](): Iterator<Process> {
    return this.#since.keys();
  }
}
