/**
 * Measures and classifies the load of workers: whether one is idle, saturated, or too full for another queued
 * task (`distributed/scheduler.py`, `check_idle_saturated`, `_worker_full`).
 */

import { assert } from "../../../internal/assert.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import { State, type TaskState } from "../model/records/task_state.ts";
import type { WorkerPool } from "../model/records/worker_pool.ts";
import type { WorkerState } from "../model/records/worker_state.ts";

/** Maximum number of short tasks per thread of a worker. */
const MAX_SHORT_TASKS_PER_THREAD = 256;
/** Maximum number of short tasks per thread of a Python worker, whose shortest task takes about 0.5 ms. */
const MAX_PYTHON_TASKS_PER_THREAD = 32;
/**
 * Approximate cap on the argument bytes queued at a worker, estimated from the size of the next task. A
 * worker starts no task of a batch until it has read the whole batch. With more bytes it would look stuck,
 * and the tasks would be stolen by another worker, which would then look stuck, too.
 */
const QUEUED_ARGUMENT_BYTES_MAX = 4 * 2 ** 20;
/** Python workers get no more tasks than `worker-saturation` allows if results have this number of bytes. */
const LARGE_BYTES = 2 ** 20;
/**
 * A Python worker gets a task beyond the `worker-saturation` limit only if the task has at most this number
 * of dependents, because the dependents are scanned often.
 */
const FEW_DEPENDENTS = 8;
/**
 * Maximum number of widely shared inputs that a task may have and still count as the next step of a chain. An
 * input is widely shared if it has more than `FEW_DEPENDENTS` dependents.
 */
const SHARED_INPUTS_MAX = 7;

/** Number of a worker's threads that start new tasks; 0 unless the worker is running. */
export function threadsInUse(ws: WorkerState): number {
  return ws.status === "running" ? ws.nthreads : 0;
}

/** Seconds of work that a worker has, transfers included. */
export function occupancy(m: SchedulerMachine, ws: WorkerState): number {
  const { seconds } = ws.prefixCounts;
  assert(seconds >= 0, "A worker's occupancy is negative");
  assert(ws.networkBytes >= 0, "A worker's bytes to fetch are negative");
  return seconds + ws.networkBytes / m.bandwidth;
}

/** Seconds of work that all workers of a pool have. */
export function totalOccupancy(m: SchedulerMachine, pool: WorkerPool): number {
  const { seconds } = pool.prefixCounts;
  assert(seconds >= 0, "A pool's occupancy is negative");
  assert(pool.networkBytes >= 0, "A pool's bytes to fetch are negative");
  return seconds + pool.networkBytes / m.bandwidth;
}

/**
 * Whether a worker takes no further root-ish task.
 *
 * Dask's rule is `ceil(saturation × nthreads)` tasks. But a round trip separates the end of one task from the
 * arrival of the next, so under that rule threads are mostly idle if tasks take 100 µs. So a worker may hold
 * more tasks if all of them are expected to finish within `workerQueueTime`. That is too short for the
 * reasons for queuing to matter: memory, workers that join, and more urgent tasks downstream. A task of
 * unknown or long duration fills one thread, so the first tasks are sent by Dask's rule until their duration
 * is learned.
 *
 * @param candidate The task that the worker would get, if known.
 */
export function isWorkerFull(m: SchedulerMachine, ws: WorkerState, candidate?: TaskState): boolean {
  if (ws.pool.isolation.isIsolated(ws) && (candidate !== undefined || ws.pool.queued.size > 0)) return true;
  if (m.workerSaturation === Infinity) return false;
  const { nthreads } = ws;
  const busy = ws.claims === null ? ws.busy : ws.busy - countBehindSeceded(ws);
  assert(busy >= 0, "A worker's number of busy tasks is negative");
  if (nthreads === 0) return true;
  const next = candidate ?? ws.pool.queued.peek();
  if (busy >= nthreads && next !== undefined && delaysFold(next, ws)) return true;
  if (busy < Math.max(Math.ceil(m.workerSaturation * nthreads), 1)) return false;
  const most = ws.pool.runtime === "python" ? pythonTasksPerThread(m, ws, next) : MAX_SHORT_TASKS_PER_THREAD;
  if (busy >= nthreads * most) return true;
  if (
    next !== undefined && (busy * next.argumentBytes >= QUEUED_ARGUMENT_BYTES_MAX || hasItsShare(ws, next))
  ) return true;
  return ws.prefixCounts.fills(nthreads, m.workerQueueTime);
}

