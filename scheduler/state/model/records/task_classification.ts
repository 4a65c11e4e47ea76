/**
 * Classifies tasks for placement: whether a task is unconstrained or root-ish. These tests need only
 * the task itself; `placement/constraints.ts` matches tasks with workers.
 */

import { assert } from "../../../../internal/assert.ts";
import type { WorkerPool } from "./worker_pool.ts";
import { inputBytes, type TaskState } from "./task_state.ts";

/**
 * A task that Dask marks as a data producer counts as root-ish only if its inputs have at most this number of
 * bytes. Dask has no such limit.
 */
const PRODUCER_INPUT_BYTES_MAX = 2 ** 16;
/** Roughly the bytes that any task takes on a worker. Smaller arguments make no difference. */
const TASK_OVERHEAD_BYTES = 4096;

/** Returns the pool of workers that can run a task. */
export function poolOf(ts: TaskState): WorkerPool {
  assert(ts.pool !== null, "Scattered data cannot be placed like a task");
  return ts.pool;
}

/**
 * Whether a task declares no resources and names no workers, not even loosely. Only such tasks are queued, or
 * sent ahead of their inputs.
 */
export function isUnconstrained(ts: TaskState): boolean { // hot: per task
  return ts.restrictions === null && ts.resources === null;
}

/**
 * Whether a task's arguments outweigh its inputs. Workers can't spill arguments, so such tasks must not all
 * be sent at once. Python's tasks follow Dask's rules.
 */
function carriesItsData(ts: TaskState): boolean { // hot: per task
  const { argumentBytes } = ts;
  return argumentBytes > TASK_OVERHEAD_BYTES && poolOf(ts).runtime !== "python" &&
    argumentBytes > inputBytes(ts);
}

/** Whether a task loads data, or has few inputs and many siblings. It is queued until a worker has room. */
export function isRootish(ts: TaskState): boolean {
  if (!isUnconstrained(ts) || !ts.isQueueable || ts.isActor) return false;
  const { size, isLarge, dependencies, rules } = ts.group;
  // Group size is ignored for data producers: each of many input files can form a small group of its own.
  if (ts.producesData && inputBytes(ts) <= PRODUCER_INPUT_BYTES_MAX) return true;
  if (carriesItsData(ts)) return true;
  if ((size <= poolOf(ts).nthreads * 2 && !isLarge) || dependencies.length >= rules.rootishGroups) {
    return false;
  }
  let tasks = 0;
  for (const group of dependencies) tasks += group.size;
  return tasks < rules.rootishTasks;
}
