/**
 * Lets this package's own long tasks, those of Bags, consult the memory governor of their thread while they
 * run. Outside a worker's thread there is no limit.
 */

import { readAheadBudget } from "./policy.ts";

/** Returns a clause for the error of a task that does not fit, given the bytes that its thread holds. */
export type DescribeNeed = (heldBytes: number) => string;

/** What a thread's governor offers to the running task. */
export interface TaskMemory {
  /** Returns how many bytes the task may decode at once, if it could do with less. */
  readAheadBytes(): number;
  /**
   * Collects the thread's garbage if there is a lot. Cheap enough to call for each batch of rows.
   *
   * @param nbytes What the task is about to allocate.
   * @throws {RangeError} With the code `"INPUTS_TOO_LARGE"`, if the task would get its process killed.
   */
  check(nbytes: number, describe: DescribeNeed): void;
}

/** The memory of the task that runs in this thread. */
export let taskMemory: TaskMemory = { readAheadBytes: () => readAheadBudget(Infinity, 1), check: () => {} };

/** Sets {@linkcode taskMemory}. */
export function announceMemory(memory: TaskMemory): void {
  taskMemory = memory;
}
