/**
 * The stimuli of the worker's state machine: parsed scheduler messages, and the results of instructions. Each
 * has a `stimulus_id` for the story. Fields that are forwarded to the scheduler keep their wire spelling.
 */

import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import type { GatherFailureInfo } from "../../protocol/messages/requests/data_transfer.ts";
import type {
  AcquireReplicas,
  CancelCompute,
  ComputeTask,
  FreeKeys,
  RecallTasks,
  RefreshWhoHas,
  RemoveReplicas,
  RemoveWorker,
  StealRequest,
} from "../../protocol/messages/streams/scheduler_to_worker.ts";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";
import type { ReportedPart } from "../../protocol/messages/types/part_ranges.ts";
import type { Reference } from "../../protocol/messages/types/run_spec.ts";

/** A `compute-task`. If Dask's scheduler has sent it, the driver adds the references in its run spec. */
export interface Assignment extends ComputeTask {
  readonly references?: readonly Reference[];
}

/** A task returned. The driver has already stored the result; `drop-data` deletes it if it is unwanted. */
export interface ExecuteSuccess {
  readonly op: "execute-success";
  readonly key: Key;
  /** Echo of {@linkcode Execute.run_id}. */
  readonly run_id: number;
  /** Bytes of the serialized result. */
  readonly nbytes: number;
  readonly checksum?: number;
  readonly omissions?: number | undefined;
  readonly parts?: readonly ReportedPart[] | undefined;
  /** Whether the task's function was not called, because of a cache. */
  readonly cached?: boolean | undefined;
  /** Pickle of the result's type, or of its name. */
  readonly type: Uint8Array;
  /** Name of the result's type. */
  readonly typename: string;
  /** Start time, in seconds since the epoch. */
  readonly start: number;
  /** End time, in seconds since the epoch. */
  readonly stop: number;
  /** ID of the thread that ran the task. */
  readonly thread: number | null;
  /**
   * The result as an inline value. Present only if {@linkcode Execute.inline_result} is true and the result
   * is small.
   */
  readonly result?: Uint8Array | undefined;
  readonly stimulus_id: string;
}

/** A task threw. */
export interface ExecuteFailure {
  readonly op: "execute-failure";
  readonly key: Key;
  /** Echo of {@linkcode Execute.run_id}. */
  readonly run_id: number;
  /** Start time, in seconds since the epoch; null if the task never started. */
  readonly start: number | null;
  /** End time, in seconds since the epoch; null if the task never started. */
  readonly stop: number | null;
  /** ID of the thread that ran the task. */
  readonly thread: number | null;
  /** The error; see `protocol/values/errors/remote_error.ts`. */
  readonly exception: Serialized;
  /** A Python traceback, or null. */
  readonly traceback: Serialized | null;
  /** The error's name and message. */
  readonly exception_text: string;
  /** The stack trace, as a string. */
  readonly traceback_text: string;
  readonly stimulus_id: string;
}

/**
 * A task keeps running, but no longer counts as occupying a thread, so another can start (Dask:
 * `SecedeEvent`).
 */
export interface Secede {
  readonly op: "secede";
  readonly key: Key;
  /** Seconds that the task ran before it seceded. */
  readonly compute_duration: number;
  readonly stimulus_id: string;
}

/** A task asked to be rescheduled. */
export interface ExecuteReschedule {
  readonly op: "execute-reschedule";
  readonly key: Key;
  /** The inputs that were skipped, if that is the reason, and the run that found them. */
  readonly lacks?: { readonly skipped: readonly number[]; readonly run_id: number };
  readonly stimulus_id: string;
}

/**
 * A task was taken back from the executor before it started. It becomes ready again if it is still needed.
 */
export interface ExecutionWithdrawn {
  readonly op: "execution-withdrawn";
  readonly key: Key;
  /** Echo of {@linkcode Execute.run_id}. */
  readonly run_id: number;
  readonly stimulus_id: string;
}

/** The answer to {@linkcode AskAge}: how long a task has been running. */
export interface ExecutionAge {
  readonly op: "execution-age";
  readonly key: Key;
  /** Run time so far, in seconds; null if the task has not started. */
  readonly seconds: number | null;
  readonly stimulus_id: string;
}

