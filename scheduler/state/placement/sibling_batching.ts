/**
 * Keeps related tasks on one worker: short tasks of one function (siblings), and tasks whose large results
 * are used together (partners).
 *
 * A batch to a worker and its reply cost the scheduler as much as several tasks do. If tasks were distributed
 * one by one among many workers, each task would need its own batch.
 */

import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import { isRootish } from "../model/records/task_classification.ts";
import type { WorkerPool } from "../model/records/worker_pool.ts";
import { mustNotBeBatched, State, type TaskState } from "../model/records/task_state.ts";
import type { WorkerState } from "../model/records/worker_state.ts";
import { mayRun } from "./constraints.ts";

/** Seconds that the scheduler spends on one batch to a worker and on its reply. */
const BATCH_SECONDS = 100e-6;
/** Seconds of overhead per task on a worker. */
const HANDLING_SECONDS = 20e-6;
/** Minimum number of workers that share the tasks, if there are enough workers and tasks. */
const WORKERS_MIN = 20;
/** Partners are placed together only if their results have this number of bytes. */
const PARTNER_BYTES_MIN = 2 ** 20;
/**
 * The inputs of a task are computed on one worker (`joinPartner`) only if there are at most this number of
 * them.
 */
const PARTNERS_MAX = 4;
/** Ignore the transfer cost of a result if computing it takes this many times longer than moving it. */
const COMPUTE_TO_TRANSFER_RATIO = 10;

/**
 * Returns the worker that is being sent a batch of tasks from the group of `ts`, if the batch has room for
 * `ts`; else null.
 */
export function joinSiblings(m: SchedulerMachine, ts: TaskState): WorkerState | null { // hot: per task
  const { group } = ts;
  const ws = group.lastWorker;
  if (ws === null || group.lastWorkerTasksLeft <= 0 || m.workerSaturation === Infinity) return null;
  if (ws.outbox.length === 0) return null; // the batch was already sent
  if (!ws.pool.notFull.has(ws) || mustNotBeBatched(ts) || !mayRun(m, ts, ws)) return null;
  group.lastWorkerTasksLeft--;
  return ws;
}

/** Starts a batch on the worker that was chosen for `ts`: records how many siblings may join it there. */
export function leadSiblings(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void {
  if (!mayGoTogether(m, ws.pool)) return;
  const left = Math.floor(bestBatchSize(m, ts, ws)) - 1;
  ts.group.lastWorker = left > 0 ? ws : null;
  ts.group.lastWorkerTasksLeft = Math.max(left, 0);
}

/**
 * Returns the worker that has a partner of `ts`, if `ts` should run there too; else null. Partners are
 * root-ish tasks that feed the same single dependent. If they were distributed one by one, most of their
 * results would have to be transferred. The worker may be full: the first partner found room there, and only
 * a few follow it.
 */
// hot: per task
export function joinPartner(m: SchedulerMachine, ts: TaskState, pool: WorkerPool): WorkerState | null {
  const { largestBytes, prefix } = ts.group;
  if (largestBytes < PARTNER_BYTES_MIN || ts.dependents.size !== 1 || mustNotBeBatched(ts)) return null;
  if (prefix.duration > COMPUTE_TO_TRANSFER_RATIO * largestBytes / m.bandwidth || !mayGoTogether(m, pool)) {
    return null;
  }
  // Don't add to one worker's load if the queue is short, because other threads could be left without work.
  if (pool.queued.size <= pool.nthreads) return null;
  const inputs = ts.dependents.list[0]?.dependencies.list;
  if (inputs === undefined || inputs.length > PARTNERS_MAX) return null;
  for (const other of inputs) {
    const ws = other.processingOn;
    if (ws === null || !mayRun(m, ts, ws) || ws.nthreads === 0) continue;
    if (other.dependents.size === 1 && isRootish(other) && !mustNotBeBatched(other)) return ws;
  }
  return null;
}

/** Whether related tasks may be batched onto one worker of this pool, although others have less work. */
function mayGoTogether(m: SchedulerMachine, { runtime }: WorkerPool): boolean { // hot: per task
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
