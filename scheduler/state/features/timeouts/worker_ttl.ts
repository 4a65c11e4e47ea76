/**
 * Removes workers that have sent nothing for longer than `worker-ttl` (`distributed/scheduler.py`,
 * `check_worker_ttl`).
 */

import { assert } from "../../../../internal/assert.ts";
import { heartbeatInterval, removeWorker } from "../../handlers/worker_membership.ts";
import type { Feature } from "../../model/feature_hooks.ts";
import type { Afterwards, SchedulerMachine } from "../../model/scheduler_machine.ts";
import type { WorkerState } from "../../model/records/worker_state.ts";
import { settle } from "../../transitions/transitions.ts";

/**
 * Number of checks for silent workers per `worker-ttl` period. Dask checks once per period, so it finds a
 * silent worker later.
 */
const CHECKS_PER_TTL = 10;

/** Checks periodically for silent workers. */
export class WorkerTtl implements Feature {
  readonly #m: SchedulerMachine;
  readonly #seconds: number;
  /** Time of the last check; -1 if there was none. */
  #lastCheck = -1;

  /** @param seconds The time-to-live; `Infinity` for no limit. */
  constructor(m: SchedulerMachine, seconds: number) {
    this.#m = m;
    this.#seconds = seconds;
  }

  deadline(): number { // hot: per batch
    return this.#m.workers.size === 0 ? Infinity : this.#lastCheck + this.#seconds / CHECKS_PER_TTL;
  }

  tick(now: number): void { // hot: per batch
    if (now >= this.deadline()) this.#check(now);
  }

  /**
   * Removes the workers that were silent for longer than both the time-to-live and ten heartbeat intervals.
   */
  #check(now: number): void {
    const m = this.#m;
    const since = now - this.#lastCheck;
    assert(since >= 0, "The time of the last check for silent workers is in the future");
    this.#lastCheck = now;
    // If this check is long overdue, remove no workers: there were none meanwhile, or the scheduler's own
    // process was suspended, and could not receive their messages.
    if (since >= 2 * this.#seconds / CHECKS_PER_TTL) return;
    const limit = Math.max(this.#seconds, 10 * heartbeatInterval(m.workers.size));
    const silent = [...m.workers.values()].filter((ws) => now - ws.lastSeen > limit && ws.backlog === null);
    for (const ws of silent) settle(m, this.#remove(ws, now));
  }

  /** Removes a silent worker. It is not told to close: if it wakes up, it registers again. */
  #remove(ws: WorkerState, now: number): Afterwards {
    const m = this.#m;
    assert(!ws.hasLeft, "Cannot time out a worker that was already removed");
    m.begin(`check-worker-ttl-${now}`, now);
    const { address: worker, info, lastSeen } = ws;
    m.emit({ event: "worker-silent", worker, nanny: info.nanny ?? null, seconds: now - lastSeen });
    m.extensions.logEvent(m, ["scheduler"], {
      action: "worker-ttl-timed-out",
      workers: [worker],
      ttl: this.#seconds,
    });
    return removeWorker(m, ws, { departure: "silent", close: false });
  }

  setBack(seconds: number): void {
    this.#lastCheck -= seconds;
  }
}
