/**
 * Finds folds, such as `sum = add(sum, load(i))`, that have fallen behind the tasks that make their inputs.
 *
 * A queued task that waits on a worker takes the thread between two steps. So a fold would make one step for
 * each task of that thread, while all threads make inputs.
 *
 * @module
 */

import type { TaskState } from "../model/task_state.ts";
import type { WorkerState } from "../model/worker_state.ts";

/** Number of further steps whose inputs must be there for a fold to count as late. */
const LATE_STEPS = 2;
/** Shorter tasks would lose too much by a round trip between each two. */
const LONG_SECONDS = 0.01;
/** Smaller inputs may pile up: the thread would be idle while a step fetches one. */
const BYTES_MIN = 64 * 1024;
/** Maximum number of a worker's tasks that are looked at: the last ones. */
const EXAMINED_MAX = 32;

/** Whether a queued task would hold up a late fold by waiting on this worker. */
export function delaysFold(queued: TaskState, ws: WorkerState): boolean { // hot: per task
  const { largestBytes, prefix } = queued.group;
  return largestBytes >= BYTES_MIN && queued.dependents.size > 0 && prefix.durationAverage >= LONG_SECONDS &&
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
