/**
 * The interface of executors, which run tasks for a worker. The worker's main thread keeps values serialized
 * as frames; an executor decodes them, calls the function and encodes the result.
 *
 * `threads/` and `processes/` are the two implementations. Both leave their decisions to `supervisor/`, whose
 * shell is `runners/`. `guest/` is the code that runs next to user code in those threads and processes, and
 * `channel/` is what both sides use to communicate.
 */

import type { SampledTasks } from "../../protocol/messages/monitoring/sampled_calls.ts";
import type { ActorReplies, RelayedCalls } from "../../protocol/messages/requests/actors.ts";
import type { Address, FunctionHash, Key } from "../../protocol/messages/types/field_validators.ts";
import type { Profile, Profiled } from "../../protocol/messages/monitoring/profile.ts";
import type { Permissions } from "../../protocol/messages/types/permissions.ts";
import type { RequestedPermissions } from "../../protocol/messages/types/sandbox.ts";
import type { SkipRule } from "../../protocol/messages/functions/cached_tasks.ts";
import type { ProgramId } from "../../protocol/messages/types/programs.ts";
import type { InlinedInputs, Reference, TaskArguments } from "../../protocol/messages/types/run_spec.ts";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";
import type { FilePayload } from "../../runtime/memory/file_frames.ts";
import type { StartProxy } from "./connection_proxy.ts";
import type { LineLevel } from "../../protocol/messages/streams/job_output.ts";
import type { KeyedReport, PermitsGranted } from "../../protocol/messages/streams/running_tasks.ts";
import type { PendingWork, ProgramWork } from "../../protocol/messages/types/pending_work.ts";
import type { Programs } from "./programs.ts";

/** Calls of one actor by tasks. */
export type TaskCalls = Pick<RelayedCalls, "worker" | "actor" | "calls">;

/**
 * Calls an actor on behalf of tasks. `onPart` gets the reply in parts, always including a final part, even on
 * failure. A call that has no entry in the reply did not start. `permissions` are those of the calling tasks,
 * and default to those of the worker.
 */
export type CallActor = (
  request: TaskCalls,
  onPart: (part: ActorReplies) => void,
  signal: AbortSignal,
  permissions?: Permissions,
) => void;

/** One task to run, with its arguments and inputs in serialized form. */
export interface ExecutionRequest {
  /** Key of the task. An executor has at most one request per key at a time. */
  readonly key: Key;
  /** Id of this assignment of the task, which the outcome echoes. */
  readonly runId: number;
  /** The program that submitted the task. Default: `NO_PROGRAM`. */
  readonly program?: ProgramId | undefined;
  /** Number of this run, from 1. Default: 1. */
  readonly attempt?: number;
  /**
   * If false, the task never starts twice. Once it may have started, it is withdrawn only after a
   * cancellation, and fails with `NOT_RERUN` if its thread or process ends. Default: it may start again.
   */
  readonly rerun?: false;
  /** Restricts the skipping of a cached task. Default: no restriction. */
  readonly skipRule?: SkipRule | undefined;
  /** Time-out in milliseconds, enforced through {@linkcode Executor.interrupt}. Default: no limit. */
  readonly timeout?: number;
  /** Hash of the function, whose body must have been passed to {@linkcode Executor.addFunction}. */
  readonly functionHash: FunctionHash;
  /** Arguments as the client serialized them. */
  readonly args: TaskArguments;
  /** Paths in the arguments at which results of other tasks are inserted. */
  readonly references: readonly Reference[];
  /** The result of every key that `references` names. For files, see {@linkcode Executor.readsFiles}. */
  readonly dependencies: readonly (readonly [Key, Serialized | FilePayload])[];
  /** Inputs that were inlined in the task, with their paths in the arguments. Default: none. */
  readonly carried?: InlinedInputs | undefined;
  /** Permissions that restrict this task further than others. Requires {@linkcode Executor.isSandbox}. */
  readonly permissions?: RequestedPermissions | undefined;
  /** W3C trace context of the parent of the task's span. Default: none. */
  readonly traceparent?: string;
  /**
   * Key of the preceding request in a series: consecutive calls that are sent ahead to run back to back.
   * Requires {@linkcode Executor.runsSeries}. This request starts only directly after that one has returned,
   * and only while the series is within its time and memory budget; otherwise it is withdrawn. It never runs
   * twice. Default: none.
   */
  readonly after?: Key | undefined;
  /**
   * Recycled shared buffers into which the result's large frames may be written. Requires
   * {@linkcode Executor.takesSpares}. An empty list offers no buffers, but still makes the outcome report
   * {@linkcode ExecutionSuccess.isSelfContained}.
   */
  readonly spares?: readonly Uint8Array[];
}

