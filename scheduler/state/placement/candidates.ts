/**
 * Chooses among workers by the estimate of `start_time.ts`: which workers are compared for a task, which of
 * them is best, and whether it is enough better to move the task there.
 */

import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import { poolOf } from "../model/records/task_classification.ts";
import type { TaskState } from "../model/records/task_state.ts";
import type { WorkerPool } from "../model/records/worker_pool.ts";
import type { WorkerState } from "../model/records/worker_state.ts";
import { mayRun } from "./constraints.ts";
import { NO_MOVES, type Plan, startTime, transferCost } from "./start_time.ts";
import { occupancy } from "./worker_load.ts";

/** Maximum number of workers that are compared for a task, besides the holders of its inputs. */
export const MANY_WORKERS = 20;
/** A wait of this number of seconds is worth avoiding, even if that takes large transfers. */
export const LONG_WAIT_SECONDS = 0.5;
/**
 * A move must gain this multiple of its transfer cost, if the transfer takes as long as the task. The factor
 * is high, because a transfer may be slower than estimated, takes CPU time and memory on two workers, and
 * delays other transfers.
 */
const GAIN_PER_COST = 15;
/** Tasks that take fewer seconds than this run about as fast as the scheduler can distribute them. */
const TINY_SECONDS = 0.0002;

/** Returns `workers`, or if there are many, a window of them that moves on with each call. */
export function sample(pool: WorkerPool, workers: readonly WorkerState[]): readonly WorkerState[] {
  if (workers.length <= MANY_WORKERS) return workers;
  const begin = (pool.samples++ * MANY_WORKERS) % workers.length;
  const window = workers.slice(begin, begin + MANY_WORKERS);
  return window.concat(workers.slice(0, MANY_WORKERS - window.length));
}

/** Returns the holders of a task's inputs; only a sample of an input's holders if it has many. */
export function holdersOfInputs(ts: TaskState): readonly WorkerState[] { // hot: per task
  const pool = poolOf(ts);
  const inputs = ts.dependencies.list;
  if (inputs.length <= 1) return sample(pool, inputs[0]?.whoHas.list ?? []);
  const holders = new Set<WorkerState>();
  for (const dts of inputs) for (const ws of sample(pool, dts.whoHas.list)) holders.add(ws);
  return [...holders];
}

/** Returns a sample of `among`. For null, it is of the idle workers, or of all if none is idle. */
export function someWorkers(
  pool: WorkerPool,
  among: ReadonlySet<WorkerState> | null,
): readonly WorkerState[] {
  return sample(pool, among === null && pool.idle.size === 0 ? pool.workers : [...among ?? pool.idle]);
}

/**
 * Returns the candidate that may run a task and would start it first; null if none may. Ties go to the worker
 * with less work, and then to the one that holds fewer bytes (`distributed/scheduler.py`,
 * `worker_objective`).
 */
// hot: per task
export function earliest(
  m: SchedulerMachine,
  ts: TaskState,
  candidates: readonly WorkerState[],
): WorkerState | null {
  let found: WorkerState | null = null;
  let foundStart = Infinity;
  for (const ws of candidates) {
    if (!mayRun(m, ts, ws)) continue;
    const start = candidates.length === 1 ? 0 : startTime(m, ts, ws);
    if (found === null || start < foundStart || (start === foundStart && isLessLoaded(m, ws, found))) {
      found = ws;
      foundStart = start;
    }
  }
  return found;
}

function isLessLoaded(m: SchedulerMachine, ws: WorkerState, other: WorkerState): boolean {
  const difference = occupancy(m, ws) * other.nthreads - occupancy(m, other) * ws.nthreads;
  return (difference || ws.nbytes - other.nbytes) < 0;
}

/**
 * Returns the candidate that would start a task first, if that is clearly earlier than `start`; else null.
 * The candidates must be workers that may run the task.
 */
export function clearlyEarlier(
  m: SchedulerMachine,
  ts: TaskState,
  start: number,
  candidates: readonly WorkerState[],
  plan: Plan = NO_MOVES,
): WorkerState | null {
  let found: WorkerState | null = null;
  let foundStart = Infinity;
  for (const ws of candidates) {
    const own = startTime(m, ts, ws, plan);
    if (own >= foundStart || start - own < minimumGain(m, ts, ws, plan)) continue;
    found = ws;
    foundStart = own;
  }
  return found;
}

/**
 * Returns the seconds by which a task must start earlier on `ws` to be moved there. As in Dask, that is at
 * least half of its duration: a task that is moved for less would soon be moved back. The gain must also
 * justify the transfer, which a long wait always does if the new worker is idle. The factor on the transfer
 * is proportional to its ratio to the duration, so tasks that mostly compute move, and those that would
 * mostly transfer stay.
 */
function minimumGain(m: SchedulerMachine, ts: TaskState, ws: WorkerState, plan: Plan): number {
  const most = ws.pool.idle.has(ws) ? LONG_WAIT_SECONDS : Infinity;
  const { duration } = ts.group.prefix;
  const cost = transferCost(m, ts, ws, plan);
  const factor = GAIN_PER_COST * cost / Math.max(duration, 1e-6);
  return Math.max(duration / 2, Math.min(factor * cost, most));
}

/**
 * Whether the estimates for a task are good enough to move it as soon as they show a gain. Its duration must
 * have been measured. Python tasks never qualify: they are grouped by name, which predicts less.
 */
export function isPredictable({ group, pool }: TaskState): boolean { // hot: per task
  return group.prefix.hasLearned && pool?.runtime === "deno";
}

/** Whether a task is so short that only a periodic work-stealing scan should consider moving it. */
export function isTiny({ group }: TaskState): boolean { // hot: per task
  return group.prefix.duration < TINY_SECONDS;
}
