/**
 * Detects folds, such as `sum = add(sum, load(i))`, that lag behind the tasks that produce their inputs.
 *
 * A queued task that is already waiting on a worker takes the thread between two steps of the fold. The fold
 * would then advance by one step for each task of that thread, while all threads produce inputs.
 *
 * @module
 */

import type { TaskState } from "../model/task_state.ts";
import type { WorkerState } from "../model/worker_state.ts";

/** Number of further steps whose inputs must be ready for a fold to count as lagging. */
const LATE_STEPS = 2;
/** Minimum seconds of a task that is held back. Shorter tasks would lose too much to the extra round trip. */
const LONG_SECONDS = 0.01;
/**
 * Minimum bytes of a fold's inputs. Smaller ones may pile up, as the thread would idle while a step fetches.
 */
const BYTES_MIN = 64 * 1024;
/** Maximum number of a worker's most recent tasks that are examined. */
const EXAMINED_MAX = 32;

/** Whether a queued task would delay a lagging fold if it were sent to this worker. */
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