/** A task returned. */
export interface ExecutionSuccess {
  /** Always `"success"`. */
  readonly kind: "success";
  /** Key of the task. */
  readonly key: Key;
  /** Echo of {@linkcode ExecutionRequest.runId}. */
  readonly runId: number;
  /** The result; its frames belong to the receiver. It has none if they are in `files`. */
  readonly result: Serialized;
  /**
   * The result, if it is in files; see {@linkcode LocalDisk.adoptsFiles}. Those that the receiver has not
   * moved away when `onOutcomes` returns are deleted.
   */
  readonly files?: FilePayload | undefined;
  /**
   * Whether the task retained no input, and its result aliases none, so their memory can be recycled.
   * Default: unknown.
   */
  readonly isSelfContained?: boolean;
  /** Whether the task's function was not called, because of a cache. Default: false. */
  readonly isCacheHit?: boolean;
  /** Name of the result's type. */
  readonly typename: string;
  /** Start time, in seconds since the epoch. */
  readonly start: number;
  /** End time, in seconds since the epoch. */
  readonly stop: number;
  /** Seconds of the run spent decoding the arguments. Default: 0. */
  readonly deserialize?: number;
  /** Seconds of the run in which an asynchronous task did not compute. Default: 0. */
  readonly waited?: number;
  /** Seconds of the run spent encoding the result. Default: 0. */
  readonly serialize?: number;
  /** Number of the thread, starting at 1. */
  readonly thread: number;
}

/** A task threw, could not be called, or crashed its thread. */
export interface ExecutionFailure {
  /** Always `"failure"`. */
  readonly kind: "failure";
  /** Key of the task. */
  readonly key: Key;
  /** Echo of {@linkcode ExecutionRequest.runId}. */
  readonly runId: number;
  /** The error as `protocol/values/errors/remote_error.ts` encodes it. */
  readonly error: Serialized;
  /** The error's class name and message. */
  readonly exceptionText: string;
  /** The stack trace; empty if there is none. */
  readonly tracebackText: string;
  /** Start time, in seconds since the epoch. */
  readonly start: number;
  /** End time, in seconds since the epoch. */
  readonly stop: number;
  /** Number of the thread, starting at 1. */
  readonly thread: number;
}

/** A request was withdrawn before it began, or was abandoned. It has no result. */
export interface ExecutionWithdrawal {
  /** Always `"withdrawn"`. */
  readonly kind: "withdrawn";
  /** Key of the task. */
  readonly key: Key;
  /** Echo of {@linkcode ExecutionRequest.runId}. */
  readonly runId: number;
}

/** A task threw `Reschedule`, to be scheduled again. */
export interface ExecutionRescheduled {
  /** Always `"rescheduled"`. */
  readonly kind: "rescheduled";
  /** Key of the task. */
  readonly key: Key;
  /** Echo of {@linkcode ExecutionRequest.runId}. */
  readonly runId: number;
  /** See `InputsSkipped.skipped`, if the task threw that. */
  readonly skipped?: readonly number[];
}

/** Outcome of a request. */
export type ExecutionOutcome =
  | ExecutionSuccess
  | ExecutionFailure
  | ExecutionWithdrawal
  | ExecutionRescheduled;

/** Why a task must stop. */
export type StopReason = "cancelled" | "timeout";

/** Resource usage of task processes. */
export interface ProcessUsage {
  /** Resident bytes. */
  readonly memory: number;
  /** CPU time since the processes started, in seconds. */
  readonly cpuSeconds: number;
}

