/** Checks users' task options, and converts them to annotations of a graph. */

import { timeoutMs } from "../../internal/async/deadline.ts";
import { wrongArgument } from "../../internal/errors.ts";
import { BOOLEAN, FINITE, SIGNAL, TIMEOUT, type Validator } from "../../internal/options/validators.ts";
import { checkOptions, type Validators } from "../../runtime/options/options.ts";
import type { GraphAnnotations } from "../../protocol/messages/streams/client_to_scheduler.ts";
import { KEY, OWN_ANNOTATIONS, PLACES, RESOURCES } from "../../protocol/messages/types/name_validators.ts";
import {
  PERMISSIONS,
  permissionsFrom,
  type TaskPermissions,
} from "../../protocol/messages/types/permissions.ts";
import {
  inheritedFrom,
  type RequestedPermissions,
  wideningOf,
} from "../../protocol/messages/types/sandbox.ts";
import { findDetachedProgram } from "../../runtime/detached_program.ts";
import { findTaskServices, type TaskServices } from "../../runtime/task_client_interface.ts";
import { CACHE_FOLDER } from "../cache/location.ts";
import { checkRetries, RETRIES, retryAnnotations, type RetryPolicy, timesOf } from "./retry_policy.ts";
import { SPAN, type TaskSpan } from "./span.ts";
import { checkLimit, LIMIT_OPTIONS, limitOf, type LimitOptions } from "./limit_options.ts";

/**
 * Where and how tasks run; see `Client.with`. The options apply to new tasks: if a client already holds a
 * task with the same key, that task keeps its options.
 *
 * `scatter` uses `key`, `pure` (as its `hash`), `signal`, and `workers` unless other workers are allowed.
 * `gather` uses `signal`. `run` uses `workers`, `timeout` and `signal`. For `actor` the options apply to the
 * task that creates it; `permissions` also apply to its method calls, and `timeout` and `signal` limit the
 * wait for each call.
 */
