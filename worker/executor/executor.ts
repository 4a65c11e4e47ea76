/**
 * The interface of executors, which run tasks for a worker. The worker's main thread keeps values as frames;
 * an executor decodes them, calls the function and encodes the result. `inside/` is the code that runs beside
 * user code; `threads/` runs it in threads of this process.
 *
 * @module
 */

import type { ActorReplies, RelayedCalls } from "../../protocol/messages/requests/actors.ts";
import type { Address, FunctionHash, Key } from "../../protocol/messages/types/common.ts";
import type { Profile, Profiled } from "../../protocol/messages/types/profile.ts";
import type { Permissions } from "../../protocol/messages/types/permissions.ts";
import type { CarriedInputs, Reference, TaskArguments } from "../../protocol/messages/types/run_spec.ts";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";
import type { ServeLinks } from "./links.ts";

/** Calls of one actor by tasks. */
export type TaskCalls = Pick<RelayedCalls, "worker" | "actor" | "calls">;

/**
 * Calls an actor for tasks. `onPart` gets the answer, with a last part even if it failed. Calls without a
 * reply did not begin. `permissions` are those of the tasks; absent: the worker's.
 */
export type CallActor = (
  request: TaskCalls,
  onPart: (part: ActorReplies) => void,
  signal: AbortSignal,
  permissions?: Permissions,
) => void;

/** One task to run, with everything it needs as frames. */
export interface ExecutionRequest {
  /** Task. At most one request per key is in an executor at a time. */
  readonly key: Key;
  /** Number of the assignment. The outcome has it, too. */
  readonly runId: number;
  /** Number of this run, from 1. Default: 1. */
  readonly attempt?: number;
  /** Milliseconds that it may run; {@linkcode Executor.interrupt} ends it. Default: no limit. */
  readonly timeout?: number;
  /** Function; its body was given by {@linkcode Executor.addFunction} before. */
  readonly functionHash: FunctionHash;
  /** Arguments as the client serialized them. */
  readonly args: TaskArguments;
  /** Places in the arguments that take results of other tasks. */
  readonly references: readonly Reference[];
  /** The result of every key that `references` names. */
  readonly dependencies: readonly (readonly [Key, Serialized])[];
  /** Results that came with the task, and their places. Default: none. */
  readonly carried?: CarriedInputs | undefined;
  /** What it may do, if that is less than other tasks may; only where {@linkcode Executor.isSandbox}. */
  readonly permissions?: Permissions | undefined;
  /** Identity of the span below which it runs, for its own spans. Default: it has none. */
  readonly traceparent?: string;
  /**
   * The request before it in a series; only where {@linkcode Executor.runsSeries}. It begins only right after
   * that one has returned, and only while the series has taken little time and memory. Else it is withdrawn.
   * It never runs twice. Default: it follows none.
   */
  readonly after?: Key | undefined;
  /**
   * Shared memory for large frames of its result; only where {@linkcode Executor.takesSpares}. An empty list
   * only asks for {@linkcode ExecutionSuccess.isSelfContained}.
   */
  readonly spares?: readonly Uint8Array[];
}

/** A task returned. */
export interface ExecutionSuccess {
  /** Always `"success"`. */
  readonly kind: "success";
  /** Task. */
  readonly key: Key;
  /** Echo of {@linkcode ExecutionRequest.runId}. */
  readonly runId: number;
  /** The result; its frames belong to the receiver. */
  readonly result: Serialized;
  /** Whether neither the result nor anything that the task left is in memory of others. Default: unknown. */
  readonly isSelfContained?: boolean;
  /** Name of the result's type. */
  readonly typename: string;
  /** Begin, seconds since the epoch. */
  readonly start: number;
  /** End, seconds since the epoch. */
  readonly stop: number;
  /** Seconds of them for decoding its arguments. Default: 0. */
  readonly deserialize?: number;
  /** Seconds of them in which it waited for a promise. Default: 0. */
  readonly waited?: number;
  /** Seconds of them for encoding its result. Default: 0. */
  readonly serialize?: number;
  /** Number of the thread, the first is 1. */
  readonly thread: number;
}

