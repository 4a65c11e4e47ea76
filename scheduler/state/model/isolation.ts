/**
 * The tasks that must run alone on a worker, and the tasks that wait because of them. The rule is in
 * `placement/suspects.ts`.
 */

import type { TaskState } from "./task_state.ts";
import type { WorkerState } from "./worker_state.ts";

/** Isolation state of one pool. Entries may be stale; `placeSuspects` removes those. */
export class Isolation {
  /** Workers that were given a suspect, with that task. */
  readonly workers: Map<WorkerState, TaskState> = new Map();
  /**
   * Suspects that wait for an empty worker, in the state `queued` or `no-worker`. Each has the time at which
   * it becomes overdue, in seconds since the epoch; the earliest comes first.
   */
  readonly suspects: Map<TaskState, number> = new Map();
  /** Lower bound for the time at which the next suspect becomes overdue. */
  deadline = Infinity;
  /** Other tasks in the state `no-worker`, for which all possible workers are running a suspect. */
  readonly displaced: Set<TaskState> = new Set();

  /** Whether a suspect has waited so long that it may join the tasks of a busy worker. */
  isOverdue(ts: TaskState, now: number): boolean {
    return now >= (this.suspects.get(ts) ?? Infinity);
  }

  /** Shifts stored times after the wall clock jumped back by `seconds` (forward, if negative). */
  setBack(seconds: number): void {
    this.deadline -= seconds;
    for (const [ts, time] of this.suspects) this.suspects.set(ts, time - seconds);
  }

  /** Whether a worker is running a suspect. A suspect that has seceded waits for other tasks, and shares. */
  isIsolated(ws: WorkerState): boolean { // hot: per task
    if (this.workers.size === 0) return false;
    const ts = this.workers.get(ws);
    return ts?.processingOn === ws && !ws.longRunning.has(ts);
  }
}
