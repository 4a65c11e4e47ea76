/** The worker's settings for running tasks, in the form that executor threads and processes receive. */

import { defaultHeapLimit } from "../../runtime/memory/policy.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { Permissions } from "../../protocol/messages/types/permissions.ts";
import { messageMax } from "../../protocol/values/errors/size_limits.ts";
import type { ProxiedSandbox } from "./connection_proxy.ts";
import type { ExecutorOptions, LocalDisk, Sampling } from "./executor.ts";

/** Default grace period: milliseconds that a task gets to stop by itself after a stop request. */
const GRACE_MS_DEFAULT = 1000;

/** Permissions of tasks in a process. */
export interface GivenPermissions {
  /** The permissions, in the syntax of `--task-permissions`. */
  readonly text: string;
  /** Whether the client, not the worker, chose these permissions. */
  readonly byClient: boolean;
  /** The permissions that subtasks inherit; absent if tasks merely have those of the worker. */
  readonly chosen?: Permissions | undefined;
}

/** The permissions of a task process. There is one object for each set of permissions in use. */
export interface Sandbox extends ProxiedSandbox {
  /** The permissions, formatted as a string. */
  readonly name: string;
  /** Whether a client, not the worker, chose these permissions. */
  readonly byClient: boolean;
}

/** The disk space of one thread or process. */
export interface RunnerDisk extends LocalDisk {
  /** Name of its folder in the scratch space of `directory`. */
  readonly folderName: string;
}

/** Settings for running tasks. They are the same in all threads of a worker. */
export interface TaskSettings {
  /** Address of the worker, for `currentTask().worker`. */
  readonly worker: Address;
  /** Address of the scheduler, for clients created in tasks. */
  readonly scheduler: Address;
  /** Settings of clients created in tasks, by dotted name. */
  readonly clientSettings: Readonly<Record<string, unknown>>;
  /** Maximum number of asynchronous tasks that run concurrently in a thread. */
  readonly tasksPerThread: number;
  /** Whether stop checks are inserted into functions, so that their loops can be interrupted. */
  readonly loopChecks: boolean;
  /** Milliseconds that a task gets to stop by itself after a stop request. */
  readonly grace: number;
  /** Whether to verify that tasks leave shared inputs unchanged. */
  readonly validate: boolean;
  /** Whether tasks depend on state left by earlier ones, as actor calls do. Such tasks can't be rerun. */
  readonly keepsState: boolean;
  /**
   * Whether a thread is kept even if a task does not stop; see {@linkcode ExecutorOptions.isIrreplaceable}.
   */
  readonly isIrreplaceable: boolean;
  /** Number of threads or processes that run tasks. */
  readonly nthreads: number;
  /** Where tasks may keep files; absent if the worker does not spill. It differs between threads. */
  readonly disk?: RunnerDisk | undefined;
  /** Maximum length of an error message, in characters. */
  readonly errorLength: number;
  /** Settings of the sampling profiler; undefined if it is off. */
  readonly sampling: Sampling | undefined;
  readonly localCluster?: "threads" | "processes";
  /** Permissions of the tasks; absent if they have the worker's. */
  readonly permissions?: GivenPermissions;
}

/** Derives the task settings from an executor's options, and fills in defaults. */
export function settingsOf(options: ExecutorOptions): TaskSettings {
  return {
    worker: options.address ?? "" as Address,
    scheduler: options.scheduler ?? "" as Address,
    clientSettings: options.clientSettings ?? {},
    tasksPerThread: options.tasksPerThread ?? 1,
    loopChecks: options.loopChecks ?? true,
    grace: options.grace ?? GRACE_MS_DEFAULT,
    validate: options.validate ?? false,
    keepsState: options.keepsState ?? false,
    isIrreplaceable: options.isIrreplaceable ?? false,
    nthreads: options.nthreads,
    errorLength: messageMax,
    sampling: options.sampling,
    ...options.localCluster !== undefined && { localCluster: options.localCluster },
  };
}

/** Returns the limit of a JavaScript heap in MiB, as V8 takes it. */
export function heapMibOf(
  { heapBytes }: Pick<ExecutorOptions, "heapBytes">,
  defaultBytes = defaultHeapLimit(),
): number {
  return Math.max(1, Math.round((heapBytes ?? defaultBytes) / 2 ** 20));
}
