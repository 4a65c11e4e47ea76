/**
 * Which tasks may go to another worker than `placement.ts` chose, and which workers are compared for them.
 *
 * @module
 */

import type { SchedulerMachine } from "../model/machine.ts";
import { MANY_WORKERS } from "./placement.ts";
import type { Pool } from "../model/pool.ts";
import type { WorkerState } from "../model/worker_state.ts";

/** Whether work stealing is on, and all workers reach each other. */
export function mayMoveTasks(m: SchedulerMachine): boolean {
  return m.stealingInterval !== Infinity && m.reach.isWhole(m.now);
}

/** Returns the running workers; of many, those whose turn it is. */
export function workersInTurn({ running, workers, placements }: Pool): Iterable<WorkerState> {
  if (workers.length <= MANY_WORKERS) return running;
  const begin = placements % workers.length;
  const next = workers.slice(begin, begin + MANY_WORKERS);
  return next.concat(workers.slice(0, MANY_WORKERS - next.length)).filter((ws) => running.has(ws));
}
