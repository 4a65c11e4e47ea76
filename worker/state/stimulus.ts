/**
 * Stimuli of a worker's machine: parsed messages of the scheduler, and results of instructions. Fields that
 * are passed on to the scheduler keep their wire spelling.
 *
 * @module
 */

import type { Address, Key } from "../../protocol/messages/types/common.ts";
import type { GatherFault } from "../../protocol/messages/requests/results.ts";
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
} from "../../protocol/messages/streams/scheduler_worker.ts";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";

/** A task returned. The shell has stored the result's frames, and drops them again if told so. */
export interface ExecuteSuccess {
  /** Operation. */
  readonly op: "execute-success";
  /** Key. */
  readonly key: Key;
  /** Echo of {@linkcode Execute.run_id}. */
  readonly run_id: number;
  /** Bytes of the serialized result. */
  readonly nbytes: number;
  /** Pickle of the result's type, or of its name. */
  readonly type: Uint8Array;
  /** Name of the result's type. */
  readonly typename: string;
  /** Begin, in seconds since the epoch. */
  readonly start: number;
  /** End, in seconds since the epoch. */
  readonly stop: number;
  /** Which thread ran it. */
  readonly thread: number | null;
  /** The result as an inline value, if {@linkcode Execute.inline_result} and it is small. */
  readonly result?: Uint8Array | undefined;
  /** What caused it. */
  readonly stimulus_id: string;
}

/** A task threw. */
export interface ExecuteFailure {
  /** Operation. */
  readonly op: "execute-failure";
  /** Key. */
  readonly key: Key;
  /** Echo of {@linkcode Execute.run_id}. */
  readonly run_id: number;
  /** Begin, in seconds since the epoch, if it began. */
  readonly start: number | null;
  /** End, in seconds since the epoch, if it began. */
  readonly stop: number | null;
  /** Which thread ran it. */
  readonly thread: number | null;
  /** The error; see `protocol/values/remote_error.ts`. */
  readonly exception: Serialized;
  /** Python's traceback, or nothing. */
  readonly traceback: Serialized | null;
  /** Short text. */
  readonly exception_text: string;
  /** Stack as text. */
  readonly traceback_text: string;
  /** What caused it. */
  readonly stimulus_id: string;
}

/** A task goes on outside the slots, so that another one can begin (Dask: `SecedeEvent`). */
export interface Secede {
  /** Operation. */
  readonly op: "secede";
  /** Key. */
  readonly key: Key;
  /** Seconds that it ran in a slot. */
  readonly compute_duration: number;
  /** What caused it. */
  readonly stimulus_id: string;
}

/** A task has to be assigned again. */
export interface ExecuteReschedule {
  /** Operation. */
  readonly op: "execute-reschedule";
  /** Key. */
  readonly key: Key;
  /** What caused it. */
  readonly stimulus_id: string;
}

/**
 * A task that was handed to the executor was taken back before it began. It becomes ready again if it is
 * still wanted.
 */
export interface ExecutionWithdrawn {
  /** Operation. */
  readonly op: "execution-withdrawn";
  /** Key. */
  readonly key: Key;
  /** Echo of {@linkcode Execute.run_id}. */
  readonly run_id: number;
  /** What caused it. */
  readonly stimulus_id: string;
}

/** For how long a task has been running, as {@linkcode AskAge} wanted to know. */
export interface ExecutionAge {
  /** Operation. */
  readonly op: "execution-age";
  /** Key. */
  readonly key: Key;
  /** Seconds; null if it has not begun. */
  readonly seconds: number | null;
  /** What caused it. */
  readonly stimulus_id: string;
}

/** A peer answered. The shell has stored the frames of what it sent, and drops them again if told so. */
export interface GatherSuccess {
  /** Operation. */
  readonly op: "gather-success";
  /** Echo of {@linkcode GatherDep.worker}. */
  readonly worker: Address;
  /** Bytes of each result that came; may have fewer keys than were asked for. */
  readonly data: ReadonlyMap<Key, number>;
  /** Seconds since the epoch when they were asked for, and when they had come. Default: not measured. */
  readonly start?: number;
  readonly stop?: number;
  /** What caused it. */
  readonly stimulus_id: string;
}

/**
 * A client, or the scheduler for one, gave values. The shell has stored their frames, and drops them again if
 * told so.
 */
export interface UpdateData {
  /** Operation. */
  readonly op: "update-data";
  /** Bytes of each value. */
  readonly data: ReadonlyMap<Key, number>;
  /** What caused it. */
  readonly stimulus_id: string;
}

/** A result is no longer good, such as one whose file can't be read. Nobody has ordered it freed. */
export interface ResultLost {
  /** Operation. */
  readonly op: "result-lost";
  /** Its key. */
  readonly key: Key;
  /** What caused it. */
  readonly stimulus_id: string;
}

/** A peer is too busy to answer. */
export interface GatherBusy {
  /** Operation. */
  readonly op: "gather-busy";
  /** Echo of {@linkcode GatherDep.worker}. */
  readonly worker: Address;
  /** What caused it. */
  readonly stimulus_id: string;
}

/** A peer could not be reached, or the link broke. It gets no requests until the scheduler names it again. */
export interface GatherNetworkFailure {
  /** Operation. */
  readonly op: "gather-network-failure";
  /** Echo of {@linkcode GatherDep.worker}. */
  readonly worker: Address;
  /** Default: the link broke. */
  readonly fault?: GatherFault;
  /** What caused it. */
  readonly stimulus_id: string;
}

/** A peer answered with an error or an invalid reply. It counts as not holding these keys. */
export interface GatherFailure {
  /** Operation. */
  readonly op: "gather-failure";
  /** Echo of {@linkcode GatherDep.worker}. */
  readonly worker: Address;
  /** Default: not said. */
  readonly fault?: GatherFault;
  /** What caused it. */
  readonly stimulus_id: string;
}

/** A deadline has passed (Dask: `RetryBusyWorkerEvent`, `FindMissingEvent`). */
export interface Tick {
  /** Operation. */
  readonly op: "tick";
  /** What caused it. */
  readonly stimulus_id: string;
}

/** The executor has more or fewer threads than before: it lost some to cancelled tasks, or won them back. */
export interface ThreadsChanged {
  /** Operation. */
  readonly op: "threads-changed";
  /** Threads that run tasks. */
  readonly nthreads: number;
  /** Tasks whose threads are lost, and the seconds since each was cancelled, or its time was over. */
  readonly lost: ReadonlyMap<string, number>;
  /** What caused it. */
  readonly stimulus_id: string;
}

/** Start no new tasks or transfers. Withdraws tasks that have not begun, unless they may read inputs now. */
export interface Pause {
  /** Operation. */
  readonly op: "pause";
  /** What caused it. */
  readonly stimulus_id: string;
}

/** Continue after {@linkcode Pause}. */
export interface Unpause {
  /** Operation. */
  readonly op: "unpause";
  /** What caused it. */
  readonly stimulus_id: string;
}

/** Everything that the state machine handles. */
export type Stimulus =
  | ComputeTask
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
  | Pause
  | Unpause;
