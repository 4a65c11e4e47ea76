/** A memory governor whose process is a few numbers that a test sets. */

import { type Clock, systemClock } from "../../../internal/async/clock.ts";
import { Ledger } from "../../../runtime/memory/ledger.ts";
import { type GovernedWorker, MemoryGovernor } from "../../../worker/memory/memory_governor.ts";
import type { MemorySettings } from "../../../worker/memory/worker_memory.ts";

/** The settings of a worker with a limit of 1 MB. */
export const MEMORY_SETTINGS: MemorySettings = {
  limit: 1e6,
  directory: undefined,
  temporaryDirectory: undefined,
  target: 0.5,
  spill: 0.7,
  transfer: 0.1,
  pause: 0.8,
  terminate: 0.95,
  maxSpill: Infinity,
  spillCompression: null,
  intervalMs: 100,
};

/** A process in virtual time. Its collections finish at once. */
export class FakeProcess {
  /** Resident memory in bytes. */
  used = 0;
  /** The steps that the governor has taken. */
  readonly seen: string[] = [];
  readonly ledger: Ledger = new Ledger();
  readonly #checks = new Set<() => void>();
  #now = 0;
  #onCollected = () => {};
  readonly clock: Clock = {
    ...systemClock,
    now: () => this.#now,
    every: (_milliseconds, check) => (this.#checks.add(check), () => void this.#checks.delete(check)),
  };
  readonly governor: MemoryGovernor = new MemoryGovernor({
    ledger: this.ledger,
    used: () => this.used,
    collect: () => (this.seen.push("collect"), this.#onCollected()),
    onCollected: (act) => (this.#onCollected = act, () => this.#onCollected = () => {}),
    trimmer: () => ({ trim: () => void this.seen.push("trim"), [Symbol.dispose]() {} }),
  });

  /** Adds a busy worker with Dask's thresholds and without results, unless `parts` say otherwise. */
  add(name: string, limit: number, parts: Partial<GovernedWorker> = {}): Disposable {
    return this.governor.add({
      ...{ clock: this.clock, intervalMs: 100, limit },
      thresholds: { target: 0.6, spill: 0.7, pause: 0.8, terminate: 0.95 },
      results: () => ({ nbytes: 0, mayLeave: false }),
      evict: (nbytes) => this.seen.push(`${name} spills ${nbytes}`),
      isBusy: () => true,
      askThreads: () => {},
      onPause: (isPaused) => this.seen.push(`${name} ${isPaused ? "pauses" : "resumes"}`),
      ...parts,
    });
  }

  /** Runs `count` checks, 100 ms apart. Returns and forgets the steps taken. */
  check(used: number = this.used, count = 1): string[] {
    this.used = used;
    for (let i = 0; i < count; i++) {
      this.#now += 100;
      for (const check of [...this.#checks]) check();
    }
    return this.seen.splice(0);
  }
}
