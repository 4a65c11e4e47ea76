/**
 * Effects of a scheduler's state machine: messages to send, requests to answer, events to log, and the next
 * deadline.
 *
 * @module
 */

import type { ClientReport } from "../../../protocol/messages/streams/scheduler_client.ts";
import type { Address, ClientId, Key } from "../../../protocol/messages/types/common.ts";
import type { HeartbeatWorkerReply } from "../../../protocol/messages/requests/membership.ts";
import type { SchedulerCommand } from "../../../protocol/messages/streams/scheduler_worker.ts";
import type { WorkerFacts } from "./worker_state.ts";

/** Whether a client was registered. */
export interface ClientRegistration {
  /** Operation of the question. */
  readonly op: "add-client";
  /** Why it was refused; absent if it was registered. */
  readonly refusal?: string;
}

/** Whether a client that is back was recognized. */
export interface ClientResumption {
  /** Operation of the question. */
  readonly op: "resume-client";
  /** Number of its last message that was handled. */
  readonly heard: number;
  /** Why it was refused; absent if it goes on. */
  readonly refusal?: string;
}

/** Whether a worker was registered. */
export interface WorkerRegistration {
  /** Operation of the question. */
  readonly op: "add-worker";
  /** Why it was refused; absent if it was registered. */
  readonly refusal?: string;
}

/** Answer to a heartbeat. */
export interface HeartbeatAnswer {
  /** Operation of the question. */
  readonly op: "heartbeat";
  /** Reply to send. */
  readonly reply: HeartbeatWorkerReply;
}

/** Tasks that run again. */
export interface Retried {
  /** Operation of the question. */
  readonly op: "retry";
  /** Their keys. */
  readonly keys: readonly Key[];
}

/**
 * Workers that were retired. A worker whose results no other worker can hold keeps running, and is not among
 * them.
 */
export interface Retired {
  /** Operation of the question. */
  readonly op: "retire";
  /** Facts about the workers at their removal, by address. */
  readonly workers: Readonly<Record<Address, WorkerFacts>>;
}

/** Workers that run. */
export interface RunningWorkers {
  /** Operation of the question. */
  readonly op: "wait-for-workers";
  /** Their addresses, sorted; null if too few workers ran in time. */
  readonly workers: readonly Address[] | null;
}

/** A worker has freed values, has left, or does not say. */
export interface Freed {
  /** Operation of the question. */
  readonly op: "wait-until-freed";
}

/** Answer of an extension. */
export interface RequestAnswer {
  /** Operation of the question. */
  readonly op: "request";
  /** The answer. */
  readonly reply?: unknown;
  /** Why there is none. The name is that of one of Python's exceptions. */
  readonly error?: { readonly name: string; readonly message: string };
}

/** Answer to a question. */
export type Answer =
  | ClientRegistration
  | ClientResumption
  | WorkerRegistration
  | HeartbeatAnswer
  | Retried
  | Retired
  | RunningWorkers
  | Freed
  | RequestAnswer;

/** The answer to a question with the operation `Op`. */
export type AnswerTo<Op extends Answer["op"]> = Extract<Answer, { readonly op: Op }>;

/** Losses caused by the removal of a worker. */
export interface WorkerLoss {
  /** Results that only this worker held; they are computed again. */
  readonly recomputed: readonly Key[];
  /** Values that only this worker held; no task can compute them again. */
  readonly lost: readonly Key[];
  /** Results that only this worker held, and that can't be computed again, because an input is lost. */
  readonly cancelled: readonly Key[];
  /** Tasks that failed because too many workers died while they ran them. */
  readonly givenUp: readonly { readonly key: Key; readonly deaths: number }[];
}

/** An event, for the log and other observers. */
export type SchedulerEvent =
  | { readonly event: "client-added"; readonly client: ClientId }
  | { readonly event: "client-removed"; readonly client: ClientId }
  /** Its link broke. What it wants is kept for `seconds`. */
  | { readonly event: "client-away"; readonly client: ClientId; readonly seconds: number }
  /** It goes on, on another link. */
  | { readonly event: "client-back"; readonly client: ClientId }
  | { readonly event: "worker-added"; readonly worker: Address; readonly name: string }
  | {
    readonly event: "worker-removed";
    readonly worker: Address;
    readonly name: string;
    /** Whether it was told to leave. */
    readonly expected: boolean;
    readonly stimulusId: string;
    readonly loss: WorkerLoss;
  }
  /** It sent nothing for `seconds`, so it is removed. Its nanny, if any, is to replace it. */
  | {
    readonly event: "worker-silent";
    readonly worker: Address;
    readonly nanny: Address | null;
    readonly seconds: number;
  }
  /** A peer can't fetch results from it; the reason names the peer. */
  | { readonly event: "worker-unreachable"; readonly worker: Address; readonly reason: string }
  /** It lacks `count` results that it should hold. */
  | { readonly event: "worker-lacking"; readonly worker: Address; readonly count: number }
  | {
    readonly event: "retire-begun";
    readonly workers: readonly Address[];
    readonly stimulusId: string;
  }
  /** `unsafe`: number of results that must be copied before it can be removed. */
  | { readonly event: "worker-retiring"; readonly worker: Address; readonly unsafe: number }
  /**
   * `stuck`: number of its results that no other worker can hold; it keeps running. `reason`: why others
   * can't fetch them, if that is so.
   */
  | {
    readonly event: "retire-refused";
    readonly worker: Address;
    readonly stuck: number;
    readonly reason?: string;
    readonly stimulusId: string;
  }
  /** `close`: whether it is told to shut down, but not removed. */
  | {
    readonly event: "worker-retired";
    readonly worker: Address;
    readonly close: boolean;
    readonly stimulusId: string;
  }
  /** A client was told that it waits for a worker that can run its tasks. */
  | { readonly event: "client-waits"; readonly client: ClientId; readonly text: string }
  /** A client submitted it with another function than it has, which stays. */
  | { readonly event: "task-redefined"; readonly client: ClientId; readonly key: Key }
  /** A lease that had ended was renewed, and there are more than the semaphore allows. */
  | { readonly event: "semaphore-overbooked"; readonly name: Key; readonly lease: string }
  /** No task waited or ran for `seconds`, so the scheduler ends. */
  | { readonly event: "idle"; readonly seconds: number };

/** The result of a call of `handle`. The shell carries it out in the order of the fields. */
export interface Effects {
  /** Answers by number. */
  readonly answers: readonly (readonly [ask: number, answer: Answer])[];
  /**
   * Messages to workers. They can include last messages to a worker that was just removed. If another one
   * has taken its address, that address is there twice.
   */
  readonly toWorker: readonly (readonly [to: Address, messages: readonly SchedulerCommand[]])[];
  /** Messages to clients, in the same way. */
  readonly toClient: readonly (readonly [to: ClientId, messages: readonly ClientReport[]])[];
  /** Events. */
  readonly events: readonly SchedulerEvent[];
  /** Time at which `tick` is due, in seconds since the epoch; null if there is no deadline. */
  readonly nextDeadline: number | null;
}
