/**
 * Which tasks may go to another worker than `placement.ts` chose, and which workers are compared for them.
 *
 * @module
 */

import type { SchedulerMachine } from "./machine.ts";
import { MANY_WORKERS } from "./placement.ts";
import type { Pool } from "./pool.ts";
import type { TaskState } from "./task_state.ts";
import type { WorkerState } from "./worker_state.ts";

/** Tasks with more inputs stay: these would be looked through for each worker. */
const INPUTS_MAX = 32;
/** Types that Python's workers measure. Others may be huge and count as 48 bytes, or have no pickle. */
const PYTHON_DATA_TYPES: readonly string[] = [
  ...["NoneType", "bool", "bytes", "float", "int", "str", "numpy.float64", "numpy.int64", "numpy.ndarray"],
  ...["pandas.DataFrame", "pandas.Series", "pandas.core.frame.DataFrame", "pandas.core.series.Series"],
];

/** Whether work stealing is on, and all workers reach each other. */
export function mayMoveTasks(m: SchedulerMachine): boolean {
  return m.stealingInterval !== Infinity && m.reach.isWhole(m.now);
}

/** Whether a task has few inputs, and is tied to no worker. */
export function isMovable(ts: TaskState): boolean {
  return ts.dependencies.size <= INPUTS_MAX && !ts.isActor && ts.restrictions === null && ts.shunned === null;
}

/** Whether a task has few inputs, and needs nothing of a worker but a thread. */
export function isMovableAnywhere(ts: TaskState): boolean {
  return ts.resources === null && isMovable(ts);
}

/** Whether all inputs of a Python task are known to have a pickle, and about the size that was reported. */
export function hasPlainInputs(m: SchedulerMachine, { dependencies }: TaskState): boolean {
  return dependencies.list.every((dts) => PYTHON_DATA_TYPES.some((name) => m.hasType(dts, name)));
}

/** Returns the running workers; of many, those whose turn it is. */
export function workersInTurn({ running, workers, placements }: Pool): Iterable<WorkerState> {
  if (workers.length <= MANY_WORKERS) return running;
  const begin = placements % workers.length;
  const next = workers.slice(begin, begin + MANY_WORKERS);
  return next.concat(workers.slice(0, MANY_WORKERS - next.length)).filter((ws) => running.has(ws));
}

/** Returns some idle workers, and those whose turn it is. */
export function idleOrInTurn(pool: Pool): Set<WorkerState> {
  return new Set([...pool.idle.values().take(MANY_WORKERS), ...workersInTurn(pool)]);
}
