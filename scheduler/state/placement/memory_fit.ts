/**
 * Compares the size of a task with the memory limits of workers. The scheduler fails a task only if it can't
 * fit anywhere. Closer to the limit, the worker decides, because it knows whether the function needs a copy
 * of its inputs. The scheduler then only makes sure that no larger worker could have run the task.
 */

import { inputBytes, type TaskState } from "../model/records/task_state.ts";
import type { WorkerState } from "../model/records/worker_state.ts";

/** The largest part of a worker's limit that a task can take twice, beside the idle process. */
const SAFE_SHARE = 1 / 3;
/** Limits within this factor count as equal, because machines of one type report slightly different sizes. */
const SAME_SIZE = 1.1;

/** Whether a worker is killed at its limit, and refuses the tasks that would take it there. */
function enforcesLimit(ws: WorkerState): boolean { // hot: per task
  return ws.memoryLimit > 0 && (ws.info.nanny ?? null) !== null && ws.pool.runtime !== "python";
}

/** Returns the bytes of a task's inputs, and also of its arguments if the worker enforces its limit. */
export function bytesOn(ts: TaskState, ws: WorkerState): number { // hot: per task
  return inputBytes(ts) + (enforcesLimit(ws) ? ts.argumentBytes : 0);
}

/** Whether a task is within a worker's memory limit. */
export function fitsInMemory(ts: TaskState, ws: WorkerState): boolean { // hot: per task
  return ws.memoryLimit === 0 || bytesOn(ts, ws) <= ws.memoryLimit;
}

/** Whether a worker might refuse a task for lack of memory. */
export function mayBeRefused(ts: TaskState, ws: WorkerState): boolean { // hot: per task
  return enforcesLimit(ws) && bytesOn(ts, ws) > ws.memoryLimit * SAFE_SHARE;
}

/** Whether `other` has a clearly higher memory limit than `ws`, or none. */
export function isLarger(other: WorkerState, ws: WorkerState): boolean {
  return (other.memoryLimit || Infinity) > (ws.memoryLimit || Infinity) * SAME_SIZE;
}
