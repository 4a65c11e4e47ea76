/**
 * Short tasks of one function go to a worker together.
 *
 * A batch to a worker, and its answer, cost the scheduler as much as several tasks do. Dealt out one by one
 * among many workers, each task would have a batch of its own
 * (`docs/decisions/0098-short-siblings-go-together.md`).
 *
 * @module
 */

import type { SchedulerMachine } from "../model/machine.ts";
import type { Pool } from "../model/pool.ts";
import { goesAlone, State, type TaskState } from "../model/task_state.ts";
import type { WorkerState } from "../model/worker_state.ts";

/** Seconds that the scheduler needs for a batch to a worker, and for its answer. */
const BATCH_SECONDS = 100e-6;
/** Seconds that a worker needs for a task, besides running it. */
const HANDLING_SECONDS = 20e-6;
/** Number of workers that share the tasks at least, if there are so many of both. */
const WORKERS_MIN = 20;

/** Returns the worker whose batch has room for `ts` beside its siblings; null if one has to be chosen. */
export function joinSiblings(m: SchedulerMachine, ts: TaskState): WorkerState | null { // hot: per task
  const { group } = ts;
  const ws = group.lastWorker;
  if (ws === null || group.lastWorkerTasksLeft <= 0 || m.workerSaturation === Infinity) return null;
  if (ws.outbox.length === 0) return null; // the batch has left
  if (!ws.pool.notFull.has(ws) || goesAlone(ts)) return null;
  group.lastWorkerTasksLeft--;
  ws.pool.joined++;
  return ws;
}

/** A worker was chosen for `ts`: notes how many siblings may join it there. */
export function leadSiblings(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void {
  if (!mayGoTogether(m, ws.pool)) return;
  const left = Math.floor(bestNumber(m, ts, ws)) - 1;
  ts.group.lastWorker = left > 0 ? ws : null;
  ts.group.lastWorkerTasksLeft = Math.max(left, 0);
}

/** Whether tasks may join each other on a worker of this pool, though others have less to do. */
export function mayGoTogether(m: SchedulerMachine, { runtime }: Pool): boolean { // hot: per task
  // Tasks can take longer than their siblings did. Only stealing would bring them to idle workers then.
  if (m.stealingInterval === Infinity || m.workerSaturation === Infinity) return false;
  if (runtime === "python") return false; // a name says less about the duration than a function does
  return m.workerQueueTime > 0;
}

/**
 * With r of n tasks in each batch, the scheduler takes n / r × `BATCH_SECONDS`, and the last worker r ×
 * seconds after that. Returns the r for which the sum is least, unless few workers would have all the tasks.
 */
function bestNumber(m: SchedulerMachine, ts: TaskState, { pool }: WorkerState): number {
  const { group } = ts;
  const { counts, prefix: { durationAverage, runs } } = group;
  const { mean } = runs; // the running average soon forgets that some tasks of a function are long
  if (durationAverage < 0 || Number.isNaN(mean) || goesAlone(ts)) return 1;
  const seconds = Math.max(durationAverage, mean) + HANDLING_SECONDS + secondsAfter(ts);
  const begun = (counts[State.QUEUED] ?? 0) + (counts[State.PROCESSING] ?? 0);
  const tasks = Math.min(begun + m.recommendations.depth + 1, group.taskCount);
  const share = tasks / Math.min(pool.running.size, WORKERS_MIN);
  return Math.min(Math.sqrt(tasks * BATCH_SECONDS / seconds), share);
}

/** Returns a task's share of the seconds of those that need its result: they will run where it is. */
function secondsAfter({ dependents }: TaskState): number {
  let seconds = 0;
  for (const { dependencies, group } of dependents.list) {
    if (dependencies.size === 1) return Infinity; // a chain of any length may follow
    seconds += group.prefix.duration / dependencies.size;
  }
  return seconds;
}
