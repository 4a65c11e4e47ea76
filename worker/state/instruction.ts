/**
 * Instructions to a worker's shell. Each {@linkcode Execute} and {@linkcode GatherDep} results in exactly one
 * stimulus. All instructions without a type here are messages to the scheduler.
 *
 * @module
 */

import type { Address, Key } from "../../protocol/messages/types/common.ts";
import type { Permissions } from "../../protocol/messages/types/permissions.ts";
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
} from "../../protocol/messages/streams/worker_scheduler.ts";

/** Run this task. The result is `execute-success`, `-failure`, `-reschedule` or `execution-withdrawn`. */
export interface Execute {
  /** Operation. */
  readonly op: "execute";
  /** Key. */
  readonly key: Key;
  /** Number of the assignment. */
  readonly run_id: number;
  /** Number of this run, from 1. */
  readonly attempt: number;
  /** What to run. */
  readonly run_spec: RunSpec;
  /** Seconds that it may run; `Infinity` without a limit. */
  readonly timeout: number;
  /** What it may do, if it asks for less than others; else `null`. */
  readonly permissions: Permissions | null;
  /** Keys whose frames go along; all of them are in memory. */
  readonly dependencies: readonly Key[];
  /** Whether it makes an actor. */
  readonly actor: boolean;
  /** Whether a small result is wanted in `execute-success`. */
  readonly inline_result: boolean;
  /** What came with the task. */
  readonly annotations: Readonly<Record<string, unknown>>;
}

/**
 * Ask the executor to return this task. If it has not begun, the result is `execution-withdrawn`; otherwise
 * it runs to its end.
 */
export interface Withdraw {
  /** Operation. */
  readonly op: "withdraw";
  /** Key. */
  readonly key: Key;
}

/** Ask the executor for how long this task has been running. The result is `execution-age`. */
export interface AskAge {
  /** Operation. */
  readonly op: "ask-age";
  /** Key. */
  readonly key: Key;
}

/**
 * Tell this task to end, because it was cancelled or its time is over. The result is `execution-withdrawn` or
 * `execute-failure`, once it has ended.
 */
export interface Interrupt {
  /** Operation. */
  readonly op: "interrupt";
  /** Key. */
  readonly key: Key;
  /** Why. */
  readonly reason: "cancelled" | "timeout";
}

/**
 * End this task, which was told to and does not. The result is as for
 * {@linkcode Interrupt}.
 */
export interface Abandon {
  /** Operation. */
  readonly op: "abandon";
  /** Key. */
  readonly key: Key;
  /** Seconds since it was cancelled, or its time was over. */
  readonly seconds: number;
}

/** Request results from a peer. The result is `gather-success`, `-busy`, `-network-failure` or `-failure`. */
export interface GatherDep {
  /** Operation. */
  readonly op: "gather-dep";
  /** The peer. */
  readonly worker: Address;
  /** What to ask for. */
  readonly keys: readonly Key[];
  /** Bytes of all, as far as known. */
  readonly totalNbytes: number;
}

/** Delete the frames of this result. */
export interface DropData {
  /** Operation. */
  readonly op: "drop-data";
  /** Key. */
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

/** Any instruction. The shell carries them out in order. */
export type Instruction =
  | Execute
  | Withdraw
  | AskAge
  | Interrupt
  | Abandon
  | GatherDep
  | DropData
  | SchedulerMessage;
