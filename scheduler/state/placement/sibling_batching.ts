/**
 * Batches short tasks of one function onto the same worker.
 *
 * A batch to a worker and its reply cost the scheduler as much as several tasks do. If tasks were distributed
 * one by one among many workers, each task would need its own batch.
 *
 * @module
 */

import type { SchedulerMachine } from "../model/state_machine_data.ts";
import type { Pool } from "../model/worker_pool.ts";
import { mustNotBeBatched, State, type TaskState } from "../model/task_state.ts";
import type { WorkerState } from "../model/worker_state.ts";

/** Seconds that the scheduler spends on one batch to a worker and on its reply. */
const BATCH_SECONDS = 100e-6;
/** Seconds of overhead per task on a worker. */
const HANDLING_SECONDS = 20e-6;
/** Minimum number of workers that share the tasks, if there are enough workers and tasks. */
const WORKERS_MIN = 20;

/**
 * Returns the worker that is being sent a batch of tasks from the group of `ts`, if the batch has room for
 * `ts`; else null.
 */
export function joinSiblings(m: SchedulerMachine, ts: TaskState): WorkerState | null { // hot: per task
  const { group } = ts;
  const ws = group.lastWorker;
  if (ws === null || group.lastWorkerTasksLeft <= 0 || m.workerSaturation === Infinity) return null;
  if (ws.outbox.length === 0) return null; // the batch was already sent
  if (!ws.pool.notFull.has(ws) || mustNotBeBatched(ts)) return null;
  group.lastWorkerTasksLeft--;
  ws.pool.joined++;
  return ws;
}

/** Starts a batch on the worker that was chosen for `ts`: records how many siblings may join it there. */
export function leadSiblings(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void {
  if (!mayGoTogether(m, ws.pool)) return;
  const left = Math.floor(bestBatchSize(m, ts, ws)) - 1;
  ts.group.lastWorker = left > 0 ? ws : null;
  ts.group.lastWorkerTasksLeft = Math.max(left, 0);
}

/** Whether related tasks may be batched onto one worker of this pool, although others have less work. */
export function mayGoTogether(m: SchedulerMachine, { runtime }: Pool): boolean { // hot: per task
  // Batching needs work stealing. A batched task can take much longer than expected, and only stealing would
  // then move the rest of its batch to idle workers.
  if (m.stealingInterval === Infinity || m.workerSaturation === Infinity) return false;
  // Don't batch Python tasks. They are grouped by name, which predicts their duration less well.
  if (runtime === "python") return false;
  return m.workerQueueTime > 0;
}

/**
 * Returns the best batch size. With n tasks in batches of r, the scheduler takes n / r × `BATCH_SECONDS`, and
 * the last worker takes r task durations after that. The result minimizes the sum, but is capped so that at
 * least `WORKERS_MIN` workers get tasks.
 */
function bestBatchSize(m: SchedulerMachine, ts: TaskState, { pool }: WorkerState): number {
  const { group } = ts;
  const { counts, prefix: { durationAverage, runs } } = group;
  // Use the mean of all runs as well, because `durationAverage` soon forgets occasional long tasks.
  const { mean } = runs;
  if (durationAverage < 0 || Number.isNaN(mean) || mustNotBeBatched(ts)) return 1;
  const seconds = Math.max(durationAverage, mean) + HANDLING_SECONDS + dependentSeconds(ts);
  const begun = (counts[State.QUEUED] ?? 0) + (counts[State.PROCESSING] ?? 0);
  const tasks = Math.min(begun + m.recommendations.depth + 1, group.taskCount);
  const share = tasks / Math.min(pool.running.size, WORKERS_MIN);
  return Math.min(Math.sqrt(tasks * BATCH_SECONDS / seconds), share);
}

/**
 * Returns the expected seconds of a task's dependents, each divided by its number of inputs. This work is
 * attributed to the task, because dependents run where their inputs are.
 */
function dependentSeconds({ dependents }: TaskState): number {
  let seconds = 0;
  for (const { dependencies, group } of dependents.list) {
    // A dependent with one input may start a chain of any length, so assume unlimited work.
    if (dependencies.size === 1) return Infinity;
    seconds += group.prefix.duration / dependencies.size;
  }
  return seconds;
}
