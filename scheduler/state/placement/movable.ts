/**
 * Which tasks may go to another worker than `placement.ts` chose, and which workers are compared for them.
 *
 * @module
 */

import type { SchedulerMachine } from "../model/machine.ts";
import { MANY_WORKERS } from "./placement.ts";
import type { Pool } from "../model/pool.ts";
import type { TaskState } from "../model/task_state.ts";
import type { WorkerState } from "../model/worker_state.ts";

/** Tasks with more inputs stay: these would be looked through for each worker. */
const INPUTS_MAX = 32;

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

/** Returns the running workers; of many, those whose turn it is. */
export function workersInTurn({ running, workers, placements }: Pool): Iterable<WorkerState> {
  if (workers.length <= MANY_WORKERS) return running;
  const begin = placements % workers.length;
  const next = workers.slice(begin, begin + MANY_WORKERS);
  return next.concat(workers.slice(0, MANY_WORKERS - next.length)).filter((ws) => running.has(ws));
}
