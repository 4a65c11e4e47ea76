/**
 * Workers that were emptied (`retire.ts`), and are still registered. Nobody moves what they get from then on.
 *
 * @module
 */

import type { SchedulerMachine } from "../model/machine.ts";
import type { TaskState } from "../model/task_state.ts";
import type { WorkerState } from "../model/worker_state.ts";
import { poolOf } from "../model/task_traits.ts";
import { isPossibleWorker, possibleWorkers } from "../placement/constraints.ts";

/** Inputs, direct or not, that are searched for a scattered value. A task with more is taken to have one. */
const SEARCHED_MAX = 1000;

/** Whether a worker is to leave, and is not being emptied any more. */
export function isEmptied(m: SchedulerMachine, ws: WorkerState): boolean { // hot: per task
  return ws.status === "closing_gracefully" && !m.retirements.has(ws);
}

/**
 * Whether the result of a task must not be taken from an emptied worker. It would be lost with that worker,
 * and the scattered values that it was made of would have been released by then. An actor would lose
 * its state.
 */
export function mustRunElsewhere(m: SchedulerMachine, ts: TaskState): boolean {
  return (ts.isActor || restsOnData(ts)) && hasOtherWorker(m, ts);
}

/** Whether a task depends on a scattered value, directly or not. */
function restsOnData(ts: TaskState): boolean {
  const found = new Set([ts]);
  for (const task of found) { // also walks what is added
    if (task.isData || found.size > SEARCHED_MAX) return true;
    for (const input of task.dependencies) found.add(input);
  }
  return false;
}

/**
 * Whether a worker that stays may run a task. A paused one counts, as it may have paused because of the
 * copies that it took.
 */
function hasOtherWorker(m: SchedulerMachine, ts: TaskState): boolean {
  const { running, workers } = poolOf(ts);
  return (possibleWorkers(m, ts) ?? running).size > 0 ||
    workers.some((ws) => ws.status === "paused" && isPossibleWorker(m, ts, ws));
}
