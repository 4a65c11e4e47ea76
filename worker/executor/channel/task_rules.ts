/**
 * How tasks run, wherever that is: what threads and processes are told of their worker's options.
 *
 * @module
 */

import type { Address } from "../../../protocol/messages/types/common.ts";
import { messageMax } from "../../../protocol/values/error_length.ts";
import type { ExecutorOptions, Sampling } from "../executor.ts";
import type { GivenPermissions } from "../guest/guards/missing_permission.ts";

/**
 * JavaScript heap of a task. V8 tries for long to make room in a full heap, the longer the larger it is.
 */
const HEAP_BYTES_DEFAULT = 2 * 2 ** 30;
/** Milliseconds that a task has to end by itself after it was told to. */
const GRACE_MS_DEFAULT = 1000;
/** Part of the memory limit that garbage of earlier tasks may take, in all threads together. */
const GARBAGE_SHARE = 1 / 8;
/** Bytes of it that a thread may have in any case: young objects alone can take as much. */
const GARBAGE_BYTES_MIN = 48 * 2 ** 20;

/** How tasks run; the same in all threads of a worker. */
export interface TaskRules {
  /** Address of the worker, for tasks that ask for it. */
  readonly worker: Address;
  /** Address of its scheduler, for clients of tasks. */
  readonly scheduler: Address;
  /** Asynchronous tasks that a thread runs at a time. */
  readonly tasksPerThread: number;
  /** Whether functions get checks, so that their loops can be stopped. */
  readonly loopChecks: boolean;
  /** Milliseconds that a task has to end by itself after it was told to. */
  readonly grace: number;
  /** Whether shared results are compared before and after a task. */
  readonly validate: boolean;
  /** Whether tasks need what those before them have left, so that they can't run again. */
  readonly keepsState: boolean;
  /** Whether a thread is kept though a task does not end; see {@linkcode ExecutorOptions.isIrreplaceable}. */
  readonly isIrreplaceable: boolean;
  /** Number of threads or processes that run tasks. */
  readonly nthreads: number;
  /** Bytes of garbage from which on a thread collects it between two tasks; 0 for never. */
  readonly garbageBytes: number;
  /** Characters that messages of errors can have. */
  readonly errorLength: number;
  /** How threads look at their stacks, if they do. */
  readonly sampling: Sampling | undefined;
  /** What they may do, if that is not simply what their worker may. */
  readonly permissions?: GivenPermissions;
}

/** Fills in defaults. */
export function rulesOf(options: ExecutorOptions): TaskRules {
  const { memoryBytes = 0, nthreads } = options;
  return {
    worker: options.address ?? "" as Address,
    scheduler: options.scheduler ?? "" as Address,
    tasksPerThread: options.tasksPerThread ?? 1,
    loopChecks: options.loopChecks ?? true,
    grace: options.grace ?? GRACE_MS_DEFAULT,
    validate: options.validate ?? false,
    keepsState: options.keepsState ?? false,
    isIrreplaceable: options.isIrreplaceable ?? false,
    nthreads,
    garbageBytes: memoryBytes && Math.max(memoryBytes * GARBAGE_SHARE / nthreads, GARBAGE_BYTES_MIN),
    errorLength: messageMax,
    sampling: options.sampling,
  };
}

/** Returns the limit of a JavaScript heap in MiB, as V8 takes it. */
export function heapMibOf({ heapBytes = HEAP_BYTES_DEFAULT }: Pick<ExecutorOptions, "heapBytes">): number {
  return Math.max(1, Math.round(heapBytes / 2 ** 20));
}