/** A task threw, could not be called, or ended its thread. */
export interface ExecutionFailure {
  /** Always `"failure"`. */
  readonly kind: "failure";
  /** Task. */
  readonly key: Key;
  /** Echo of {@linkcode ExecutionRequest.runId}. */
  readonly runId: number;
  /** The error as `protocol/values/remote_error.ts` encodes it. */
  readonly error: Serialized;
  /** Short text: class and message. */
  readonly exceptionText: string;
  /** Stack, or nothing. */
  readonly tracebackText: string;
  /** Begin, seconds since the epoch. */
  readonly start: number;
  /** End, seconds since the epoch. */
  readonly stop: number;
  /** Number of the thread, the first is 1. */
  readonly thread: number;
}

/** A request was withdrawn before it began, or was abandoned. It has no result. */
export interface ExecutionWithdrawal {
  /** Always `"withdrawn"`. */
  readonly kind: "withdrawn";
  /** Task. */
  readonly key: Key;
  /** Echo of {@linkcode ExecutionRequest.runId}. */
  readonly runId: number;
}

/** A task asked to be assigned anew; see `Reschedule`. */
export interface ExecutionRescheduled {
  /** Always `"rescheduled"`. */
  readonly kind: "rescheduled";
  /** Task. */
  readonly key: Key;
  /** Echo of {@linkcode ExecutionRequest.runId}. */
  readonly runId: number;
}

/** Outcome of a request. */
export type ExecutionOutcome =
  | ExecutionSuccess
  | ExecutionFailure
  | ExecutionWithdrawal
  | ExecutionRescheduled;

/** Why a task is to end: it was cancelled, or took longer than it may. */
export type StopReason = "cancelled" | "timeout";

/** Resources that processes use. */
export interface ProcessUsage {
  /** Resident bytes. */
  readonly memory: number;
  /** Processor time since they began, in seconds. */
  readonly cpuSeconds: number;
}

/** Runs tasks: `nthreads` at a time, or more if they wait for something. */
export interface Executor extends AsyncDisposable {
  /** Tasks that run at the same time, as long as no thread is lost. */
  readonly nthreads: number;
  /** Whether requests can have permissions of their own. Default: false. */
  readonly isSandbox?: boolean;
  /** Whether requests can have {@linkcode ExecutionRequest.after}. Default: false. */
  readonly runsSeries?: boolean;
  /** Whether requests can have {@linkcode ExecutionRequest.spares}. Default: false. */
  readonly takesSpares?: boolean;
  /** What other processes use for tasks, with those that have ended. Default: there are none. */
  readonly usage?: ProcessUsage;
  /** Takes over requests, in order of priority. Each has exactly one outcome. */
  execute(batch: readonly ExecutionRequest[]): void;
  /**
   * Withdraws requests that have not begun. Their outcome is `"withdrawn"`; others continue. Outcomes are
   * reported after this returns.
   */
  withdraw(keys: readonly Key[]): void;
  /** Seconds since a request began to run; `undefined` if it has not begun. */
  runningFor(key: Key): number | undefined;
  /**
   * Asks a request to end, which aborts the signal of `currentTask()`. Whatever it returns from now on, its
   * outcome is `"withdrawn"` if it was cancelled, and the failure `TaskTimeoutError` if its time is over. One
   * that has not begun is withdrawn.
   */
  interrupt(key: Key, reason: StopReason): void;
  /**
   * Ends a request that was interrupted and does not end by itself. It was cancelled, or its time was over,
   * `seconds` ago. Its thread is replaced; what else ran there runs again in another one. A thread that can't
   * be ended is lost.
   */
  abandon(key: Key, seconds: number): void;
  /** Keeps the body of a function (`docs/wire.md`); tasks that are executed from now on may name it. */
  addFunction(hash: FunctionHash, body: Uint8Array): void;
  /** Returns the body of a function that was added. */
  functionBody(hash: FunctionHash): Uint8Array | undefined;
  /** Removes bodies. Earlier requests still run. */
  removeFunctions(hashes: readonly FunctionHash[]): void;
  /** Returns what the stacks of tasks were; undefined if nothing looks at them. */
  stacks?(asked: Profiled): Profile | undefined;
  /** Has idle threads free what nothing refers to: memory has become scarce. */
  collectGarbage(): void;
  /** Ends the threads. Unfinished requests have no outcome. Idempotent. */
  close(): Promise<void>;
}