/**
 * Whether a worker has its fair share of a group's tasks. Without this limit, the first worker to report
 * could get all of them, and then all later work on their results.
 */
function hasItsShare(ws: WorkerState, { group }: TaskState): boolean { // hot: per task
  const { pool } = ws;
  // Apply no limit while the queue is empty, because newly arriving tasks are distributed evenly anyway.
  if (pool.queued.size === 0) return false;
  const share = group.taskCount * ws.nthreads / pool.nthreads - 1; // minus the task that just ended
  // Compare the worker's count for the task prefix, because it keeps none per group. Testing `busy` first
  // saves most of these lookups.
  return ws.busy >= share && ws.prefixCounts.of(group.prefix) >= share;
}

/**
 * Returns the number of a worker's tasks that may be waiting for resources held by a seceded task. They must
 * not block queued tasks, because the seceded task may be waiting for those.
 */
function countBehindSeceded(ws: WorkerState): number {
  const { claims, pool } = ws;
  if (claims === null || claims.seceded.size === 0 || !pool.overclaimed.has(ws)) return 0;
  return claims.tasks.size - claims.seceded.size;
}

/**
 * Returns how many short tasks per thread a Python worker may hold, if `next` is the task that it would get.
 * Python code relies on queuing to save memory, and tasks with the same name can differ widely. So extra
 * tasks are allowed only if the group of `next` has already produced results, and all of them were small.
 */
// hot: per task
function pythonTasksPerThread(m: SchedulerMachine, ws: WorkerState, next: TaskState | undefined): number {
  if (next === undefined || m.allowedFailures === 0) return 0;
  const { group: { largestBytes, counts, hasSeceded }, dependents } = next;
  // Allow no extra tasks if tasks of this group secede. They appear to be short, but keep running: if a
  // worker got many of them, all would start before their subtasks arrive, each in its own thread.
  if (hasSeceded) return 0;
  if (counts[State.MEMORY] === 0 || largestBytes >= LARGE_BYTES || dependents.size > FEW_DEPENDENTS) return 0;
  // Allow no extra tasks if `next` starts a chain, so that, as in Dask, chains finish before new ones start.
  if (dependents.list.some((dependent) => isNextInChain(dependent, next))) return 0;
  // Refill a full worker only when half of its tasks are done, so that it gets adjacent tasks, whose results
  // are used together.
  return ws.pool.notFull.has(ws) ? MAX_PYTHON_TASKS_PER_THREAD : MAX_PYTHON_TASKS_PER_THREAD / 2;
}

/** Whether a task needs only `input`, and perhaps a few results that many tasks share, such as settings. */
function isNextInChain({ dependencies }: TaskState, input: TaskState): boolean { // hot: per task
  return dependencies.size <= 1 + SHARED_INPUTS_MAX &&
    dependencies.list.every((other) => other === input || other.dependents.size > FEW_DEPENDENTS);
}

/**
 * A fold (a chain such as `sum = add(sum, load(i))`) counts as lagging if the inputs for this number of its
 * next steps are already computed.
 */
const LATE_STEPS = 2;
/**
 * Minimum duration, in seconds, of a queued task that is held back for the sake of a fold. For shorter tasks,
 * the extra round trip would cost too much.
 */
const LONG_SECONDS = 0.01;
/**
 * Minimum size, in bytes, of a fold's inputs for queued tasks to be held back. Smaller inputs are allowed to
 * pile up, because holding tasks back leaves the thread idle while a step of the fold fetches its input.
 */