/** Runs `nthreads` tasks in parallel, and more concurrently if they are asynchronous or have seceded. */
export interface Executor extends AsyncDisposable {
  /** Number of tasks that run in parallel, as long as no thread is lost. */
  readonly nthreads: number;
  /** Whether requests can have permissions of their own. Default: false. */
  readonly isSandbox?: boolean;
  /** The local paths that tasks may read. Default: those that the worker may. */
  readonly readablePaths?: readonly string[] | undefined;
  /** Whether a request with these permissions can have inputs in the worker's files. Default: never. */
  readsFiles?(permissions: RequestedPermissions | null): boolean;
  /** Whether requests can have {@linkcode ExecutionRequest.after}. Default: false. */
  readonly runsSeries?: boolean;
  /** Whether requests can have {@linkcode ExecutionRequest.spares}. Default: false. */
  readonly takesSpares?: boolean;
  /** Resource usage of the task processes, including the CPU time of exited ones. Absent for threads. */
  readonly usage?: ProcessUsage;
  /** The programs whose tasks are kept apart. Absent in the test kit, which has no threads to replace. */
  readonly programs?: Programs;
  /** The most important work that ended tasks have left pending; null for none. Absent in the test kit. */
  readonly pendingWork?: PendingWork | null;
  /** Queues requests, which are given in priority order. Each gets exactly one outcome. */
  execute(batch: readonly ExecutionRequest[]): void;
  /**
   * Withdraws requests that have not begun. Their outcome is `"withdrawn"`; others continue. Outcomes are
   * reported after this returns.
   */
  withdraw(keys: readonly Key[]): void;
  /** Seconds since a request began to run; `undefined` if it has not begun. */
  runningFor(key: Key): number | undefined;
  /** Whether a request is known to have begun, and not to have ended. Default: `runningFor` tells that. */
  isInProgress?(key: Key): boolean;
  /**
   * Asks a request to stop, which aborts the signal of `currentTask()`. Whatever the task returns afterwards,
   * its outcome is `"withdrawn"` if it was cancelled, and a `TaskTimeoutError` if it timed out. A request
   * that has not started is withdrawn.
   */
  interrupt(key: Key, reason: StopReason): void;
  /**
   * Forcibly stops a request that was interrupted `seconds` ago and is still running. Its thread is replaced,
   * and the other tasks of that thread run again elsewhere. A thread that can't be stopped counts as lost.
   */
  abandon(key: Key, seconds: number): void;
  /** Passes permits on to the running task that has asked for them, if it still runs. */
  grantPermits?(message: PermitsGranted): void;
  /**
   * Stores the body of a function (`docs/internals/wire.md`), so that later requests can refer to its hash.
   */
  addFunction(hash: FunctionHash, body: Uint8Array): void;
  /** Returns the body of a function that was added. */
  functionBody(hash: FunctionHash): Uint8Array | undefined;
  /** Removes function bodies. Requests that were already queued still run. */
  removeFunctions(hashes: readonly FunctionHash[]): void;
  /** Returns the sampled call tree of the tasks; undefined if profiling is off. */
  stacks?(asked: Profiled): Profile | undefined;
  /**
   * Samples the stacks of all threads for some seconds; or of the thread of the task `key`, until that ends.
   * Absent in the test kit.
   */
  sample?(seconds: number, key: Key | null, signal: AbortSignal): Promise<SampledTasks>;
  /**
   * Tells idle threads that the memory governor collects garbage, so that they free the same results.
   *
   * @param isTight Whether memory is tight. The threads then drop their caches and collect in any case.
   */
  collectGarbage(isTight: boolean): void;
  /**
   * Replaces the idle threads that have run tasks, to free what those tasks left. Returns whether there were
   * any. Absent for processes, whose memory is not the worker's.
   */
  replaceIdle?(): boolean;
  /** Stops the threads. Unfinished requests get no outcome. Idempotent. */
  close(): Promise<void>;
}

/** An executor's remaining capacity, and its lost threads. */
export interface Threads {
  /** Number of tasks that can still run in parallel, at least 1. */
  readonly nthreads: number;
  /**
   * The abandoned tasks whose threads could not be stopped. Maps each task's key to the seconds since it
   * should have stopped.
   */
  readonly lost: ReadonlyMap<string, number>;
  /** Number of threads that could not be stopped. Each keeps a core busy. */
  readonly lostCount: number;
  /**
   * The error, if no thread could be started. `nthreads` is at least 1 even then. The executor tries to start
   * threads again when it gets the next task.
   */
  readonly failure?: Error;
}

/** The output of one `console` call in a task. */
export interface ConsoleLine {
  /** Key of the task. */
  readonly key: Key;
  /** Number of the task's run, from 1. */
  readonly attempt: number;
  /** Log level. */
  readonly level: LineLevel;
  /** The formatted output. */
  readonly text: string;
  /** The program that submitted the task. */
  readonly program: ProgramId;
  /** Number of the task's lines that were dropped since its previous one. */
  readonly dropped: number;
}

