/**
 * What a running task can learn about itself.
 *
 * @module
 */

import { DistributedError } from "../../internal/errors.ts";
import type { Address, Key } from "../../protocol/messages/types/common.ts";

/** Facts about a running task; see {@linkcode currentTask}. */
export interface CurrentTask {
  /** Its key, unique in the cluster. */
  readonly key: Key;
  /** Number of this run, from 1; it grows with each retry after a failure. */
  readonly attempt: number;
  /** Address of the worker that runs it. */
  readonly worker: Address;
  /**
   * Aborted when the task is to end: because it was cancelled, or because its `timeout` is over. The task
   * then has a grace period (`distributed.worker.cancel-grace`, 1 s) to leave things in order; what it
   * returns is not used. In a function that does not return to the event loop, read it anew in each round:
   * `currentTask().signal.aborted`.
   */
  readonly signal: AbortSignal;
}

/**
 * Where a thread says what runs in it. A module of a task can import another copy of this package than its
 * worker runs, so they meet at a global symbol.
 */
const PLACE = Symbol.for("@dask/distributed/currentTask");

/** Returns the task that runs in this thread at the moment, if there is one. */
type FindTask = () => CurrentTask | undefined;

/** Lets {@linkcode currentTask} find tasks in this thread. */
export function announceTasks(find: FindTask): void {
  Object.defineProperty(globalThis, PLACE, { value: find });
}

/**
 * Returns the task that calls it, also after an `await`, and if others run in the same thread.
 *
 * Functions that are sent to workers can call it like a global, as if they took it from the scope around
 * them. Modules of tasks import it as programs do.
 *
 * ```ts
 * import { Client, currentTask } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const name = client.with({ key: "who-am-i" }).submit(() => {
 *   const { key, attempt, signal } = currentTask();
 *   return `${key}, run ${attempt}, ${signal.aborted ? "to end" : "wanted"}`;
 * });
 * console.log(await name.result()); // who-am-i, run 1, wanted
 * ```
 *
 * @throws {DistributedError} With code `"NO_TASK"`, if no task calls it.
 */
export function currentTask(): CurrentTask {
  const find = Reflect.get(globalThis, PLACE) as FindTask | undefined;
  const task = find?.();
  if (task !== undefined) return task;
  throw new DistributedError(
    "NO_TASK",
    "There is no current task: only functions that a worker runs as tasks, and what they call, can ask for it",
  );
}
