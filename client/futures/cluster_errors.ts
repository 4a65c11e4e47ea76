/**
 * Errors of tasks that the cluster raises, and not the code of the task.
 *
 * @module
 */

import type { Address, Key } from "../../protocol/messages/types/common.ts";
import { TaskError } from "./errors.ts";

/** The worker that died last, in the words of our schedulers, and of Dask's. */
const LAST_WORKER = /The last (?:one|worker that attempt to run the task) was (\S+?)\.(?:\s|$)/;

/**
 * Too many workers died while they ran this task.
 *
 * ```ts
 * import { Client, KilledWorker } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const error = await client.submit((x: number) => x + 1, 1).exception();
 * if (error instanceof KilledWorker) console.error(`Look at the log of ${error.lastWorker}`);
 * console.log(error); // undefined
 * ```
 */
export class KilledWorker extends TaskError {
  /** `"KILLED_WORKER"`. */
  override readonly code: string = "KILLED_WORKER";
  /** Address of the last worker that died, if the scheduler's message names it. */
  readonly lastWorker: Address | undefined;

  /** Made by the client. */
  constructor(key: Key, message: string, options?: ErrorOptions) {
    super(key, "KilledWorker", message, options);
    this.lastWorker = LAST_WORKER.exec(message)?.[1] as Address | undefined;
  }
}

/**
 * A run of a task took longer than the `timeout` of `Client.with`, and was stopped. `message` names the task
 * and the time; `cause` is what the task threw when it was told to end, if anything.
 *
 * ```ts
 * import { Client, TaskTimeoutError } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const endless = client.with({ timeout: "0.1s" }).submit(() => {
 *   for (;;);
 * });
 * const error = await endless.exception();
 * if (error instanceof TaskTimeoutError) console.log(error.timeout); // 100
 * ```
 */
export class TaskTimeoutError extends TaskError {
  /** `"TASK_TIMEOUT"`. */
  override readonly code: string = "TASK_TIMEOUT";
  /** The time-out in milliseconds. */
  declare readonly timeout: number;

  /** Made by the client. */
  constructor(key: Key, message: string, options?: ErrorOptions) {
    super(key, "TaskTimeoutError", message, options);
  }
}

/**
 * No worker could run the task within `distributed.scheduler.no-workers-timeout`: none was there, or none had
 * what the task needs. `message` says which. Source: `NoWorkerError` in `distributed/scheduler.py`.
 *
 * ```ts
 * import { Config, LocalCluster, NoWorkerError } from "jsr:@dask/distributed";
 *
 * const config = new Config().with({ "distributed.scheduler.no-workers-timeout": "0.1s" });
 * await using cluster = await LocalCluster.start({ config });
 * await using client = await cluster.connectClient();
 * const error = await client.with({ resources: { GPU: 1 } }).submit(() => 1).exception();
 * console.log(error instanceof NoWorkerError); // true
 * ```
 */
export class NoWorkerError extends TaskError {
  /** `"NO_WORKER"`. */
  override readonly code: string = "NO_WORKER";

  /** Made by the client. */
  constructor(key: Key, message: string, options?: ErrorOptions) {
    super(key, "NoWorkerError", message, options);
  }
}

/**
 * The thread that ran the task ended before the task did: it called `Deno.exit`, or ran out of memory.
 * `message` says which. Other tasks are not affected.
 *
 * ```ts
 * import { Client, ThreadEndedError } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const error = await client.submit(() => Deno.exit(3)).exception();
 * console.log(error instanceof ThreadEndedError); // true
 * ```
 */
export class ThreadEndedError extends TaskError {
  /** `"THREAD_ENDED"`. */
  override readonly code: string = "THREAD_ENDED";

  /** Made by the client. */
  constructor(key: Key, message: string, options?: ErrorOptions) {
    super(key, "ThreadEndedError", message, options);
  }
}

/**
 * The process that ran the task ended before the task did, on a worker that runs tasks in processes.
 * `message` says why, as far as that is known.
 *
 * ```ts
 * // needs --allow-run
 * import { LocalCluster, ProcessEndedError } from "jsr:@dask/distributed";
 *
 * await using cluster = await LocalCluster.start({ nWorkers: 1, executor: "processes" });
 * await using client = await cluster.connectClient();
 * const error = await client.submit(() => Deno.exit(3)).exception();
 * console.log(error instanceof ProcessEndedError); // true
 * ```
 */
export class ProcessEndedError extends TaskError {
  /** `"PROCESS_ENDED"`. */
  override readonly code: string = "PROCESS_ENDED";

  /** Made by the client. */
  constructor(key: Key, message: string, options?: ErrorOptions) {
    super(key, "ProcessEndedError", message, options);
  }
}

/**
 * A worker could not load the function of the task: the module can't be imported there, has changed, or has
 * no such export. `cause` is the error of the import, if there is one.
 *
 * ```ts
 * import { Client, FunctionLoadError, remoteModule } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const { shout } = remoteModule<{ shout(text: string): string }>("node:path");
 * const error = await client.submit(shout, "a").exception();
 * console.log(error instanceof FunctionLoadError); // true
 * ```
 */
export class FunctionLoadError extends TaskError {
  /** `"FUNCTION_LOAD"`. */
  override readonly code: string = "FUNCTION_LOAD";

  /** Made by the client. */
  constructor(key: Key, message: string, options?: ErrorOptions) {
    super(key, "FunctionLoadError", message, options);
  }
}

/**
 * The task asked for permissions that its worker does not give (`--task-permissions`). `message` names them.
 *
 * ```ts
 * // needs --allow-run
 * import { LocalCluster, TaskPermissionError } from "jsr:@dask/distributed";
 *
 * await using cluster = await LocalCluster.start({
 *   nWorkers: 1,
 *   executor: "processes",
 *   taskPermissions: "read",
 * });
 * await using client = await cluster.connectClient();
 * const error = await client.with({ permissions: "net" }).submit(() => 1).exception();
 * console.log(error instanceof TaskPermissionError); // true
 * ```
 */
export class TaskPermissionError extends TaskError {
  /** `"TASK_PERMISSION"`. */
  override readonly code: string = "TASK_PERMISSION";

  /** Made by the client. */
  constructor(key: Key, message: string, options?: ErrorOptions) {
    super(key, "TaskPermissionError", message, options);
  }
}

/** The classes by name. */
const CLUSTER_ERRORS = {
  KilledWorker,
  TaskTimeoutError,
  NoWorkerError,
  NoValidWorkerError: NoWorkerError, // Dask's name, if there are workers, and none may run it
  ThreadEndedError,
  ProcessEndedError,
  FunctionLoadError,
  TaskPermissionError,
};

/** Returns the class that errors of this name have if they come from a task; undefined if it is not ours. */
export function clusterErrorClass(
  name: string,
): (new (key: Key, message: string, options?: ErrorOptions) => TaskError) | undefined {
  return Object.hasOwn(CLUSTER_ERRORS, name)
    ? CLUSTER_ERRORS[name as keyof typeof CLUSTER_ERRORS]
    : undefined;
}
