/**
 * Effects of a scheduler's state machine: messages to send, requests to answer, events to log, and the next
 * deadline.
 */

import type { Departure } from "../../../protocol/messages/monitoring/worker_departure.ts";
import type { ClientReport } from "../../../protocol/messages/streams/scheduler_to_client.ts";
import type { Address, ClientId, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { HeartbeatWorkerReply } from "../../../protocol/messages/requests/membership.ts";
import type { SchedulerCommand } from "../../../protocol/messages/streams/scheduler_to_worker.ts";
import type { WorkerDescription } from "./records/worker_state.ts";
import type { JobId } from "../../../protocol/messages/monitoring/jobs.ts";
import type { ProgramAccess } from "./jobs/detached_job.ts";
import type { FactChange } from "./journal_facts.ts";

/** Whether a client was registered. */
export interface ClientRegistration {
  /** Operation of the stimulus that is answered. */
  readonly op: "add-client";
  /** Why it was refused; absent if it was registered. */
  readonly refusal?: string;
}

/** Whether a reconnecting client resumed its session. */
export interface ClientResumption {
  /** Operation of the stimulus that is answered. */
  readonly op: "resume-client";
  /** Sequence number of the client's last handled message. */
  readonly lastHandled: number;
  /** Why the client was refused; absent if the session was resumed. */
  readonly refusal?: string;
}

/** Whether a worker was registered. */
export interface WorkerRegistration {
  /** Operation of the stimulus that is answered. */
  readonly op: "add-worker";
  /** Why it was refused; absent if it was registered. */
  readonly refusal?: string;
}

/** Answer to a heartbeat. */
export interface HeartbeatAnswer {
  /** Operation of the stimulus that is answered. */
  readonly op: "heartbeat";
  /** Reply to send. */
  readonly reply: HeartbeatWorkerReply;
}

/** Answer to `retry`: the tasks that run again. */
export interface Retried {
  /** Operation of the stimulus that is answered. */
  readonly op: "retry";
  /** Keys of the tasks that run again. */
  readonly keys: readonly Key[];
  /** If nothing was retried because one of the tasks may not rerun: its key. */
  readonly notRerun?: Key;
  /** If nothing was retried because one of the tasks belongs to another user: the reason. */
  readonly refusal?: string;
}

/**
 * Answer to `retire`: the workers that were retired. A worker whose results no other worker can take keeps
 * running, and is not listed.
 */
export interface Retired {
  /** Operation of the stimulus that is answered. */
  readonly op: "retire";
  /** Information about each worker at its removal, by address. */
  readonly workers: Readonly<Record<Address, WorkerDescription>>;
}

/** Answer to `wait-for-workers`: the running workers. */
export interface RunningWorkers {
  /** Operation of the stimulus that is answered. */
  readonly op: "wait-for-workers";
  /** Sorted worker addresses; null if too few workers were running at the timeout. */
  readonly workers: readonly Address[] | null;
}

/** Answer to `wait-until-freed`: the worker has freed the values or has left, or the wait timed out. */
export interface Freed {
  /** Operation of the stimulus that is answered. */
  readonly op: "wait-until-freed";
}

/** Answer to `wait-for-commit`. */
export interface Committed {
  /** Operation of the stimulus that is answered. */
  readonly op: "wait-for-commit";
  /** Why the state is not committed; absent if it is. */
  readonly refusal?: string;
}

/** Answer of an extension. */
export interface RequestAnswer {
  /** Operation of the stimulus that is answered. */
  readonly op: "request";
  /** The reply, if the request succeeded. */
  readonly reply?: unknown;
  /** The error, if the request failed. Its name is that of a Python exception. */
  readonly error?: { readonly name: string; readonly message: string };
}

/** Answer to a stimulus that has an `ask` id. */
export type Answer =
  | ClientRegistration
  | ClientResumption
  | WorkerRegistration
  | HeartbeatAnswer
  | Retried
  | Retired
  | RunningWorkers
  | Freed
  | Committed
  | RequestAnswer;

/** The answer to a stimulus with the operation `Op`. */
export type AnswerTo<Op extends Answer["op"]> = Extract<Answer, { readonly op: Op }>;

/** Losses caused by the removal of a worker. */
export interface WorkerLoss {
  /** Results that only this worker held; they are computed again. */
  readonly recomputed: readonly Key[];
  /** Scattered values that only this worker held; they can't be recomputed. */
  readonly lost: readonly Key[];
  /** Results that only this worker held, and that can't be computed again, because an input is lost. */
  readonly cancelled: readonly Key[];
  /** Tasks that failed because too many workers died while they ran them. */
  readonly givenUp: readonly { readonly key: Key; readonly deaths: number }[];
}

/** An event, for the log and other observers. */
export type SchedulerEvent =
  | { readonly event: "job-program-assigned"; readonly job: JobId; readonly access: ProgramAccess }
  | { readonly event: "job-program-ended"; readonly job: JobId }
  /** The shell must fetch these results, and answer with the request `inputs_copied`. */
  | { readonly event: "copy-inputs"; readonly number: number; readonly keys: readonly Key[] }
  | { readonly event: "client-added"; readonly client: ClientId }
  | { readonly event: "client-removed"; readonly client: ClientId }
  /** The client's connection broke. The keys that it wants are kept for `seconds`. */
  | { readonly event: "client-disconnected"; readonly client: ClientId; readonly seconds: number }
  /** New tasks of the client do not fit in the scheduler's memory. Not emitted for every refusal. */
  | { readonly event: "tasks-refused"; readonly client: ClientId; readonly reason: string }
  /** The client resumed its session on a new connection. */
  | { readonly event: "client-reconnected"; readonly client: ClientId }
  | { readonly event: "worker-added"; readonly worker: Address; readonly name: string }
  | {
    readonly event: "worker-removed";
    readonly worker: Address;
    readonly name: string;
    /** Whether the worker was told to leave. */
    readonly expected: boolean;
    readonly departure: Departure;
    readonly stimulusId: string;
    readonly loss: WorkerLoss;
  }
  /** The worker sent nothing for `seconds`, so it is removed. Its nanny, if any, should replace it. */
  | {
    readonly event: "worker-silent";
    readonly worker: Address;
    readonly nanny: Address | null;
    readonly seconds: number;
  }
  /** A peer can't fetch results from the worker; `reason` names the peer. */
  | { readonly event: "worker-unreachable"; readonly worker: Address; readonly reason: string }
  /** The worker's disk has had no room for a task, which moves to another worker. */
  | { readonly event: "disk-full"; readonly worker: Address; readonly name: string }
  /** The worker lacks `count` results that it should hold. */
  | { readonly event: "worker-lacking"; readonly worker: Address; readonly count: number }
  | {
    readonly event: "retire-begun";
    readonly workers: readonly Address[];
    readonly stimulusId: string;
  }
  /** The worker is draining. `unsafe`: number of results that must be replicated before it can be removed. */
  | { readonly event: "worker-retiring"; readonly worker: Address; readonly unsafe: number }
  /**
   * The worker can't be drained, and keeps running. `stuck`: number of its results that no other worker can
   * take. `reason`: why others can't fetch them, if that is the cause.
   */
  | {
    readonly event: "retire-refused";
    readonly worker: Address;
    readonly stuck: number;
    readonly reason?: string;
    readonly stimulusId: string;
  }
  /** The worker was drained. `close`: whether it is told to shut down while it stays registered. */
  | {
    readonly event: "worker-retired";
    readonly worker: Address;
    readonly close: boolean;
    readonly stimulusId: string;
  }
  /** A client was warned that no worker can run its tasks yet. */
  | { readonly event: "client-waits"; readonly client: ClientId; readonly text: string }
  /** An expired lease was renewed, so the semaphore has more leases than it allows. */
  | { readonly event: "semaphore-overbooked"; readonly name: Key; readonly lease: string }
  /** The scheduler continues from its journal, and waits for these numbers of clients and workers. */
  | {
    readonly event: "journal-restored";
    readonly tasks: number;
    readonly clients: number;
    readonly workers: number;
  }
  /** A worker that the journal lists has not rejoined within `seconds` of the restart, and is removed. */
  | { readonly event: "worker-absent"; readonly worker: Address; readonly seconds: number }
  /** Commits have begun to fail with this cause or, if there is none, succeed again. */
  | { readonly event: "journal-status"; readonly failure: string | undefined }
  /** No task was waiting or running for `seconds`, so the scheduler shuts down. */
  | { readonly event: "idle"; readonly seconds: number };

/**
 * The result of a call of `handle`. The scheduler's I/O layer performs the effects in the order of the
 * fields.
 */
export interface Effects {
  /** Answers, each with the `ask` id of its stimulus. */
  readonly answers: readonly (readonly [ask: number, answer: Answer])[];
  /**
   * Messages to workers, including final messages to a worker that was just removed. If a new worker has
   * taken its address, the address appears twice.
   */
  readonly toWorker: readonly (readonly [to: Address, messages: readonly SchedulerCommand[]])[];
  /** Messages to clients. As in `toWorker`, a name can appear twice. */
  readonly toClient: readonly (readonly [to: ClientId, messages: readonly ClientReport[]])[];
  /** Events for the log and other observers. */
  readonly events: readonly SchedulerEvent[];
  /** Changes to commit to the journal, all or none. The stimulus `commit-ended` must report the outcome. */
  readonly commit?: readonly FactChange[] | undefined;
  /** Time at which `tick` is due, in seconds since the epoch; null if there is no deadline. */
  readonly nextDeadline: number | null;
}
