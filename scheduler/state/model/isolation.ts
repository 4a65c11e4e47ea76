/**
 * The tasks that must run alone on a worker, and the tasks that wait because of them. The rule is in
 * `placement/suspects.ts`.
 *
 * @module
 */

import type { TaskState } from "./task_state.ts";
import type { WorkerState } from "./worker_state.ts";

/** Isolation state of one pool. Entries may be stale; `placeHeldBack` removes those. */
export class Isolation {
  /** Workers that were given a suspect, with that task. */
  readonly workers: Map<WorkerState, TaskState> = new Map();
  /** Suspects that wait for an empty worker, in the state `queued` or `no-worker`. */
  readonly suspects: Set<TaskState> = new Set();
  /** Other tasks in the state `no-worker`, for which all possible workers are running a suspect. */
  readonly heldBack: Set<TaskState> = new Set();

  /** Whether a worker is running a suspect. A suspect that has seceded waits for other tasks, and shares. */
  isIsolated(ws: WorkerState): boolean { // hot: per task
    if (this.workers.size === 0) return false;
    const ts = this.workers.get(ws);
    return ts?.processingOn === ws && !ws.longRunning.has(ts);
  }
}