/** Number of threads that an executor has left, and the lost ones. */
export interface Threads {
  /** Number of tasks that run at the same time, at least 1. */
  readonly nthreads: number;
  /**
   * Keys of abandoned tasks whose threads could not be ended, with the seconds for which they should not
   * have run.
   */
  readonly lost: ReadonlyMap<string, number>;
  /** Number of threads that could not be ended; each keeps a core busy. */
  readonly lostCount: number;
  /** Why it has no thread at all, whatever `nthreads` says. It tries again with the next task. */
  readonly failure?: Error;
}

/** How urgent a line is that a task wrote to its console. */
export type LineLevel = "debug" | "info" | "warning" | "error";

/** What a task wrote to its console by one call. */
export interface ConsoleLine {
  /** The task. */
  readonly key: Key;
  /** Number of its run, from 1. */
  readonly attempt: number;
  /** How urgent it is. */
  readonly level: LineLevel;
  /** What. */
  readonly text: string;
}

/** How threads look at their stacks. */
export interface Sampling {
  /** Milliseconds between two looks. */
  readonly interval: number;
  /** Milliseconds between two reports. */
  readonly cycle: number;
}

/** Options of an executor. */
export interface ExecutorOptions {
  /** Tasks that run at the same time. */
  readonly nthreads: number;
  /** Asynchronous tasks that overlap in a thread. Default: 1. */
  readonly tasksPerThread?: number;
  /** Address of the worker, for tasks that ask for it. Default: none. */
  readonly address?: Address;
  /** Whether loops of functions get checks, so that they can be stopped. Default: true. */
  readonly loopChecks?: boolean;
  /** Milliseconds that a task has to end by itself after it was interrupted. Default: 1000. */
  readonly grace?: number;
  /** Whether results that tasks only read are compared before and after. Default: false. */
  readonly validate?: boolean;
  /**
   * Whether tasks need what those before them have left, so that threads and processes are replaced only if
   * they have ended. Then no task runs twice, each outcome is reported before the next task begins, and
   * threads accept series. Default: false.
   */
  readonly keepsState?: boolean;
  /**
   * Whether a thread has the states of several actors, so that it is kept though a task does not end.
   * Then no task may put off the stop of its loops, and one that only waits is given up after the grace.
   * Default: false.
   */
  readonly isIrreplaceable?: boolean;
  /** Bytes of JavaScript heap that each task may use; typed arrays don't count. Default: 2 GiB. */
  readonly heapBytes?: number;
  /** Bytes of memory that each process of tasks may use; 0 for no limit. Default: 0. */
  readonly memoryBytes?: number;
  /** How threads look at their stacks, which needs `--allow-sys`. Default: not at all. */
  readonly sampling?: Sampling | undefined;
  /** Called with outcomes in batches. May call `execute` and `withdraw`. */
  readonly onOutcomes: (outcomes: readonly ExecutionOutcome[]) => void;
  /** Called when threads were lost or replaced. */
  readonly onThreads?: (threads: Threads) => void;
  /** Called when a task gives its place to others, as it waits for them; `seconds`: how long it ran. */
  readonly onSecede?: (key: Key, seconds: number) => void;
  /** Address of the worker's scheduler, for clients of tasks. Default: none. */
  readonly scheduler?: Address;
  /** Opens links for the clients of tasks. Default: tasks can't have clients. */
  readonly serveLinks?: ServeLinks;
  /** Calls the actors that tasks have as arguments. Default: all count as lost. */
  readonly callActor?: CallActor;
  /** Called when a task writes to its console, which is in the log anyway. */
  readonly onConsole?: (line: ConsoleLine) => void;
}

/** Starts an executor, and resolves when it takes requests. */
export type StartExecutor = (options: ExecutorOptions) => Promise<Executor>;
