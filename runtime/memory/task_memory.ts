/**
 * Lets this package's own long tasks, those of Bags and Tables, consult the memory governor of their thread
 * while they run. Outside a worker's thread there is no limit.
 */

import { nativeBudget, readAheadBudget } from "./policy.ts";

/** Returns a clause for the error of a task that does not fit, given the bytes that its thread holds. */
export type DescribeNeed = (heldBytes: number) => string;

/** What a native library that spills to disk may use in one thread. Sizes are in bytes. */
export interface NativeShare {
  readonly bytes: number;
  /** The memory limit of the process; `Infinity` for none. */
  readonly limit: number;
  /** The limit on its files; undefined for none. */
  readonly diskBytes?: number | undefined;
}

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
  /** Returns this thread's part of the worker's memory and disk. */
  nativeShare(): NativeShare;
  /**
   * Waits until the worker has made room for `nbytes` that native code may allocate.
   *
   * @throws {RangeError} With the code `"INPUTS_TOO_LARGE"`, if they would get its process killed.
   */
  reserve(nbytes: number, describe: () => string): void;
}

/** The memory of the task that runs in this thread. */
export let taskMemory: TaskMemory = {
  readAheadBytes: () => readAheadBudget(Infinity, 1),
  check: () => {},
  nativeShare: () => ({ bytes: nativeBudget(Infinity, 1), limit: Infinity }),
  reserve: () => {},
};

/** Sets {@linkcode taskMemory}. */
export function announceMemory(memory: TaskMemory): void {
  taskMemory = memory;
}
