/**
 * Handles workers that were drained but are still registered. Results that they get from then
 * on are not moved to other workers.
 */

import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import type { TaskState } from "../../model/task_state.ts";
import { poolOf } from "../../model/task_classification.ts";
import { isPossibleWorker, possibleWorkers } from "../../placement/constraints.ts";

/**
 * Maximum number of a task's transitive inputs that are searched for a scattered value. A task with more
 * inputs is assumed to depend on a scattered value.
 */
const SEARCHED_MAX = 1000;

/**
 * Whether a task that finished on a drained worker must run again elsewhere. Its result will be lost when the
 * worker leaves. If the task depends on a scattered value, that value may be released by then, so the result
 * could not be recomputed. If the task is an actor, its state would be lost.
 */
export function wouldBeLost(m: SchedulerMachine, ts: TaskState): boolean {
  return (ts.isActor || dependsOnScatteredValue(ts)) && hasOtherWorker(m, ts);
}

/** Whether a task depends on a scattered value, directly or not. */
function dependsOnScatteredValue(ts: TaskState): boolean {
  const found = new Set([ts]);
  for (const task of found) { // also visits tasks added during the loop
    if (task.isData || found.size > SEARCHED_MAX) return true;
    for (const input of task.dependencies) found.add(input);
  }
  return false;
}

/**
 * Whether some worker that is not retiring may run a task. Paused workers count, too, because a worker may
 * pause briefly after it takes over the results of a retiring worker.
 */
function hasOtherWorker(m: SchedulerMachine, ts: TaskState): boolean {
  const { running, workers } = poolOf(ts);
  return (possibleWorkers(m, ts) ?? running).size > 0 ||
    workers.some((ws) => ws.status === "paused" && isPossibleWorker(m, ts, ws));
}
