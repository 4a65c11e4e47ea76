/**
 * Checks users' task options, and converts them to annotations of a graph.
 *
 * @module
 */

import { timeoutMs } from "../../internal/async/deadline.ts";
import { wrongArgument } from "../../internal/errors.ts";
import { BOOLEAN, FINITE, type Kind, SIGNAL, TIMEOUT } from "../../internal/options/kinds.ts";
import { checkOptions, type Kinds } from "../../internal/options/options.ts";
import type { GraphAnnotations } from "../../protocol/messages/streams/client_scheduler.ts";
import { KEY, OWN_ANNOTATIONS, PLACES, RESOURCES } from "../../protocol/messages/types/names.ts";
import {
  PERMISSIONS,
  permissionsFrom,
  type TaskPermissions,
} from "../../protocol/messages/types/permissions.ts";
import { checkRetries, RETRIES, retryAnnotations, type RetryPolicy } from "./retry_policy.ts";
import { SPAN, type TaskSpan } from "./span.ts";

/**
 * Where and how tasks run; see `Client.with`. The options apply to new tasks: a task with the same key that a
 * client already needs keeps its own.
 *
 * `scatter` uses `key`, `pure` (as its `hash`), `signal`, and `workers` unless other workers are allowed.
 * `gather` uses `signal`. `run` uses `workers`, `timeout` and `signal`. For `actor` they apply to the task
 * that makes it; `permissions` count for its calls, too, and `timeout` and `signal` end the wait for each.
 */
export interface TaskOptions {
  /**
   * Key of the task, unique in the cluster; for `map` and `scatter` the beginning of the keys. Default: the
   * function's name, followed by a hash of the function and its arguments if `pure`, else by random
   * characters.
   */
  key?: string;
  /**
   * Whether the function returns the same result for the same arguments. If so, calls with the same arguments
   * share one key and are computed once, as long as a client needs the result. Set it to `false` for
   * functions that are random, depend on time, or have effects. Default: true, unless an actor is among the
   * arguments.
   */
  pure?: boolean;
  /**
   * Addresses, names or hosts of the workers that may run the tasks. Default: any. Write addresses and hosts
   * as `schedulerInfo` has them: unlike in Dask, a host name is not resolved.
   */
  workers?: readonly string[];
  /** Whether other workers may run the tasks if none of `workers` can. Default: false. */
  allowOtherWorkers?: boolean;
  /** Tasks with a higher number run earlier. Default: 0. */
  priority?: number;
  /**
   * Number of times that a failing task is run again, at once; or a {@linkcode RetryPolicy}, which waits in
   * between, and can leave out errors that would come again. Default: 0.
   */
  retries?: number | RetryPolicy;
  /**
   * Abstract resources that each task needs while it runs, such as `{ GPU: 1 }`. Only workers that have them
   * run it, as long as enough is free (`resources` of `Worker.start`, `--resources`). Amounts may be
   * fractions. A task also takes a thread, so ten with `{ GPU: 0.1 }` run at once only on ten threads.
   * Default: none.
   */
  resources?: Readonly<Record<string, number>>;
  /**
   * How long a run of a task may take: milliseconds, or a text such as `"30s"`. It counts from the moment
   * when the function begins on a worker. Then `currentTask().signal` is aborted, and if the function does
   * not end within a second (`distributed.worker.cancel-grace`), it is stopped. The task fails with a
   * {@linkcode TaskTimeoutError}, or runs again if it has `retries`. Default: no limit.
   *
   * For a call of an actor it counts from the call, fails with a `TimeoutError`, and does not stop the
   * method.
   */
  timeout?: number | string;
  /**
   * What the tasks may do, as Deno's permissions: `"none"`, a text such as `"read=/data,net=example.com"`, or
   * an object such as `{ read: ["/data"] }`. A task that asks for more than its worker allows fails, and so
   * does one whose worker has no processes for tasks. Pure tasks with other permissions have other keys.
   * Functions of Python refuse it. Default: what the worker allows.
   */
  permissions?: TaskPermissions;
  /**
   * Notes about the tasks, as JSON can hold them. They stay with the tasks, appear in dumps of the
   * cluster's state, and are sent to Python's workers. Default: none.
   */
  annotations?: Readonly<Record<string, unknown>>;
  /** What the tasks belong to; see {@linkcode span}. Default: nothing. */
  span?: TaskSpan;
  /**
   * When it is aborted, the tasks that have not ended are cancelled, and those that were given their Futures.
   * A task goes on for others that have submitted it without this signal.
   */
  signal?: AbortSignal;
}

