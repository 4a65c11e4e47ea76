/**
 * Errors that a client's waits reject with.
 *
 * @module
 */

import { CommClosed } from "../../comm/core/errors.ts";
import { DistributedError } from "../../internal/errors.ts";
import type { Address, Key } from "../../protocol/messages/types/common.ts";
import { keyText } from "../../protocol/msgpack/keys.ts";

/** Marks the errors that come from tasks. */
export const OF_TASK = Symbol("error of a task");

/**
 * The task that raised a {@linkcode TaskError}, whatever fields the error itself has.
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
  /** Its key. Tasks that depend on it fail with the same error. */
  readonly key: Key;
  /** Keys from this task to the one that was asked for. A long path lacks its middle. */
  readonly path: readonly Key[];
  /** Address of the worker on which the error was raised; absent if the scheduler raised it. */
  readonly worker?: Address;
  /** Number of the run that raised it, from 1; absent if unknown. */
  readonly attempt?: number;
}

/**
 * A task failed. This error has the name, message, stack, `cause`, `errors` and own fields, such as `code`,
 * of the error in the task. It is also an instance of the remote error's class if this program has that: a
 * global, one of `Deno.errors`, or one given to {@linkcode registerErrorClass}. So `error instanceof
 * RangeError` works. If the program lacks the class, the nearest one above it counts.
 *
 * The stack has lines of the program's own files, if the function can be found there. Otherwise it says that
 * the line is one of the function as it was sent, and where it was submitted. Its last line names the task,
 * as Deno prints nothing but the stack of an uncaught error.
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
  /** Which task raised the error, where, and how that led to the one that was asked for. */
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
  /** The own fields of the error in the task, and no others. */
  declare readonly remoteFields: Readonly<Record<string, unknown>>;

  /** Made by the client. */
  constructor(key: Key, remoteName: string, message: string, options?: ErrorOptions) {
    super("TASK_ERROR", message, options);
    this.message = message; // exactly what the task said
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
  /** Name of the task. */
  readonly key: Key;

  /** Made by the client. */
  constructor(key: Key, reason: string | undefined) {
    super("CANCELLED", `Task "${keyText(key)}" was cancelled${reason === undefined ? "" : `: ${reason}`}`);
    this.key = keyText(key) as Key;
  }
}

/**
 * The scheduler is gone, or the client was closed. This is final: the client's Futures are cancelled, and the
 * program needs a new client. If only the link broke, a client looks for the scheduler first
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
  /** `"SCHEDULER_CLOSED"`. */
  override readonly code: string = "SCHEDULER_CLOSED";

  /** Made by the client. */
  constructor(address: Address, message: string, options?: ErrorOptions) {
    super(address, message, options);
  }
}