/** Disk space for the files of tasks, and for results that memory can't hold twice. */
export interface LocalDisk {
  /** A directory that the worker may read and write. */
  readonly directory: string;
  /** The limit on the worker's files, in bytes; null for none. */
  readonly maxBytes: number | null;
  /** Whether `onOutcomes` takes results that are in files. If not, they are read into memory first. */
  readonly adoptsFiles: boolean;
}

/** Settings of the sampling profiler in executor threads. */
export interface Sampling {
  /** Milliseconds between two samples. */
  readonly interval: number;
  /** Milliseconds between two reports. */
  readonly cycle: number;
}

/** Options of an executor. */
export interface ExecutorOptions {
  /** Number of tasks that run in parallel. */
  readonly nthreads: number;
  /** Maximum number of asynchronous tasks that run concurrently in a thread. Default: 1. */
  readonly tasksPerThread?: number;
  /** Whether threads start only when a task needs them. Processes always start at once. Default: false. */
  readonly isLazy?: boolean;
  /** Where the worker runs, if it belongs to a program's local cluster. */
  readonly localCluster?: "threads" | "processes" | undefined;
  /** Address of the worker, for `currentTask().worker`. Default: none. */
  readonly address?: Address;
  /** Whether stop checks are inserted into functions, so that loops can be interrupted. Default: true. */
  readonly loopChecks?: boolean;
  /** Milliseconds that a task gets to stop by itself after it is interrupted. Default: 1000. */
  readonly grace?: number;
  /** Whether to verify that tasks leave shared inputs unchanged. Default: false. */
  readonly validate?: boolean;
  /**
   * Whether tasks depend on state left by earlier ones, as actor calls do. If true, threads and processes are
   * replaced only after they exit, no task runs twice, each outcome is reported before the next task starts,
   * and threads accept series of requests. Default: false.
   */
  readonly keepsState?: boolean;
  /**
   * Whether a thread holds several actors, and so is kept even if a task does not stop. If true, a cancelled
   * or timed-out task is stopped at once if it is in a loop. If it is only awaiting, it fails when the grace
   * period expires. Default: false.
   */
  readonly isIrreplaceable?: boolean;
  /** Bytes of JavaScript heap that each task may use; typed arrays don't count. Default: 2 GiB. */
  readonly heapBytes?: number | undefined;
  /** Replaces the default of `heapBytes` for threads, which share the memory of the worker's process. */
  readonly defaultThreadHeapBytes?: number;
  /** Bytes of memory that each process that runs tasks may use; 0 for no limit. Default: 0. */
  readonly memoryBytes?: number;
  /** Where tasks may keep files. Default: nowhere. */
  readonly disk?: LocalDisk | undefined;
  /** Settings of the sampling profiler, which needs `--allow-sys`. Default: off. */
  readonly sampling?: Sampling | undefined;
  /** Called with outcomes in batches. May call `execute` and `withdraw`. */
  readonly onOutcomes: (outcomes: readonly ExecutionOutcome[]) => void;
  /** Called when threads were lost or replaced. */
  readonly onThreads?: (threads: Threads) => void;
  /** Called when a task secedes in order to wait for other tasks. `seconds` is its run time so far. */
  readonly onSecede?: (key: Key, seconds: number) => void;
  /** Address of the scheduler, for clients created in tasks. Default: none. */
  readonly scheduler?: Address;
  /** Settings of clients created in tasks, by dotted name. Default: none. */
  readonly clientSettings?: Readonly<Record<string, unknown>>;
  /** Proxies connections for clients created in tasks. Default: tasks can't have clients. */
  readonly startProxy?: StartProxy;
  /** Calls the actors that tasks get as arguments. Default: all actors count as lost. */
  readonly callActor?: CallActor;
  /** Called when a task writes to its console, before the task's outcome. The output is also logged. */
  readonly onConsole?: (line: ConsoleLine) => void;
  /** Called when a running task has a report for the scheduler, before the task's outcome. */
  readonly onTaskReport?: (report: KeyedReport) => void;
  /** Called when the work that a program's tasks have left in `executor` changes, before their outcomes. */
  readonly onPendingWork?: (executor: Executor, work: ProgramWork) => void;
}

/** Starts an executor, and resolves when it takes requests. */
export type StartExecutor = (options: ExecutorOptions) => Promise<Executor>;