export interface TaskOptions extends LimitOptions {
  /**
   * Key of the task, unique in the cluster; for `map` and `scatter`, the prefix of the keys. Default: the
   * function's name, followed by a hash of the function and its arguments if `pure`, otherwise by random
   * characters. Equal calls under one key share a task. A different call fails with the code `"KEY_IN_USE"`.
   */
  key?: string;
  /**
   * Whether the function returns the same result for the same arguments, and has no effect that must happen
   * at each call. If so, calls with the same arguments share one key and are computed once, as long as a
   * client needs the result. Default: false, so every call runs.
   */
  pure?: boolean;
  /**
   * A folder or `s3:` URL that all workers reach. Results of pure tasks are stored there, and a later run
   * computes only what is missing (`docs/reference/cache.md`). It is refused unless `pure` is stated, also
   * for the task's inputs. With `false`, results are not stored. Default: false.
   */
  cache?: string | false;
  /**
   * Addresses, names or hosts of the workers that may run the tasks. Default: any. Write addresses and hosts
   * as `schedulerInfo` lists them: unlike in Dask, a host name is not resolved.
   */
  workers?: readonly string[];
  /** Whether other workers may run the tasks if none of `workers` can. Default: false. */
  allowOtherWorkers?: boolean;
  /** Tasks with a higher number run earlier. Default: 0. */
  priority?: number;
  /**
   * Number of times that a failing task is retried immediately; or a {@linkcode RetryPolicy}, which adds
   * back-off and can restrict retries to certain errors. Default: 0.
   */
  retries?: number | RetryPolicy;
  /**
   * Whether a task may start more than once, as after the loss of its worker or its result. With false, for
   * payments and the like, a task that may have started is never started again, and fails with the code
   * `"NOT_RERUN"` instead (`docs/reference/failures.md`). False is refused with `retries`, `pure` or `cache`,
   * for Bags and Tables, in a task that may itself rerun or an actor's method, and under Dask's scheduler.
   * Default: true.
   */
  rerun?: boolean;
  /**
   * Abstract resources that each task needs while it runs, such as `{ GPU: 1 }`. A task runs only on a worker
   * that has enough of them free (`resources` of `Worker.start`, `--resources`). Amounts may be fractions. A
   * task also occupies a thread, so ten tasks with `{ GPU: 0.1 }` run at once only on ten threads. Default:
   * none.
   */
  resources?: Readonly<Record<string, number>>;
  /**
   * Time limit for one run of a task: milliseconds, or a string such as `"30s"`, counted from when the
   * function starts on a worker. At the limit `currentTask().signal` is aborted, and if the function does not
   * return within a second (`distributed.worker.cancel-grace`), it is stopped. The task fails with a
   * {@linkcode TaskTimeoutError}, or runs again if it has `retries`. Default: no limit.
   *
   * For an actor's method, the limit is counted from the call. The call fails with a `TimeoutError`, and the
   * method is not stopped.
   */
  timeout?: number | string;
  /**
   * The Deno permissions of the tasks: `"none"`, a string such as `"read=/data,net=example.com"`, or an
   * object such as `{ read: ["/data"] }`. A task fails if it requests more than its worker allows, if its
   * worker does not run tasks in processes, or if it could escape the permissions: a limit on `read` with npm
   * imports, and `run` or `ffi` with any other limit. Pure tasks with different permissions have different
   * keys. Not supported for Python functions. Default: all that the worker allows; in a sandboxed task, those
   * of that task, which are also the most that it may name.
   */
  permissions?: TaskPermissions;
  /**
   * Custom JSON metadata for the tasks. It stays with the tasks, appears in cluster dumps, and is sent to
   * Python workers. Default: none.
   */
  annotations?: Readonly<Record<string, unknown>>;
  /** The span that the tasks belong to; see {@linkcode span}. Default: none. */
  span?: TaskSpan;
  /**
   * Aborting it cancels the tasks that have not ended, and the tasks that were given their Futures. A task
   * continues for other callers that submitted it without this signal.
   */
  signal?: AbortSignal;
}

/** Validator for the time limit of a run. */
export const RUN_TIMEOUT: Validator = {
  ...TIMEOUT,
  wanted: 'milliseconds above 0, a string such as "30s", or Infinity',
  accepts: (value) => TIMEOUT.accepts(value) && timeoutMs(value as number | string) > 0,
};

const OPTIONS: Validators<TaskOptions> = {
  key: KEY,
  pure: BOOLEAN,
  cache: { ...CACHE_FOLDER, accepts: (value) => value === false || CACHE_FOLDER.accepts(value) },
  workers: PLACES,
  allowOtherWorkers: BOOLEAN,
  priority: FINITE,
  retries: RETRIES,
  rerun: BOOLEAN,
  resources: RESOURCES,
  timeout: RUN_TIMEOUT,
  permissions: PERMISSIONS,
  annotations: OWN_ANNOTATIONS,
  ...LIMIT_OPTIONS,
  span: SPAN,
  signal: SIGNAL,
};

/**
 * Validates task options from user code.
 *
 * @throws {TypeError | RangeError} If an option is unknown or has an invalid value; the message names it.
 */
export function checkTaskOptions(options: TaskOptions, what = "Client.with"): void {
  checkOptions(what, options, OPTIONS);
  checkRetries(options.retries);
  checkLimit(options, what);
  const conflict = options.rerun === false ? conflictWithOneStart(options) : undefined;
  if (conflict !== undefined) throw wrongArgument(`Cannot use "rerun: false" of ${what} ${conflict}`);
  if (options.allowOtherWorkers === true && options.workers === undefined) {
    throw wrongArgument(`"allowOtherWorkers" of ${what} also needs "workers"`);
  }
  const named = permissionsFrom(options.permissions);
  const parent = named && ownSandbox();
  const widening = parent && wideningOf(named, parent);
  if (widening !== undefined) throw wrongArgument(`Cannot use "permissions" of ${what}: ${widening}`);
}

