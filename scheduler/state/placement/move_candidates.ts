/**
 * Helpers for the heuristics that override the worker which `placement.ts` chose: whether tasks may move, and
 * which workers to compare.
 *
 * @module
 */

import type { SchedulerMachine } from "../model/state_machine_data.ts";
import { MANY_WORKERS } from "./placement.ts";
import type { Pool } from "../model/worker_pool.ts";
import type { WorkerState } from "../model/worker_state.ts";

/** Whether work stealing is on, and all workers reach each other. */
export function mayMoveTasks(m: SchedulerMachine): boolean {
  return m.stealingInterval !== Infinity && m.reach.isFullyConnected(m.now);
}

/** Returns the running workers; in a large pool, a rotating window of `MANY_WORKERS` of them. */
export function rotatingWorkers({ running, workers, placements }: Pool): Iterable<WorkerState> {
  if (workers.length <= MANY_WORKERS) return running;
  const begin = placements % workers.length;
  const next = workers.slice(begin, begin + MANY_WORKERS);
  return next.concat(workers.slice(0, MANY_WORKERS - next.length)).filter((ws) => running.has(ws));
}