const RUN_TIMEOUT: Kind = {
  ...TIMEOUT,
  wanted: 'milliseconds above 0, a text such as "30s", or Infinity',
  accepts: (value) => TIMEOUT.accepts(value) && timeoutMs(value as number | string) > 0,
};

const OPTIONS: Kinds<TaskOptions> = {
  key: KEY,
  pure: BOOLEAN,
  workers: PLACES,
  allowOtherWorkers: BOOLEAN,
  priority: FINITE,
  retries: RETRIES,
  resources: RESOURCES,
  timeout: RUN_TIMEOUT,
  permissions: PERMISSIONS,
  annotations: OWN_ANNOTATIONS,
  span: SPAN,
  signal: SIGNAL,
};

/**
 * Checks options from a program.
 *
 * @throws {TypeError | RangeError} If one is unknown or has a wrong value; the message names it.
 */
export function checkTaskOptions(options: TaskOptions, what = "Client.with"): void {
  checkOptions(what, options, OPTIONS);
  checkRetries(options.retries);
  if (options.allowOtherWorkers === true && options.workers === undefined) {
    throw wrongArgument(`"allowOtherWorkers" of ${what} needs "workers" beside it`);
  }
}

/**
 * Returns `options`, with those of `own` in their place. One that is undefined replaces nothing. Lists and
 * records are copied, as the program may change them later.
 */
export function mergeOptions(options: TaskOptions, own: TaskOptions): TaskOptions {
  const given = Object.entries(own).filter(([, value]) => value !== undefined);
  const copied = given.map(([name, value]) => [name, COPIED.includes(name) ? copyOf(value) : value]);
  const merged: TaskOptions = { ...options, ...Object.fromEntries(copied) };
  const { retries } = own;
  if (typeof retries !== "object") return merged;
  // Not as plain data: a policy can name classes.
  return { ...merged, retries: { ...retries, ...retries.errors && { errors: [...retries.errors] } } };
}

const COPIED: readonly string[] = ["workers", "resources", "permissions", "annotations"];

/** Copies plain data. Unlike `structuredClone` it takes proxies, too. */
function copyOf(data: unknown): unknown {
  return JSON.parse(JSON.stringify(data));
}

/** Returns the options of a call that ends by a submitter's signal, too. */
export function withSignal<Options extends { readonly signal?: AbortSignal }>(
  options: Options,
  signal: AbortSignal | undefined,
): Options {
  if (signal === undefined) return options;
  const either = options.signal === undefined ? signal : AbortSignal.any([signal, options.signal]);
  return { ...options, signal: either };
}

/**
 * Returns the annotations of options for the scheduler. There is one object per set of options: tasks that
 * share it share a message.
 */
export function annotationsOf(options: TaskOptions): GraphAnnotations {
  const { priority, workers, allowOtherWorkers, retries, resources = {}, annotations = {} } = options;
  const { span } = options;
  const own = span === undefined ? annotations : { ...annotations, span: { name: span.name, ids: span.ids } };
  const timeout = timeoutMs(options.timeout) / 1000;
  const permissions = permissionsFrom(options.permissions);
  return {
    ...priority !== undefined && { priority },
    ...workers !== undefined && { workers: [...workers] },
    ...allowOtherWorkers !== undefined && { allow_other_workers: allowOtherWorkers },
    ...retries !== undefined && retryAnnotations(retries),
    ...Object.keys(resources).length > 0 && { resources: { ...resources } },
    ...timeout < Infinity && { timeout },
    ...permissions !== undefined && { permissions },
    ...Object.keys(own).length > 0 && { own: structuredClone(own) },
  };
}