/** Returns why tasks with these options, submitted from here, could start twice; undefined if they can't. */
function conflictWithOneStart({ retries, pure, cache }: TaskOptions): string | undefined {
  if (timesOf(retries) > 0) return 'with "retries", which start a task again: set retries to 0';
  if (cache) return 'with "cache", which computes missing results again: set cache to false';
  if (pure) return 'with "pure", which says that a task may run any number of times: set pure to false';
  if (findTaskServices()?.task()?.mayRerun !== true) return undefined;
  return "in a task that may run twice, or in an actor's call, because a second run would submit new " +
    'tasks: submit them from the program, or from a task that has "rerun: false" too';
}

/** Returns the permissions of the calling task or detached job, if that is sandboxed. */
function ownSandbox(): TaskServices["sandbox"] {
  return (findTaskServices() ?? findDetachedProgram())?.sandbox;
}

/** Returns the permissions that tasks name, or else inherit from the sandboxed task that submits them. */
export function permissionsOf({ permissions }: TaskOptions): RequestedPermissions | undefined {
  if (permissions !== undefined) return permissionsFrom(permissions);
  const parent = ownSandbox();
  return parent && inheritedFrom(parent);
}

/**
 * Returns `options` overridden by the defined fields of `own`. Arrays and objects are copied, because user
 * code may mutate them later.
 */
export function mergeOptions(options: TaskOptions, own: TaskOptions): TaskOptions {
  const given = Object.entries(own).filter(([, value]) => value !== undefined);
  const copied = given.map(([name, value]) => [name, COPIED.includes(name) ? copyOf(value) : value]);
  const merged: TaskOptions = { ...options, ...Object.fromEntries(copied) };
  const { retries } = own;
  if (typeof retries !== "object") return merged;
  // Not copied through JSON, because a policy can contain classes.
  return { ...merged, retries: { ...retries, ...retries.errors && { errors: [...retries.errors] } } };
}

const COPIED: readonly string[] = ["workers", "resources", "permissions", "annotations"];

/** Copies JSON data. Unlike `structuredClone`, this also accepts proxies. */
function copyOf(data: unknown): unknown {
  return JSON.parse(JSON.stringify(data));
}

/** Returns `options` with a signal that is also aborted by the submitter's `signal`. */
export function withSignal<Options extends { readonly signal?: AbortSignal }>(
  options: Options,
  signal: AbortSignal | undefined,
): Options {
  if (signal === undefined) return options;
  const either = options.signal === undefined ? signal : AbortSignal.any([signal, options.signal]);
  return { ...options, signal: either };
}

/**
 * Converts task options to annotations for the scheduler. Callers reuse the returned object for all tasks
 * with these options, so that those tasks are sent in one message.
 */
export function annotationsOf(options: TaskOptions): GraphAnnotations {
  const { priority, workers, allowOtherWorkers, retries, resources = {}, annotations = {} } = options;
  const { span } = options;
  const own = span === undefined ? annotations : { ...annotations, span: { name: span.name, ids: span.ids } };
  const timeout = timeoutMs(options.timeout) / 1000;
  const permissions = permissionsOf(options);
  const limit = limitOf(options);
  return {
    ...options.pure === true && { pure: true },
    ...priority !== undefined && { priority },
    ...workers !== undefined && { workers: [...workers] },
    ...allowOtherWorkers !== undefined && { allow_other_workers: allowOtherWorkers },
    ...retries !== undefined && retryAnnotations(retries),
    ...options.rerun === false && { rerun: false },
    ...Object.keys(resources).length > 0 && { resources: { ...resources } },
    ...limit !== undefined && { limit },
    ...timeout < Infinity && { timeout },
    ...permissions !== undefined && { permissions },
    ...Object.keys(own).length > 0 && { own: structuredClone(own) },
  };
}
