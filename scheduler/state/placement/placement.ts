/**
 * Chooses a worker for a task that is sent as soon as it is ready (`distributed/scheduler.py`,
 * `decide_worker_non_rootish`). `root_tasks.ts` does the same for tasks that may wait in the queue.
 *
 * As in Dask, a task goes to the holder of its inputs that would start it first. Unlike in Dask, it goes to
 * another worker if that would start it clearly earlier, and its inputs are small. Large inputs move only by
 * work stealing, which runs after all ready tasks are placed. Before that, a worker may look idle only
 * because the tasks for its own results come later.
 */

import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import { poolOf } from "../model/records/task_classification.ts";
import type { TaskState } from "../model/records/task_state.ts";
import type { WorkerPool } from "../model/records/worker_pool.ts";
import type { WorkerState } from "../model/records/worker_state.ts";
import {
  clearlyEarlier,
  earliest,
  holdersOfInputs,
  isPredictable,
  isTiny,
  MANY_WORKERS,
  someWorkers,
} from "./candidates.ts";
import { mayRun, possibleWorkers, validWorkers } from "./constraints.ts";
import { joinSiblings, leadSiblings } from "./sibling_batching.ts";
import { hasFreeThread, overtakes, startTime } from "./start_time.ts";

/** An input is small if it has at most this number of bytes for each task that waits for it. */
const SMALL_INPUT_BYTES = 2 ** 16;
/**
 * Types of results whose size Python workers measure correctly. A result of another type may be huge but
 * reported as 48 bytes, or be impossible to pickle.
 */
const PYTHON_DATA_TYPES: readonly string[] = [
  ...["NoneType", "bool", "bytes", "float", "int", "str", "numpy.float64", "numpy.int64", "numpy.ndarray"],
  ...["pandas.DataFrame", "pandas.Series", "pandas.core.frame.DataFrame", "pandas.core.series.Series"],
];

/** Returns a worker for a task that is not root-ish; `null` if no worker may run it. */
export function decideWorkerNonRootish(m: SchedulerMachine, ts: TaskState): WorkerState | null {
  const pool = poolOf(ts);
  if (pool.running.size === 0) return null;
  const valid = validWorkers(m, ts);
  if (valid === null && ts.dependencies.size === 0 && !ts.isActor) {
    return nextInTurn(m, ts, pool) ?? decideWorker(m, ts, null);
  }
  const ws = decideWorker(m, ts, valid);
  if (ws === null) return ts.looseRestrictions ? decideWorker(m, ts, possibleWorkers(m, ts)) : null;
  return earlierThanHolder(m, ts, ws, valid) ?? ws;
}

/**
 * Returns the worker among `valid` (null for all) that would start a task first, preferring the holders of
 * its inputs. Returns null if none of them may run the task.
 */
// hot: per task
export function decideWorker(
  m: SchedulerMachine,
  ts: TaskState,
  valid: ReadonlySet<WorkerState> | null,
): WorkerState | null {
  const pool = poolOf(ts);
  // Actors never move after creation, so spread them regardless of where their inputs are.
  if (ts.isActor) return fewestActors((valid ?? pool.running).values().filter((ws) => mayRun(m, ts, ws)));
  const holders = holdersOfInputs(ts);
  return earliest(m, ts, valid === null ? holders : holders.filter((ws) => valid.has(ws))) ??
    earliest(m, ts, someWorkers(pool, valid)) ??
    earliest(m, ts, [...valid ?? pool.running]);
}

