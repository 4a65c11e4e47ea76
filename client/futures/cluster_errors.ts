/** Task errors that the cluster raises, as opposed to errors that the task's own code throws. */

import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import { TaskError } from "./errors.ts";

/** Extracts the last dead worker from the error message of either scheduler, ours or Dask's. */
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
  /** The error code: always `"KILLED_WORKER"`. */
  override readonly code: string = "KILLED_WORKER";
  /** Address of the last worker that died, if the scheduler's message names it. */
  readonly lastWorker: Address | undefined;

  /** Not for user code: the client creates these errors. */
  constructor(key: Key, message: string, options?: ErrorOptions) {
    super(key, "KilledWorker", message, options);
    this.lastWorker = LAST_WORKER.exec(message)?.[1] as Address | undefined;
  }
}

/**
 * A task run exceeded the `timeout` of `Client.with`, and was stopped. `message` names the task and the
 * limit; `cause` is the error that the task threw when its signal was aborted, if any.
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
  /** The error code: always `"TASK_TIMEOUT"`. */
  override readonly code: string = "TASK_TIMEOUT";
  /** The timeout in milliseconds. */
  declare readonly timeout: number;

  /** Not for user code: the client creates these errors. */
  constructor(key: Key, message: string, options?: ErrorOptions) {
    super(key, "TaskTimeoutError", message, options);
  }
}

/**
 * No worker could run the task within `distributed.scheduler.no-workers-timeout`: either there was none, or
 * none met the task's restrictions. `message` says which. Source: `NoWorkerError` in
 * `distributed/scheduler.py`.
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
  /** The error code: always `"NO_WORKER"`. */
  override readonly code: string = "NO_WORKER";

  /** Not for user code: the client creates these errors. */
  constructor(key: Key, message: string, options?: ErrorOptions) {
    super(key, "NoWorkerError", message, options);
  }
}

/**
 * The thread that ran the task exited before the task finished: it called `Deno.exit`, or ran out of memory.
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
  /** The error code: always `"THREAD_ENDED"`. */
  override readonly code: string = "THREAD_ENDED";

  /** Not for user code: the client creates these errors. */
  constructor(key: Key, message: string, options?: ErrorOptions) {
    super(key, "ThreadEndedError", message, options);
  }
}

/**
 * The process that ran the task exited before the task finished, on a worker that runs tasks in processes.
 * `message` gives the reason, if it is known.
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
  /** The error code: always `"PROCESS_ENDED"`. */
  override readonly code: string = "PROCESS_ENDED";

  /** Not for user code: the client creates these errors. */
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
  /** The error code: always `"FUNCTION_LOAD"`. */
  override readonly code: string = "FUNCTION_LOAD";

  /** Not for user code: the client creates these errors. */
  constructor(key: Key, message: string, options?: ErrorOptions) {
    super(key, "FunctionLoadError", message, options);
  }
}

/**
 * The task requested permissions that its worker does not grant (`--task-permissions`), or that Deno can't
 * enforce. `message` names them.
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
  /** The error code: always `"TASK_PERMISSION"`. */
  override readonly code: string = "TASK_PERMISSION";

  /** Not for user code: the client creates these errors. */
  constructor(key: Key, message: string, options?: ErrorOptions) {
    super(key, "TaskPermissionError", message, options);
  }
}

/** The cluster error classes by name. */
const CLUSTER_ERRORS = {
  KilledWorker,
  TaskTimeoutError,
  NoWorkerError,
  NoValidWorkerError: NoWorkerError, // Dask's name when workers exist, but none is eligible
  ThreadEndedError,
  ProcessEndedError,
  FunctionLoadError,
  TaskPermissionError,
};

/** Returns the cluster error class with this name; undefined if there is none. */
export function clusterErrorClass(
  name: string,
): (new (key: Key, message: string, options?: ErrorOptions) => TaskError) | undefined {
  return Object.hasOwn(CLUSTER_ERRORS, name)
    ? CLUSTER_ERRORS[name as keyof typeof CLUSTER_ERRORS]
    : undefined;
}