/** A peer sent results. The driver has already stored them; `drop-data` deletes unwanted ones. */
export interface GatherSuccess {
  readonly op: "gather-success";
  /** Echo of {@linkcode GatherDep.worker}. */
  readonly worker: Address;
  /** Size in bytes of each result received. Some requested keys may be missing. */
  readonly data: ReadonlyMap<Key, number>;
  /** Start and end of the transfer, in seconds since the epoch; absent if not measured. */
  readonly start?: number;
  readonly stop?: number;
  readonly stimulus_id: string;
}

/**
 * A client scattered values to this worker, directly or through the scheduler. The driver has already stored
 * them; `drop-data` deletes unwanted ones.
 */
export interface UpdateData {
  readonly op: "update-data";
  /** Bytes of each value. */
  readonly data: ReadonlyMap<Key, number>;
  readonly stimulus_id: string;
}

/** A result became unusable without being freed, for example because its spill file is unreadable. */
export interface ResultLost {
  readonly op: "result-lost";
  readonly key: Key;
  readonly stimulus_id: string;
}

/** A peer is too busy to answer. */
export interface GatherBusy {
  readonly op: "gather-busy";
  /** Echo of {@linkcode GatherDep.worker}. */
  readonly worker: Address;
  readonly stimulus_id: string;
}

/**
 * A peer was unreachable, or the connection broke. It is not asked again until the scheduler lists it again.
 */
export interface GatherNetworkFailure {
  readonly op: "gather-network-failure";
  /** Echo of {@linkcode GatherDep.worker}. */
  readonly worker: Address;
  /** Details of the failure, for the scheduler. Default: a generic failure that may be retried. */
  readonly fault?: GatherFailureInfo;
  readonly stimulus_id: string;
}

/** A peer answered with an error or an invalid reply. It is no longer considered a holder of these keys. */
export interface GatherFailure {
  readonly op: "gather-failure";
  /** Echo of {@linkcode GatherDep.worker}. */
  readonly worker: Address;
  /** Details of the failure, for the scheduler. Default: a generic failure that may be retried. */
  readonly fault?: GatherFailureInfo;
  readonly stimulus_id: string;
}

/** A deadline has passed (Dask: `RetryBusyWorkerEvent`, `FindMissingEvent`). */
export interface Tick {
  readonly op: "tick";
  readonly stimulus_id: string;
}

/** The executor's thread count changed: it lost threads to unstoppable tasks, or recovered them. */
export interface ThreadsChanged {
  readonly op: "threads-changed";
  /** Number of threads that run tasks. */
  readonly nthreads: number;
  /** Tasks whose threads are lost, with the seconds since each was cancelled or timed out. */
  readonly lost: ReadonlyMap<string, number>;
  readonly stimulus_id: string;
}

/** Start no new tasks or transfers. Queued tasks are withdrawn, except those that may be reading inputs. */
export interface Pause {
  readonly op: "pause";
  readonly stimulus_id: string;
}

/** Resume after {@linkcode Pause}. */
export interface Unpause {
  readonly op: "unpause";
  readonly stimulus_id: string;
}

/** The worker has rejoined a restarted scheduler, whose journal lists these results and tasks for it. */
export interface Rejoin {
  readonly op: "rejoin";
  /** Keys of the results. */
  readonly held: readonly Key[];
  /** The assigned tasks, each with its run id. */
  readonly runs: readonly (readonly [key: Key, runId: number])[];
  /** The new count of freed keys. */
  readonly frees: number;
  readonly stimulus_id: string;
}

/** Everything that the state machine handles. */
export type Stimulus =
  | Assignment
  | FreeKeys
  | AcquireReplicas
  | RemoveReplicas
  | RefreshWhoHas
  | RemoveWorker
  | RecallTasks
  | StealRequest
  | CancelCompute
  | Secede
  | ExecuteSuccess
  | ExecuteFailure
  | ExecuteReschedule
  | ExecutionWithdrawn
  | ExecutionAge
  | GatherSuccess
  | UpdateData
  | ResultLost
  | GatherBusy
  | GatherNetworkFailure
  | GatherFailure
  | Tick
  | ThreadsChanged
  | Rejoin
  | Pause
  | Unpause;