const FOLD_INPUT_BYTES_MIN = 64 * 1024;
/** Maximum number of a worker's most recent tasks that are examined. */
const EXAMINED_MAX = 32;

/**
 * Whether sending a queued task to this worker would delay a fold (a chain of accumulating tasks) that
 * already lags behind its inputs.
 *
 * A queued `load` task that waits on the worker takes the thread as soon as one step of the fold ends, before
 * the next step arrives. So the fold advances by only one step for each `load` on that thread, while all
 * threads keep producing inputs, which pile up.
 */
export function delaysFold(queued: TaskState, ws: WorkerState): boolean { // hot: per task
  const { largestBytes, prefix } = queued.group;
  return largestBytes >= FOLD_INPUT_BYTES_MIN && queued.dependents.size > 0 &&
    prefix.durationAverage >= LONG_SECONDS &&
    ws.processing.latest(EXAMINED_MAX).some(isLateStep);
}

/** Whether `ts` is a step of a fold, and each of the next steps lacks only the result of the one before. */
function isLateStep(ts: TaskState): boolean {
  let step = ts;
  for (let i = 0; i < LATE_STEPS; i++) {
    const next = step.dependents.size === 1 ? step.dependents.list[0] : undefined;
    if (next?.group !== ts.group || next.dependencies.size < 2 || next.waitingOn.size !== 1) return false;
    step = next;
  }
  return ts.dependencies.size > 0;
}

/** Updates whether a worker is idle, saturated, full, crowded or overtaken. Called after its load changed. */
export function checkIdleSaturated(m: SchedulerMachine, ws: WorkerState): void {
  const { pool } = ws;
  const isCrowded = ws.busy > threadsInUse(ws) && ws.status !== "closed";
  if (isCrowded) pool.crowded.add(ws);
  else pool.crowded.delete(ws);
  if (isCrowded && ws.urgencyCounts.most < ws.urgencyCounts.least) pool.overtaken.add(ws);
  else pool.overtaken.delete(ws);
  pool.saturated.delete(ws);
  if (ws.status !== "running" || !pool.running.has(ws)) {
    pool.idle.delete(ws);
    pool.notFull.delete(ws);
    return;
  }
  const tasks = ws.processing.size;
  if (pool.isolation.isIsolated(ws)) {
    pool.idle.delete(ws);
  } else if (tasks < ws.nthreads) {
    pool.idle.add(ws);
  } else {
    compareWithOthers(m, ws, tasks);
  }
  if (isWorkerFull(m, ws)) pool.notFull.delete(ws);
  else pool.notFull.add(ws);
  assert(!pool.idle.has(ws) || !pool.saturated.has(ws), "A worker is both idle and saturated");
}

function compareWithOthers(m: SchedulerMachine, ws: WorkerState, tasks: number): void {
  const { pool } = ws;
  assert(pool.nthreads >= ws.nthreads, "A worker has more threads than its whole pool");
  const own = occupancy(m, ws);
  const average = totalOccupancy(m, pool) / pool.nthreads;
  if (own < ws.nthreads * average / 2) {
    pool.idle.add(ws);
    return;
  }
  pool.idle.delete(ws);
  if (tasks > ws.nthreads) {
    const pending = own * (tasks - ws.nthreads) / (tasks * ws.nthreads);
    if (pending > 0.4 && pending > 1.9 * average) pool.saturated.add(ws);
  }
}

/** Updates whether a worker's tasks need more resources than it has. Call after either has changed. */
export function updateOverclaimed(ws: WorkerState): void {
  if (ws.claims?.tasks.size === 0) ws.claims = null; // also discards accumulated rounding errors
  if (!ws.hasLeft && ws.claims?.demand.exceeds(ws.resources) === true) ws.pool.overclaimed.add(ws);
  else ws.pool.overclaimed.delete(ws);
}
