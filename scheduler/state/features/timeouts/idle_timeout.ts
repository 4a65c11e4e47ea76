/**
 * Detects that the scheduler has had no work for the idle timeout (`distributed/scheduler.py`, `check_idle`).
 */

import type { Feature, IdleTimeoutHooks } from "../../model/feature_hooks.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";

/** Emits one `idle` event when no task has been waiting or running for the timeout. */
export class IdleTimeout implements IdleTimeoutHooks, Feature {
  since: number | null = null;
  readonly #m: SchedulerMachine;
  readonly #seconds: number;

  /** @param seconds The timeout; `Infinity` for none. */
  constructor(m: SchedulerMachine, seconds: number) {
    this.#m = m;
    this.#seconds = seconds;
  }

  deadline(): number { // hot: per batch
    return this.since === null ? Infinity : this.since + this.#seconds;
  }

  tick(now: number): void { // hot: per batch
    if (this.#seconds === Infinity) return;
    this.since = this.#m.isIdle ? this.since ?? now : null;
    if (now < this.deadline()) return;
    this.#m.emit({ event: "idle", seconds: this.#seconds });
    // Disable the deadline, so that the event is emitted only once. New work resets it.
    this.since = Infinity;
  }

  setBack(seconds: number): void {
    if (this.since !== null) this.since -= seconds;
  }
}
