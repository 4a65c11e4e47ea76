/**
 * Stimuli of a scheduler, as plain data: they can be recorded, replayed, generated and simulated.
 *
 * A stimulus with `ask` is answered in {@linkcode Effects.answers} under that number, by the same call of
 * `handle` or by a later one.
 *
 * @module
 */

import type { ClientStreamMessage } from "../../../protocol/messages/streams/client_scheduler.ts";
import type { UpdateData } from "../../../protocol/messages/types/update_data.ts";
import type {
  FailedGraph,
  PickledGraph,
  PythonGraph,
} from "../../../protocol/messages/types/python_graph.ts";
import type { Address, ClientId, Key } from "../../../protocol/messages/types/common.ts";
import type { WorkerMetrics } from "../../../protocol/messages/types/facts.ts";
import type { Digests } from "../../../protocol/messages/types/performance.ts";
import type { Runtime } from "../../../protocol/messages/types/run_spec.ts";
import type { WorkerStreamMessage } from "../../../protocol/messages/streams/worker_scheduler.ts";
import type { ClientSession } from "./client_state.ts";
import type { ExtensionRequest } from "./requests.ts";
import type { RetireOptions } from "./retirement.ts";
import type { WorkerInfo } from "./worker_state.ts";

/** A client registers. The answer has a refusal if it was not registered. */
export interface AddClient {
  /** Kind. */
  readonly op: "add-client";
  /** Number of the answer. */
  readonly ask: number;
  /** Its name. */
  readonly client: ClientId;
  /** With what it can come back if its link breaks. Default: it can't. */
  readonly session?: ClientSession;
  /** Key of the task whose client it is. Default: it is that of a program. */
  readonly task?: Key;
  /** Whether it may only observe. Default: false. */
  readonly mayOnlyLook?: boolean;
}

/** The link of a client broke, without a goodbye. */
export interface ClientAway {
  /** Kind. */
  readonly op: "client-away";
  /** Its name. */
  readonly client: ClientId;
}

/** Somebody says that he is a client whose link broke. The answer has a refusal if he does not prove it. */
export interface ResumeClient {
  /** Kind. */
  readonly op: "resume-client";
  /** Number of the answer. */
  readonly ask: number;
  /** Name of the client. */
  readonly client: ClientId;
  /** SHA-256 of the secret that he has. */
  readonly proof: string;
  /** Identity of his certificate; null without TLS. */
  readonly owner: string | null;
  /** Whether it may only observe now. Default: false. */
  readonly mayOnlyLook?: boolean;
}

/** A client left: all keys that it wanted are released. */
export interface RemoveClient {
  /** Kind. */
  readonly op: "remove-client";
  /** Its name. */
  readonly client: ClientId;
  /** Whether it signed off. Otherwise its program may still run, and not know. */
  readonly saidGoodbye?: boolean;
}

/**
 * A client's message. The graph of a Python client was turned into tasks before (`scheduler/python/`).
 */
export type ClientMessage = Exclude<ClientStreamMessage, PickledGraph> | PythonGraph | FailedGraph;

/** A client's messages on its stream, in order. Ignored if the client is not registered. */
export interface ClientMessages {
  /** Kind. */
  readonly op: "client-messages";
  /** Its name. */
  readonly client: ClientId;
  /** Parsed by `protocol/messages/`. They can be late, or contradict the state. */
  readonly messages: readonly ClientMessage[];
}

/** A worker registers. The answer has a refusal if it was not registered. */
export interface AddWorker {
  /** Kind. */
  readonly op: "add-worker";
  /** Number of the answer. */
  readonly ask: number;
  /** Its description of itself. */
  readonly worker: WorkerInfo;
}

/** A worker left, or has to leave. */
export interface RemoveWorker {
  /** Kind. */
  readonly op: "remove-worker";
  /** Its address. */
  readonly worker: Address;
  /** Whether this is not a failure of the tasks that it was running. Default: false. */
  readonly expected?: boolean;
  /** Whether it is told to shut down. Default: true. */
  readonly close?: boolean;
  /** Whether the other workers are told; needless if they are all removed, too. Default: true. */
  readonly announce?: boolean;
  /** What caused it. */
  readonly stimulusId: string;
}

/** A worker's messages on its stream, in order. Ignored if the worker is not registered. */
export interface WorkerMessages {
  /** Kind. */
  readonly op: "worker-messages";
  /** Its address. */
  readonly worker: Address;
  /** Parsed by `protocol/messages/`. They can be late, or contradict the state. */
  readonly messages: readonly WorkerStreamMessage[];
}

/** A worker's heartbeat: its metrics, and the seconds that its tasks have been running. */
export interface Heartbeat {
  /** Kind. */
  readonly op: "heartbeat";
  /** Number of the answer. */
  readonly ask: number;
  /** Its address. */
  readonly worker: Address;
  /** Its metrics. */
  readonly metrics: WorkerMetrics;
  /** Seconds by key. */
  readonly executing: Readonly<Record<string, number>>;
  /** What it measured since the last one. Default: nothing. */
  readonly digests?: Digests | undefined;
}

