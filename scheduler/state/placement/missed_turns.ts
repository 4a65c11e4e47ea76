/**
 * Lets a queued task go to a worker that the tasks of other clients keep full.
 *
 * Tasks that are not root-ish all go to their workers at once. These have no room until nearly all are done,
 * so the queue would miss its turns (`turns.ts`).
 *
 * @module
 */

import type { Pool } from "../model/pool.ts";
import { runsBefore, type TaskState } from "../model/task_state.ts";
import type { WorkerState } from "../model/worker_state.ts";

/** Maximum number of tasks that are looked at, of a worker or among dependents: the last ones. */
const EXAMINED_MAX = 256;

/** A task has ended. Notes its worker if that is still full, and it was the turn of another client. */
export function noteMissedTurn(ts: TaskState, ws: WorkerState): void { // hot: per task
  const { notFull, queued, owingTurns } = ws.pool;
  const first = notFull.has(ws) ? undefined : queued.peek();
  if (first !== undefined && first.submitter !== ts.submitter && runsBefore(first, ts)) owingTurns.push(ws);
}

/** Removes and returns a worker that owes a turn and may get `ts`; null if there is none. */
export function takeOwedTurn(ts: TaskState, { owingTurns, running }: Pool): WorkerState | null {
  if (ts.suspicious > 0) return null; // if it ends a full worker, all tasks there are suspects
  for (let ws = owingTurns.pop(); ws !== undefined; ws = owingTurns.pop()) {
    if (running.has(ws) && hasRoomFor(ts, ws)) return ws;
  }
  return null;
}

/** Tasks of its client, and of those that take its result, fill a worker: they may free such results. */
function hasRoomFor(ts: TaskState, { processing, longRunning, nthreads }: WorkerState): boolean {
  const clients = new Set([ts, ...ts.dependents.list.slice(-EXAMINED_MAX)].map(({ submitter }) => submitter));
  const fills = (other: TaskState) => clients.has(other.submitter) && !longRunning.has(other);
  return processing.latest(EXAMINED_MAX).filter(fills).length < nthreads;
}
