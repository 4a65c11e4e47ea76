/**
 * Keeps threads from idling while tasks that are cheap to move wait on other workers.
 *
 * By Dask's rule a task goes to a holder of its inputs, and only the periodic scans of `stealing.ts` move it.
 * These come too late for tasks that take milliseconds. So tasks also move at two other moments: when a task
 * is placed, and when a thread runs out of work.
 *
 * @module
 */

import type { SchedulerMachine } from "../model/state_machine_data.ts";
import { mayMoveTasks, rotatingWorkers } from "./move_candidates.ts";
import { noteRecall, RECALL_SECONDS_MIN, secondsToFetch } from "../model/stealing_costs.ts";
import { MANY_WORKERS, secondsForResources } from "./placement.ts";
import type { Pool } from "../model/worker_pool.ts";
import type { TaskState } from "../model/task_state.ts";
import { Thief } from "./thieves.ts";
import type { WorkerState } from "../model/worker_state.ts";
import { isMovable, isMovableAnywhere, isUnconstrained } from "../model/task_classification.ts";
import { mayRun } from "./constraints.ts";

/** Fixed latency of a fetch, in seconds. */
const LATENCY_SECONDS = 0.001;
/**
 * A task is moved immediately only if its inputs can be fetched within this number of seconds. Slower moves
 * are left to the periodic work-stealing scans.
 */
const FETCH_SECONDS_MAX = 0.25;
/**
 * Replaces `FETCH_SECONDS_MAX` for a task of unknown duration. It is lower, because the task may turn out to
 * be very short.
 */
const GUESSED_FETCH_SECONDS_MAX = 0.02;
/**
 * Minimum duration, in seconds, of a task that is moved to a less busy worker. Shorter tasks run about as
 * fast as they can be distributed.
 */
export const SPREAD_SECONDS_MIN = 0.0002;
/** Maximum number of tasks that are examined for one free thread. */
const EXAMINED_MAX = 256;
/**
 * Minimum duration, in seconds, of a Python task that is moved to a less busy worker. Any fetch takes a
 * Python worker several milliseconds.
 */
const PYTHON_SECONDS_MIN = 0.01;
/**
 * Types of results whose size Python workers measure correctly. A result of another type may be huge but
 * reported as 48 bytes, or be impossible to pickle.
 */
const PYTHON_DATA_TYPES: readonly string[] = [
  ...["NoneType", "bool", "bytes", "float", "int", "str", "numpy.float64", "numpy.int64", "numpy.ndarray"],
  ...["pandas.DataFrame", "pandas.Series", "pandas.core.frame.DataFrame", "pandas.core.series.Series"],
];

/** Returns the worker for a task: `holder`, chosen for its inputs, or one that would start it earlier. */
// hot: per task
export function spread(m: SchedulerMachine, ts: TaskState, holder: WorkerState): WorkerState {
  const { duration, hasLearned } = ts.group.prefix;
  if (duration < SPREAD_SECONDS_MIN || ts.dependencies.size === 0 || canBegin(m, ts, holder)) return holder;
  if (!maySpread(m, holder.pool) || !isMovable(ts)) return holder;
  const isPython = holder.pool.runtime === "python";
  if (isPython && !isMovableInPython(m, ts)) return holder;
  // A task may move to another busy worker only if its duration is known and it is not a Python task.
  // Otherwise the gain is too uncertain.
  const mayWaitElsewhere = hasLearned && !isPython;
  let [found, earliest] = [holder, startOn(m, ts, holder) - LATENCY_SECONDS];
  for (const ws of candidates(holder.pool)) {
    if (!mayRun(m, ts, ws)) continue;
    if (!mayWaitElsewhere && !canBegin(m, ts, ws)) continue;
    const start = startOn(m, ts, ws) + secondsBehindOthers(m, ts, ws);
    if (start < earliest && isWorthFetching(m, ts, ws, duration)) [found, earliest] = [ws, start];
  }
  return found;
}

/** Returns the seconds until a task could start on a worker, in the thread that is free first. */
function startOn(m: SchedulerMachine, ts: TaskState, ws: WorkerState): number { // hot: per task
  const thief = new Thief(m, ws);
  const { delay } = thief;
  return thief.startOf(ts, delay > 0 ? delay - ws.prefixCounts.leadOfFirstThread(ws.nthreads, delay) : delay);
}

/** Returns some idle workers, or a rotating window of the running ones if none is idle. */
function candidates(pool: Pool): Iterable<WorkerState> {
  return pool.idle.size > 0 ? pool.idle.values().take(MANY_WORKERS) : rotatingWorkers(pool);
}

/** Called when a task ends. Records the worker if its thread is now idle while tasks wait elsewhere. */
export function noteFreedThread(m: SchedulerMachine, ws: WorkerState): void { // hot: per task
  if (hasFreeThread(ws) && ws.pool.crowded.size > 0 && ws.pool.runtime === "deno") m.freedThreads.push(ws);
}

