/**
 * Prevents starvation of queued tasks, by letting one go to a worker that other clients' tasks keep full.
 *
 * Tasks that are not root-ish are all sent to workers immediately. Those workers have no room until nearly
 * all of these tasks are done, so queued tasks would not get their fair share (`fair_share.ts`).
 */

import { mayRun } from "./constraints.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import type { WorkerPool } from "../model/records/worker_pool.ts";
import { runsBefore, type TaskState } from "../model/records/task_state.ts";
import type { WorkerState } from "../model/records/worker_state.ts";

/** Maximum number of a worker's most recent tasks, or of a task's dependents, that are examined. */
const EXAMINED_MAX = 256;

/**
 * Called when a task ends. If its worker is still full, and another client's queued task should have run
 * first, records that the worker must take one queued task anyway.
 */
export function noteMissedTurn(ts: TaskState, ws: WorkerState): void { // hot: per task
  const { notFull, queued, owingTurns } = ws.pool;
  const first = notFull.has(ws) ? undefined : queued.peek();
  if (first !== undefined && first.submitter !== ts.submitter && runsBefore(first, ts)) owingTurns.push(ws);
}

/**
 * Removes and returns a worker from `owingTurns` (full workers that must take a queued task anyway) that may
 * get `ts`; null if there is none.
 */
export function takeOwedTurn(
  m: SchedulerMachine,
  ts: TaskState,
  { owingTurns }: WorkerPool,
): WorkerState | null {
  for (let ws = owingTurns.pop(); ws !== undefined; ws = owingTurns.pop()) {
    if (mayRun(m, ts, ws) && hasRoomFor(ts, ws)) return ws;
  }
  return null;
}

/**
 * Whether a worker has room for `ts`. Only the tasks of the clients that submitted `ts` or its dependents
 * count as load. Those tasks may consume results like that of `ts` and so free memory, and should run first.
 */
function hasRoomFor(ts: TaskState, { processing, longRunning, nthreads }: WorkerState): boolean {
  const clients = new Set([ts, ...ts.dependents.list.slice(-EXAMINED_MAX)].map(({ submitter }) => submitter));
  const fills = (other: TaskState) => clients.has(other.submitter) && !longRunning.has(other);
  return processing.latest(EXAMINED_MAX).filter(fills).length < nthreads;
}
