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

/** What is noted of a spare process. */
interface Stay {
  readonly since: number;
  /** Processor time that it had reported until then. That may lack its start and its last tasks. */
  readonly reportedSeconds: number;
  /** Processor time by its first report after that. What it uses from then on is for no task. */
  idleFromSeconds?: number;
}

/** The spare processes of an executor. Times are in milliseconds. */
export class SpareProcesses<Process extends { readonly usage: ProcessUsage }> {
  /** The oldest is first. */
  readonly #stays = new Map<Process, Stay>();
  readonly #countMax: number;
  readonly #bytesMax: number;

  /** @param memoryLimit Bytes; 0 for none. */
  constructor(nthreads: number, memoryLimit: number) {
    this.#countMax = PER_THREAD * nthreads;
    this.#bytesMax = MEMORY_SHARE * memoryLimit || Infinity;
  }

  /** Keeps one. */
  add(process: Process, now: number): void {
    this.#stays.set(process, { since: now, reportedSeconds: process.usage.cpuSeconds });
  }

  /** Removes one. Returns whether it was here. */
  delete(process: Process): boolean {
    return this.#stays.delete(process);
  }

  /** Removes and returns those that are too old or not idle, or for which newer ones leave no room. */
  takeSurplus(now: number): Process[] {
    const surplus: Process[] = [];
    let [count, bytes] = [0, 0];
    for (const [process, stay] of [...this.#stays].reverse()) {
      const { memory, cpuSeconds } = process.usage;
      if (cpuSeconds > stay.reportedSeconds) stay.idleFromSeconds ??= cpuSeconds;
      const isBusy = cpuSeconds >= (stay.idleFromSeconds ?? Infinity) + BUSY_SECONDS;
      const isFit = now - stay.since < KEPT_MS && !isBusy;
      if (isFit && count < this.#countMax && bytes + memory <= this.#bytesMax) {
        count++;
        bytes += memory;
      } else {
        this.#stays.delete(process);
        surplus.push(process);
      }
    }
    return surplus;
  }

  /** Those that are kept. */
  [Symbol.iterator](): Iterator<Process> {
    return this.#stays.keys();
  }
}
