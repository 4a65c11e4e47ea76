/** `currentTask()`: lets a running task read its key, attempt, worker and signal, and pass on a wait. */

import { DistributedError } from "../../internal/errors.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";

/** Information about a running task; see {@linkcode currentTask}. */
export interface CurrentTask {
  /** The task's key, unique in the cluster. */
  readonly key: Key;
  /** Number of this run, from 1; it grows with each retry. In a step of a Bag with options: of this row. */
  readonly attempt: number;
  /** Address of the worker that runs the task. */
  readonly worker: Address;
  /**
   * Aborted when the task is cancelled or exceeds its `timeout`. The task then has a grace period
   * (`distributed.worker.cancel-grace`, 1 s) to clean up; its return value is ignored. A loop that never
   * yields to the event loop must read `currentTask().signal.aborted` again in each iteration. In a step
   * of a Bag with options, each call has its own signal, which the step's `timeout` aborts too.
   */
  readonly signal: AbortSignal;
  /**
   * Passes on the wait that a server asks for. Until it is over, this task or row is not retried, and nothing
   * starts under its `rate` or `concurrency`, in the whole cluster. It returns at once: throw an error
   * afterwards to get a retry.
   *
   * It takes a response, or the value of the header `Retry-After`: seconds, or an HTTP date. A response may
   * also have a used-up `RateLimit`. Without a value it does nothing, and for a malformed one it logs a
   * warning.
   *
   * ```ts
   * import { Client, currentTask } from "jsr:@dask/distributed";
   *
   * async function download(url: string): Promise<string> {
   *   const { signal, retryAfter } = currentTask();
   *   const response = await fetch(url, { signal });
   *   const text = await response.text();
   *   if (response.ok) return text;
   *   retryAfter(response);
   *   throw new Error(`HTTP ${response.status} from ${url}`);
   * }
   *
   * await using client = await Client.connect();
   * const polite = client.with({ rate: "20/s", retries: { times: 3 } });
   * console.log(await polite.submit(download, "data:,a").result()); // a
   * ```
   *
   * @throws {RangeError} If the wait is longer than an hour. Nothing is delayed then.
   * @throws {TypeError} If the argument is of another type, such as a number.
   */
  readonly retryAfter: (response: Pick<Response, "headers"> | string | null | undefined) => void;
}

/**
 * Global key of the function that finds the running task. It is global because a task's module may import a
 * different copy of this package than its worker runs.
 */
const PLACE = Symbol.for("@dask/distributed/currentTask");
/**
 * Like `PLACE`, for the tasks that `Client.replay` calls. A test cluster may use `PLACE` in the same thread.
 */
const REPLAYS = Symbol.for("@dask/distributed/replayedTask");

/** Key of the function, on a task, that finds the call within the task to which the calling code belongs. */
const CALLS = Symbol.for("@dask/distributed/currentCall");

/** Returns the task that runs in this thread at the moment, if there is one. */
type FindTask = () => CurrentTask | undefined;

/** Lets {@linkcode currentTask} find tasks in this thread. */
export function announceTasks(find: FindTask): void {
  Object.defineProperty(globalThis, PLACE, { value: find });
}

/** Lets {@linkcode currentTask} find the tasks that are replayed in this thread. */
export function announceReplays(find: FindTask): void {
  const before = Reflect.get(globalThis, REPLAYS) as FindTask | undefined; // of another copy of this package
  Object.defineProperty(globalThis, REPLAYS, { value: () => find() ?? before?.(), configurable: true });
}

/** Makes {@linkcode currentTask} return what `find` returns in place of `task`, unless that is undefined. */
export function announceCalls(task: CurrentTask, find: FindTask): void {
  Object.defineProperty(task, CALLS, { value: find, configurable: true });
}

/**
 * Returns the calling task. Works after an `await`, and while other tasks run in the same thread.
 *
 * Functions that are sent to workers as source can call it without importing it on the worker. Task modules
 * import it as usual.
 *
 * ```ts
 * import { Client, currentTask } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const name = client.with({ key: "who-am-i" }).submit(() => {
 *   const { key, attempt, signal } = currentTask();
 *   return `${key}, run ${attempt}, ${signal.aborted ? "aborted" : "running"}`;
 * });
 * console.log(await name.result()); // who-am-i, run 1, running
 * ```
 *
 * @throws {DistributedError} With code `"NO_TASK"`, if it is called outside a task.
 */
export function currentTask(): CurrentTask {
  const find = Reflect.get(globalThis, PLACE) as FindTask | undefined;
  const task = find?.() ?? (Reflect.get(globalThis, REPLAYS) as FindTask | undefined)?.();
  if (task !== undefined) return (Reflect.get(task, CALLS) as FindTask | undefined)?.() ?? task;
  throw new DistributedError(
    "NO_TASK",
    "There is no current task: currentTask() works only in code that a worker runs as a task",
  );
}
