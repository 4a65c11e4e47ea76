/**
 * Sends a single task that arrives right after another one finished to the same worker.
 *
 * That worker is warm: its CPU caches are filled, its thread is still waiting for tasks, and V8 has compiled
 * its code.
 *
 * @module
 */

import type { SchedulerMachine } from "../model/state_machine_data.ts";
import type { Pool } from "../model/worker_pool.ts";
import type { TaskState } from "../model/task_state.ts";
import type { WorkerState } from "../model/worker_state.ts";

/** Seconds after its last result for which a worker counts as warm. */
const WARM_SECONDS = 0.1;
/**
 * Once a group's results in memory add up to this number of bytes, its tasks are distributed round-robin
 * instead of going to the warm worker.
 */
const KEPT_BYTES = 2 ** 20;

/**
 * Marks the worker that just reported a result as warm, so that it is preferred for the next single task.
 * Python workers are always used round-robin.
 */
export function noteWarm(ws: WorkerState, { key }: TaskState): void { // hot: per task
  const { pool } = ws;
  if (pool.runtime === "python") return;
  pool.warm = ws;
  pool.warmKey = key;
}

/**
 * Returns the warm worker (the one that has just finished a task) if it should get the unconstrained task
 * `ts`; else null.
 */
// hot: per task
export function warmWorker(m: SchedulerMachine, ts: TaskState, pool: Pool): WorkerState | null {
  const ws = pool.warm;
  if (ws === null || m.now - ws.progressAt > WARM_SECONDS) return null;
  const isAlone = ts.dependencies.size === 0 && m.recommendations.depth === 0 && pool.queued.size === 0;
  if (!isAlone || ws.processing.size > 0 || !pool.idle.has(ws) || ws.nthreads === 0) return null;
  // Use normal placement if the group's results take much memory, so that they don't pile up on one worker.
  if (ts.group.heldBytes >= KEPT_BYTES) return null;
  return m.tasks.get(pool.warmKey)?.whoHas.has(ws) === true ? null : ws;
}