/** A worker lacks results that it should hold. They are computed again, or are lost. */
export interface Lacking {
  /** Kind. */
  readonly op: "lacking";
  /** Its address. */
  readonly worker: Address;
  /** Keys of the missing results. */
  readonly keys: readonly Key[];
}

/** Workers took values for a request that failed, or was given up. Those that are of no task are freed. */
export interface UnwantedData extends Pick<UpdateData, "who_has" | "nbytes" | "frees"> {
  /** Kind. */
  readonly op: "unwanted-data";
}

/** The scheduler itself can't fetch results from a worker. They are computed elsewhere, if possible. */
export interface Unreachable {
  /** Kind. */
  readonly op: "unreachable";
  /** Its address. */
  readonly worker: Address;
  /** Keys of the results. */
  readonly keys: readonly Key[];
  /** Why, as a sentence. */
  readonly reason: string;
}

/** Cancels all tasks of all clients. */
export interface CancelAll {
  /** Kind. */
  readonly op: "cancel-all";
  /** What caused it. */
  readonly stimulusId: string;
}

/** A task can't be sent to the worker that has to run it, so it fails. */
export interface Unsendable {
  /** Kind. */
  readonly op: "unsendable";
  /** Address of the worker. */
  readonly worker: Address;
  /** Key of the task. */
  readonly key: Key;
  /** Number of the assignment. */
  readonly runId: number;
  /** Why. */
  readonly reason: string;
}

/** Runs failed tasks again. The answer has their keys. */
export interface Retry {
  /** Kind. */
  readonly op: "retry";
  /** Number of the answer. */
  readonly ask: number;
  /** Failed tasks; others are ignored. */
  readonly keys: readonly Key[];
}

/**
 * Empties workers, so that no result is lost, and removes them. Answered when each is retired or can't be;
 * the answer has those that were retired.
 */
export interface Retire {
  /** Kind. */
  readonly op: "retire";
  /** Number of the answer. */
  readonly ask: number;
  /** Which workers, and what happens to them. */
  readonly options: RetireOptions;
  /** What caused it. */
  readonly stimulusId: string;
}

/** Waits until enough workers run. The answer has their addresses, or null after the time-out. */
export interface WaitForWorkers {
  /** Kind. */
  readonly op: "wait-for-workers";
  /** Number of the answer. */
  readonly ask: number;
  /** Number of running workers to wait for. */
  readonly count: number;
  /** Addresses, names or hosts that count; null: all workers do. */
  readonly among: readonly string[] | null;
  /** Seconds to wait; null: without end. */
  readonly timeout: number | null;
  /** Only workers that run tasks of this kind count. Default: all. */
  readonly runtime?: Runtime | undefined;
}

/** Waits until a worker has confirmed that it freed values. */
export interface WaitUntilFreed {
  /** Kind. */
  readonly op: "wait-until-freed";
  /** Number of the answer. */
  readonly ask: number;
  /** The worker. */
  readonly worker: Address;
  /** The values. */
  readonly keys: readonly Key[];
}

/** A request that an extension answers. */
export interface Request {
  /** Kind. */
  readonly op: "request";
  /** Number of the answer. */
  readonly ask: number;
  /** Of a peer, parsed by `protocol/messages/`, or of the shell. */
  readonly request: ExtensionRequest;
}

/**
 * An answer is waited for no longer: it need not be given. Workers that are being emptied leave all the same,
 * as nothing else would let them take tasks again.
 */
export interface Forget {
  /** Kind. */
  readonly op: "forget";
  /** Number of the answer. */
  readonly ask: number;
}

/** Graphs of a Python client wait for a worker that makes their tasks. */
export interface GraphsWait {
  /** Kind. */
  readonly op: "graphs-wait";
  /** Name of the client. */
  readonly client: ClientId;
  /** Number of graphs; 0 if they wait no longer. */
  readonly count: number;
}

/** A Python worker makes the tasks of graphs, or no longer. */
export interface MakingGraphs {
  /** Kind. */
  readonly op: "making-graphs";
  /** Address of the worker. */
  readonly worker: Address;
  /** Whether it does. */
  readonly isMaking: boolean;
}

/** The clock was set ahead, or the computer slept, since the last call. It comes before other stimuli. */
export interface ClockAhead {
  /** Kind. */
  readonly op: "clock-ahead";
  /** Seconds that don't count as time that has passed. */
  readonly seconds: number;
}

/** Time has passed: handles deadlines that are due. */
export interface Tick {
  /** Kind. */
  readonly op: "tick";
}

/** A stimulus of the scheduler. */
export type SchedulerStimulus =
  | AddClient
  | ClientAway
  | ResumeClient
  | RemoveClient
  | ClientMessages
  | AddWorker
  | RemoveWorker
  | WorkerMessages
  | Heartbeat
  | Lacking
  | UnwantedData
  | Unreachable
  | CancelAll
  | Unsendable
  | Retry
  | Retire
  | WaitForWorkers
  | WaitUntilFreed
  | Request
  | Forget
  | GraphsWait
  | MakingGraphs
  | ClockAhead
  | Tick;