/** Returns a worker that would start a task clearly earlier than `holder`, if the task may go there now. */
// hot: per task
function earlierThanHolder(
  m: SchedulerMachine,
  ts: TaskState,
  holder: WorkerState,
  valid: ReadonlySet<WorkerState> | null,
): WorkerState | null {
  const { pool } = holder;
  if (m.stealingInterval === Infinity || ts.isActor || ts.dependencies.size === 0 || isTiny(ts)) return null;
  // While tasks are queued, all workers have enough to do, and only an urgent task can gain.
  if (pool.queued.size > 0 && !overtakes(ts, holder)) return null;
  const start = startTime(m, ts, holder);
  if (start <= ts.group.prefix.duration / 2 || !hasSmallInputs(m, ts)) return null;
  const isCertain = isPredictable(ts);
  const others = someWorkers(pool, valid).filter((ws) =>
    (isCertain || hasFreeThread(ws)) && mayRun(m, ts, ws)
  );
  return clearlyEarlier(m, ts, start, others);
}

/** Whether all inputs of a task are known to be small. */
function hasSmallInputs(m: SchedulerMachine, { dependencies, group, pool }: TaskState): boolean {
  if (dependencies.list.some(({ size, waiters }) => size > SMALL_INPUT_BYTES * waiters.size)) return false;
  if (pool?.runtime !== "python") return true;
  return group.prefix.hasLearned &&
    dependencies.list.every((dts) => PYTHON_DATA_TYPES.some((name) => m.hasType(dts, name)));
}

/**
 * Returns the next worker in round-robin order that has no work, for a task without inputs; null if there is
 * none. Taking turns spreads the results of tasks that are submitted one after the other.
 */
// hot: per task
function nextInTurn(m: SchedulerMachine, ts: TaskState, pool: WorkerPool): WorkerState | null {
  const { idle, workers, placements } = pool;
  const isFree = (ws: WorkerState) => ws.busy === 0 && ws.nthreads > 0 && mayRun(m, ts, ws);
  if (workers.length < MANY_WORKERS) { // Dask's order
    const order = workers.filter((ws) => idle.has(ws));
    const turn = placements % order.length;
    return order.find((ws, i) => i >= turn && isFree(ws)) ?? order.find(isFree) ?? null;
  }
  const joined = joinSiblings(m, ts);
  if (joined !== null) return joined;
  const [ws] = idle;
  if (ws === undefined) return null;
  idle.delete(ws); // move to the end, so that the others come first next time
  idle.add(ws);
  if (!hasFreeThread(ws) || !mayRun(m, ts, ws)) return null;
  leadSiblings(m, ts, ws);
  return ws;
}

/** Returns the worker with the fewest actors, preferring those with threads. Ties go to the least busy. */
function fewestActors(candidates: Iterable<WorkerState>): WorkerState | null {
  const actorsOf = (ws: WorkerState) => ws.nthreads === 0 ? Number.MAX_SAFE_INTEGER : ws.actors.size;
  let found: WorkerState | null = null;
  for (const ws of candidates) {
    if (found === null || (actorsOf(ws) - actorsOf(found) || ws.busy - found.busy) < 0) found = ws;
  }
  return found;
}

/**
 * Returns the best worker for a task that `ws` has given back. Returns `null` if no other worker may run the
 * task, or if workers are idle but none of them can fetch its inputs. In the latter case
 * `unreachable_inputs.ts` decides, because the task would otherwise keep moving from one busy worker to the
 * next.
 */
export function decideOtherWorker(m: SchedulerMachine, ts: TaskState, ws: WorkerState): WorkerState | null {
  const { pool } = ws;
  const possible = possibleWorkers(m, ts);
  const isOther = (other: WorkerState) => other !== ws && ts.unreachableHolders?.has(other.address) !== true;
  if (!m.features.reachability.isFullyConnected(m.now)) {
    const idle = [...possible?.intersection(pool.idle) ?? pool.idle].filter((other) => other !== ws);
    return earliest(m, ts, (idle.length > 0 ? idle : pool.workers).filter(isOther));
  }
  const planned = ws.recalled.get(ts)?.to ?? ws;
  return earliest(m, ts, [planned, ...holdersOfInputs(ts), ...someWorkers(pool, possible)].filter(isOther)) ??
    earliest(m, ts, pool.workers.filter(isOther));
}
