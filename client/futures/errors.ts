/** The errors that Futures and other client calls reject with. */

import { CommClosed } from "../../comm/core/errors.ts";
import { DistributedError } from "../../internal/errors.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import { keyText } from "../../protocol/msgpack/canonical_keys.ts";

/** Marks the errors that come from tasks. */
export const OF_TASK = Symbol("error of a task");

/**
 * Identifies the task that raised a {@linkcode TaskError}, even if the error has its own fields of these
 * names.
 *
 * ```ts
 * import { Client, TaskError } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const future = client.submit(async () => (await import("node:fs")).readFileSync("/no/such/file"));
 * const error = await future.exception();
 * if (error instanceof TaskError) console.log(error.remoteTask.key === future.key); // true
 * ```
 */
export interface RemoteTask {
  /** Key of the task that raised the error. Its dependents fail with the same error. */
  readonly key: Key;
  /** The dependency path from the failed task to the requested one. The middle of a long path is omitted. */
  readonly path: readonly Key[];
  /** Address of the worker on which the error was raised; absent if the scheduler raised it. */
  readonly worker?: Address;
  /** Number of the attempt that raised the error, from 1; absent if unknown. */
  readonly attempt?: number;
  /**
   * Position of the task that raised the error in its `map` or `mapStream`, from 0; absent for other tasks.
   */
  readonly index?: number;
}

/**
 * A task failed. This error has the name, message, stack, `cause`, `errors` and own fields, such as `code`,
 * of the error in the task. It is also an instance of the remote error's class if the client has that class:
 * a global, one of `Deno.errors`, or one passed to {@linkcode registerErrorClass}. So `error instanceof
 * RangeError` works. Otherwise it is an instance of the nearest known base class.
 *
 * The stack refers to the user's source files, if the function can be found there. Otherwise it gives the
 * line within the function as it was sent, and where the function was submitted. The last line names the
 * task, because Deno prints only the stack of an uncaught error.
 *
 * ```ts
 * import { Client, TaskError } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const future = client.submit((text: string) => JSON.parse(text), "{");
 * try {
 *   await future.result();
 * } catch (error) {
 *   console.log(error instanceof SyntaxError); // true
 *   console.log(error instanceof TaskError && error.remoteName); // SyntaxError
 * }
 * ```
 */
export class TaskError extends DistributedError {
  /** The task that raised the error, its worker, and the dependency path to the requested task. */
  declare readonly remoteTask: RemoteTask;
  /** Same as `remoteTask.key`, unless the error in the task has a `key` of its own, of any type. */
  readonly key: unknown;
  /** Class of the remote error, such as `"RangeError"` or Python's `"ValueError"`. */
  readonly remoteName: string;
  /** Same as `remoteTask.path`, unless the error has a `path` of its own, as those of `node:fs` do. */
  declare readonly path: unknown;
  /** Same as `remoteTask.worker`, unless the error has a `worker` of its own. */
  declare readonly worker?: unknown;
  /** Same as `remoteTask.attempt`, unless the error has an `attempt` of its own. */
  declare readonly attempt?: unknown;
  /** Same as `remoteTask.index`, unless the error has an `index` of its own. */
  declare readonly index?: unknown;
  /**
   * If a function of a Bag threw: the row, or the batch, that it was given, unless that has more than 100 kB
   * or the error has a `row` of its own. It is not enumerable, so it is not printed with the error.
   */
  declare readonly row?: unknown;
  /** Only the own properties of the error that the task threw, without those that the client adds. */
  declare readonly remoteFields: Readonly<Record<string, unknown>>;

  /** Not for user code: the client creates these errors. */
  constructor(key: Key, remoteName: string, message: string, options?: ErrorOptions) {
    super("TASK_ERROR", message, options);
    this.message = message; // exactly the task's message
    this.key = keyText(key);
    this.remoteName = remoteName;
  }

  /** True for every error that comes from a task, whatever its class. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    if (this !== TaskError) return Function.prototype[Symbol.hasInstance].call(this, value);
    return typeof value === "object" && value !== null && OF_TASK in value;
  }
}

Object.defineProperty(TaskError.prototype, OF_TASK, { value: true });

/**
 * A task was cancelled, its Future was released, or the client was closed.
 *
 * ```ts
 * import { CancelledError, Client } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const future = client.submit(() => new Promise<never>(() => {}));
 * await future.cancel();
 * const error = await future.result().catch((reason: unknown) => reason);
 * console.log(error instanceof CancelledError, future.status); // true cancelled
 * ```
 */
export class CancelledError extends DistributedError {
  /** Key of the task. */
  readonly key: Key;

  /** Not for user code: the client creates these errors. */
  constructor(key: Key, reason: string | undefined) {
    super("CANCELLED", `Task "${keyText(key)}" was cancelled${reason === undefined ? "" : `: ${reason}`}`);
    this.key = keyText(key) as Key;
  }
}

/**
 * The scheduler is gone, or the client was closed. This is final: the client's Futures are cancelled, and a
 * new client is needed. If only the connection broke, the client first tries to reconnect
 * ({@linkcode ClientOptions.reconnect}).
 *
 * ```ts
 * import { Client, SchedulerClosed } from "jsr:@dask/distributed";
 *
 * const client = await Client.connect();
 * await client.close();
 * try {
 *   client.submit((x: number) => x + 1, 1);
 * } catch (error) {
 *   console.log(error instanceof SchedulerClosed); // true
 * }
 * ```
 */
export class SchedulerClosed extends CommClosed {
  /** The error code: always `"SCHEDULER_CLOSED"`. */
  override readonly code: string = "SCHEDULER_CLOSED";

  /** Not for user code: the client creates these errors. */
  constructor(address: Address, message: string, options?: ErrorOptions) {
    super(address, message, options);
  }
}
