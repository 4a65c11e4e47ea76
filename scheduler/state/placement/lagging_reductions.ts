/**
 * Detects folds, such as `sum = add(sum, load(i))`, that lag behind the tasks that produce their inputs.
 *
 * Suppose that a queued `load` task is sent to the worker that runs the fold, and waits there. It then takes
 * the thread as soon as one step of the fold ends, before the next step arrives. So the fold advances by only
 * one step for each `load` on that thread, while all threads keep producing inputs, which pile up.
 */

import type { TaskState } from "../model/task_state.ts";
import type { WorkerState } from "../model/worker_state.ts";

/**
 * A fold (a chain such as `sum = add(sum, load(i))`) counts as lagging if the inputs for this number of its
 * next steps are already computed.
 */
const LATE_STEPS = 2;
/**
 * Minimum duration, in seconds, of a queued task that is held back for the sake of a fold. For shorter tasks,
 * the extra round trip would cost too much.
 */
const LONG_SECONDS = 0.01;
/**
 * Minimum size, in bytes, of a fold's inputs for queued tasks to be held back. Smaller inputs are allowed to
 * pile up, because holding tasks back leaves the thread idle while a step of the fold fetches its input.
 */
const BYTES_MIN = 64 * 1024;
/** Maximum number of a worker's most recent tasks that are examined. */
const EXAMINED_MAX = 32;

/**
 * Whether sending a queued task to this worker would delay a fold (a chain of accumulating tasks) that
 * already lags behind its inputs.
 */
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
