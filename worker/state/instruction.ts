/**
 * The instructions that the worker's state machine issues to its driver. Each {@linkcode Execute} and
 * {@linkcode GatherDep} results in exactly one stimulus. Instructions that are not defined in this file are
 * messages to the scheduler.
 */

import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import type { RequestedPermissions } from "../../protocol/messages/types/sandbox.ts";
import type { SkipRule } from "../../protocol/messages/functions/cached_tasks.ts";
import type { ProgramId } from "../../protocol/messages/types/programs.ts";
import type { RunSpec } from "../../protocol/messages/types/run_spec.ts";
import type {
  AddKeys,
  FetchFailed,
  LongRunning,
  ReleaseWorkerData,
  RequestRefreshWhoHas,
  Reschedule,
  StealResponse,
  TaskErred,
  TaskFinished,
  WorkerThreads,
} from "../../protocol/messages/streams/worker_to_scheduler.ts";

/** Run this task. The result is `execute-success`, `-failure`, `-reschedule` or `execution-withdrawn`. */
export interface Execute {
  readonly op: "execute";
  readonly key: Key;
  /** The scheduler's ID for this assignment of the task. */
  readonly run_id: number;
  /** Attempt number, starting at 1. */
  readonly attempt: number;
  /** Restricts the skipping of a cached task. */
  readonly skip_rule?: SkipRule | undefined;
  /** The function and its arguments. */
  readonly run_spec: RunSpec;
  /** Maximum run time in seconds; `Infinity` for no limit. */
  readonly timeout: number;
  /** The task's own, narrower permissions; `null` for the worker's default. */
  readonly permissions: RequestedPermissions | null;
  /** The program that submitted the task, if known. */
  readonly program?: ProgramId | undefined;
  /** Keys of the task's inputs, all of which are on this worker. */
  readonly dependencies: readonly Key[];
  /** Whether the task constructs an actor. */
  readonly actor: boolean;
  /** Whether a small result should be included in `execute-success`. */
  readonly inline_result: boolean;
  /** The task's annotations. */
  readonly annotations: Readonly<Record<string, unknown>>;
}

/**
 * Take this task back from the executor. If it has not started, the result is `execution-withdrawn`;
 * otherwise it runs to completion.
 */
export interface Withdraw {
  readonly op: "withdraw";
  readonly key: Key;
}

/** Ask the executor how long this task has been running. The result is `execution-age`. */
export interface AskAge {
  readonly op: "ask-age";
  readonly key: Key;
}

/**
 * Ask this task to stop, because it was cancelled or has timed out. Once it has stopped, the result is
 * `execution-withdrawn` or `execute-failure`.
 */
export interface Interrupt {
  readonly op: "interrupt";
  readonly key: Key;
  /** Why the task is interrupted. */
  readonly reason: "cancelled" | "timeout";
}

/**
 * Give up on an interrupted task that has not stopped. The result is the same as for {@linkcode Interrupt}.
 */
export interface Abandon {
  readonly op: "abandon";
  readonly key: Key;
  /** Seconds since the task was cancelled or timed out. */
  readonly seconds: number;
}

/** Request results from a peer. The result is `gather-success`, `-busy`, `-network-failure` or `-failure`. */
export interface GatherDep {
  readonly op: "gather-dep";
  /** Address of the peer. */
  readonly worker: Address;
  /** Keys of the results to fetch. */
  readonly keys: readonly Key[];
  /** Expected total size in bytes. */
  readonly totalNbytes: number;
}

/** Delete this result from the store. */
export interface DropData {
  readonly op: "drop-data";
  readonly key: Key;
}

/** Messages from a worker's state machine to the scheduler. */
export type SchedulerMessage =
  | TaskFinished
  | TaskErred
  | AddKeys
  | ReleaseWorkerData
  | FetchFailed
  | Reschedule
  | LongRunning
  | StealResponse
  | RequestRefreshWhoHas
  | WorkerThreads;

/** Any instruction. The driver carries them out in order. */
export type Instruction =
  | Execute
  | Withdraw
  | AskAge
  | Interrupt
  | Abandon
  | GatherDep
  | DropData
  | SchedulerMessage;