/** Recalls one waiting task for each recorded thread that is still free at the end of the batch. */
export function recallForFreedThreads(m: SchedulerMachine): void {
  // Count the entries per worker, because one thread is recorded again after each step of a task chain.
  const served = new Map<WorkerState, number>();
  for (const to of m.freedThreads.splice(0)) {
    const count = served.get(to) ?? 0;
    served.set(to, count + 1);
    if (to.busy + count >= to.nthreads || !to.pool.running.has(to) || !maySpread(m, to.pool)) continue;
    const ts = latestWaiting(m, to);
    if (ts === null || ts.processingOn === null) continue;
    noteRecall(m, ts, to);
    m.outbox.sendToWorker(ts.processingOn, { op: "recall-tasks", keys: [ts.key], stimulus_id: m.stimulusId });
  }
}

/**
 * Returns the most recently sent task that is worth moving to `to`; it is the least likely to have started.
 */
function latestWaiting(m: SchedulerMachine, to: WorkerState): TaskState | null {
  let found: TaskState | null = null;
  let left = EXAMINED_MAX;
  for (const ws of to.pool.crowded.values().take(MANY_WORKERS)) {
    if (ws.busy - ws.recalled.size <= ws.nthreads || ws.processing.size > left) continue;
    left -= ws.processing.size;
    const ts = lastSent(ws);
    if (ts === null || (found !== null && ts.runId < found.runId) || !isMovableAnywhere(ts)) continue;
    // Use the mean of all runs, because the moving average soon forgets occasional long tasks.
    const { mean } = ts.group.prefix.runs;
    if (mean >= RECALL_SECONDS_MIN && isWorthFetching(m, ts, to, mean)) found = ts;
  }
  return found;
}

/** Returns a worker's most recent task that is neither recalled nor long-running. */
function lastSent({ processing, recalled, longRunning }: WorkerState): TaskState | null {
  return processing.findLast((ts) => !recalled.has(ts) && !longRunning.has(ts)) ?? null;
}

/** Whether a worker has fewer tasks than threads. */
export function hasFreeThread(ws: WorkerState): boolean { // hot: per task
  return ws.busy < ws.nthreads;
}

/** Whether a worker has a thread and the resources for a task now. */
function canBegin(m: SchedulerMachine, ts: TaskState, ws: WorkerState): boolean { // hot: per task
  return hasFreeThread(ws) && secondsForResources(m, ts, ws) === 0;
}

function maySpread(m: SchedulerMachine, pool: Pool): boolean {
  // Don't move tasks while any are queued, because all workers then have enough to do.
  return pool.queued.size === 0 && mayMoveTasks(m);
}

function isMovableInPython(m: SchedulerMachine, ts: TaskState): boolean {
  return isUnconstrained(ts) && ts.group.prefix.durationAverage >= PYTHON_SECONDS_MIN &&
    hasPlainInputs(m, ts);
}

/** Whether all inputs of a Python task are known to be picklable, and about as large as reported. */
function hasPlainInputs(m: SchedulerMachine, { dependencies }: TaskState): boolean {
  return dependencies.list.every((dts) => PYTHON_DATA_TYPES.some((name) => m.hasType(dts, name)));
}

/**
 * Whether a task that takes `seconds` runs much longer than it takes `ws` to fetch its inputs. The time to
 * fetch an input is divided among all tasks that wait for it, because one fetch serves them all.
 */
export function isWorthFetching(
  m: SchedulerMachine,
  ts: TaskState,
  ws: WorkerState,
  seconds: number,
): boolean {
  const most = ts.group.prefix.hasLearned ? FETCH_SECONDS_MAX : GUESSED_FETCH_SECONDS_MAX;
  if (secondsToFetch(m, ts, ws) + secondsBehindOthers(m, ts, ws) > most) return false;
  if (!mayRun(m, ts, ws)) return false;
  let share = 0;
  for (const dts of ts.dependencies.list) {
    if (!ws.hasWhat.has(dts)) share += (LATENCY_SECONDS + dts.size / m.bandwidth) / dts.waiters.size;
  }
  return 2 * share < seconds;
}

/**
 * Estimates the seconds that the holders of a task's inputs spend on transfers to workers other than `ws`.
 */
function secondsBehindOthers(m: SchedulerMachine, ts: TaskState, ws: WorkerState): number {
  const { networkBytes, running } = ws.pool;
  let nbytes = 0;
  for (const dts of ts.dependencies.list) {
    if (ws.hasWhat.has(dts)) continue;
    // The scheduler does not count how many workers are fetching a given result. So use an upper bound: the
    // bytes that all other workers are fetching, or one fetch for each other dependent, whichever is less.
    const users = Math.min(dts.waiters.size, running.size) - 1;
    nbytes += Math.min(networkBytes - ws.networkBytes, users * dts.size) / dts.whoHas.size;
  }
  return nbytes / m.bandwidth;
}
