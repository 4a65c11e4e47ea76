/**
 * The inputs of the scheduler's state machine, as plain data: they can be recorded, replayed, generated and
 * simulated.
 *
 * A stimulus with an `ask` id is answered in {@linkcode Effects.answers} under that id, by the same call of
 * `handle` or by a later one.
 */

import type { Departure } from "../../../protocol/messages/monitoring/worker_departure.ts";
import type { ClientStreamMessage } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import type { UpdateData } from "../../../protocol/messages/types/update_data.ts";
import type {
  FailedGraph,
  PickledGraph,
  PythonGraph,
} from "../../../protocol/messages/types/python_graph.ts";
import type { Address, ClientId, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { WorkerMetrics } from "../../../protocol/messages/monitoring/cluster_info.ts";
import type { Digests } from "../../../protocol/messages/monitoring/performance_metrics.ts";
import type { Runtime } from "../../../protocol/messages/types/run_spec.ts";
import type { WorkerStreamMessage } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import type { ClientSession } from "./records/client_state.ts";
import type { ExtensionRequest } from "./extension_requests.ts";
import type { JobId } from "../../../protocol/messages/monitoring/jobs.ts";
import type { JobOwner } from "./jobs/job.ts";
import type { WorkerInfo } from "./records/worker_state.ts";
import type { Fact, FactChange } from "./journal_facts.ts";
import type { ClientAccess } from "../../../protocol/messages/types/access_grant.ts";
import type { Caller } from "./ownership.ts";

/** A client registers. The answer has a refusal if it was not registered. */
export interface AddClient {
  /** Operation name. */
  readonly op: "add-client";
  /** Id under which the answer is returned. */
  readonly ask: number;
  /** Name of the client. */
  readonly client: ClientId;
  /** Credentials for reconnecting after the connection breaks. Default: the client can't reconnect. */
  readonly session?: ClientSession;
  /** Key of the task that opened this client. Default: none, for a client outside the cluster. */
  readonly task?: Key;
  /** Name of the client's job, should it submit tasks. Default: `unnamed`. */
  readonly jobName?: string;
  /** The detached job whose program has opened the client. Default: none. */
  readonly job?: JobId;
  /** The client's certificate. Default: none, without TLS. */
  readonly owner?: JobOwner;
  /** What its certificate allows. Default: `administer`. */
  readonly access?: ClientAccess;
}

/** A client's connection broke without a graceful close. */
export interface ClientDisconnected {
  /** Operation name. */
  readonly op: "client-disconnected";
  /** Name of the client. */
  readonly client: ClientId;
}

/** A peer asks to resume a disconnected client's session. The answer has a refusal if its proof is wrong. */
export interface ResumeClient {
  /** Operation name. */
  readonly op: "resume-client";
  /** Id under which the answer is returned. */
  readonly ask: number;
  /** Name of the client. */
  readonly client: ClientId;
  /** SHA-256 of the session secret that the peer presented. */
  readonly proof: string;
  /** Identity in the peer's certificate; null without TLS. */
  readonly owner: string | null;
  /** What the certificate of the new connection allows. Default: `administer`. */
  readonly access?: ClientAccess;
}

/** A client left: all keys that it wanted are released. */
export interface RemoveClient {
  /** Operation name. */
  readonly op: "remove-client";
  /** Name of the client. */
  readonly client: ClientId;
  /** Whether the client closed gracefully. If not, it may still be running, unaware of its removal. */
  readonly closedGracefully?: boolean;
}

/** A client's message. A Python client's graph has already been turned into tasks (`scheduler/python/`). */
export type ClientMessage = Exclude<ClientStreamMessage, PickledGraph> | PythonGraph | FailedGraph;

/** A client's messages on its stream, in order. Ignored if the client is not registered. */
export interface ClientMessages {
  /** Operation name. */
  readonly op: "client-messages";
  /** Name of the client. */
  readonly client: ClientId;
  /** Parsed by `protocol/messages/`. They can be stale, or contradict the state. */
  readonly messages: readonly ClientMessage[];
}

/** A worker registers. The answer has a refusal if it was not registered. */
export interface AddWorker {
  /** Operation name. */
  readonly op: "add-worker";
  /** Id under which the answer is returned. */
  readonly ask: number;
  /** The worker's registration data. */
  readonly worker: WorkerInfo;
  /** Whether the worker has kept its results and tasks from before a restart. Default: false. */
  readonly isRejoining?: boolean;
}

/** A worker left, or has to leave. */
export interface RemoveWorker {
  /** Operation name. */
  readonly op: "remove-worker";
  /** Address of the worker. */
  readonly worker: Address;
  /** Whether the removal was planned, so that the worker's tasks are not blamed for it. Default: false. */
  readonly expected?: boolean;
  /** How the worker left. Default: `"closed"` if that was expected, and otherwise `"disconnected"`. */
  readonly departure?: Departure;
  /** Whether the worker is told to shut down. Default: true. */
  readonly close?: boolean;
  /** Whether the other workers are notified; needless if they are all removed, too. Default: true. */
  readonly announce?: boolean;
  /** Stimulus id, for stories and the log. */
  readonly stimulusId: string;
}

/** A worker's messages on its stream, in order. Ignored if the worker is not registered. */
export interface WorkerMessages {
  /** Operation name. */
  readonly op: "worker-messages";
  /** Address of the worker. */
  readonly worker: Address;
  /** Parsed by `protocol/messages/`. They can be stale, or contradict the state. */
  readonly messages: readonly WorkerStreamMessage[];
}

/** A worker's heartbeat: its metrics, and the seconds that its tasks have been running. */
export interface Heartbeat {
  /** Operation name. */
  readonly op: "heartbeat";
  /** Id under which the answer is returned. */
  readonly ask: number;
  /** Address of the worker. */
  readonly worker: Address;
  /** The worker's metrics. */
  readonly metrics: WorkerMetrics;
  /** Seconds that each running task has run, by key. */
  readonly executing: Readonly<Record<string, number>>;
  /** Measurements since the previous heartbeat. Default: none. */
  readonly digests?: Digests | undefined;
}

/** A worker lacks results that it should hold. They are computed again, or are lost. */
export interface Lacking {
  /** Operation name. */
  readonly op: "lacking";
  /** Address of the worker. */
  readonly worker: Address;
  /** Keys of the missing results. */
  readonly keys: readonly Key[];
}

/** Workers received values for a scatter that failed or was abandoned. Values with unknown keys are freed. */
export interface UnwantedData extends Pick<UpdateData, "who_has" | "nbytes" | "frees"> {
  /** Operation name. */
  readonly op: "unwanted-data";
}

/** The scheduler itself can't fetch results from a worker. They are computed elsewhere, if possible. */
export interface Unreachable {
  /** Operation name. */
  readonly op: "unreachable";
  /** Address of the worker. */
  readonly worker: Address;
  /** Keys of the results. */
  readonly keys: readonly Key[];
  /** The cause, as a sentence. */
  readonly reason: string;
}

/** Cancels all tasks of all clients. */
export interface CancelAll {
  /** Operation name. */
  readonly op: "cancel-all";
  /** Stimulus id, for stories and the log. */
  readonly stimulusId: string;
}

/** A task can't be sent to the worker that has to run it, so it fails. */
export interface Unsendable {
  /** Operation name. */
  readonly op: "unsendable";
  /** Address of the worker. */
  readonly worker: Address;
  /** Key of the task. */
  readonly key: Key;
  /** Run id of the assignment. */
  readonly runId: number;
  /** Why the task can't be sent. */
  readonly reason: string;
}

/** Runs failed tasks again. The answer has their keys. */
export interface Retry {
  /** Operation name. */
  readonly op: "retry";
  /** Id under which the answer is returned. */
  readonly ask: number;
  /** Failed tasks; others are ignored. */
  readonly keys: readonly Key[];
  /** Who asks. Default: the scheduler itself. */
  readonly caller?: Caller;
  /** The client of a task, if it asks and has shown its ticket. It then acts for the owner of its job. */
  readonly taskClient?: ClientId | undefined;
}

/**
 * How many workers to close. Without `n` and `target`, idle workers are closed as long as the remaining
 * workers have `memoryRatio` times the memory that all results take.
 */
export interface DownscaleOptions {
  /** Number of workers to close. */
  readonly n?: number | undefined;
  /** Close workers until this many remain. */
  readonly target?: number | undefined;
  /** Minimum number of workers to keep. */
  readonly minimum?: number | undefined;
  /** Memory that the remaining workers must have, as a multiple of the size of all results. Default: 2. */
  readonly memoryRatio?: number | undefined;
}

/** Which workers to retire, and what to do with them once they are drained. */
export interface RetireOptions extends DownscaleOptions {
  /** Worker addresses. Exclusive with `names`; without either, the cheapest workers to close are chosen. */
  readonly workers?: readonly string[] | undefined;
  /** Worker names. */
  readonly names?: readonly string[] | undefined;
  /** Whether the workers are told to shut down. If not, the caller must stop them. Default: false. */
  readonly closeWorkers?: boolean | undefined;
  /** Whether the scheduler removes the workers as soon as they are drained. Default: true. */
  readonly remove?: boolean | undefined;
  /**
   * Stimulus id, for the log.
   *
   * @internal
   */
  readonly stimulusId?: string | undefined;
}

/**
 * Drains workers, so that no result is lost, and removes them. Answered when each worker is retired or has
 * proved impossible to drain; the answer lists the retired workers.
 */
export interface Retire {
  /** Operation name. */
  readonly op: "retire";
  /** Id under which the answer is returned. */
  readonly ask: number;
  /** Which workers to retire, and whether to close and remove them. */
  readonly options: RetireOptions;
  /** Stimulus id, for stories and the log. */
  readonly stimulusId: string;
}

/** Waits until enough workers run. The answer has their addresses, or null after the time-out. */
export interface WaitForWorkers {
  /** Operation name. */
  readonly op: "wait-for-workers";
  /** Id under which the answer is returned. */
  readonly ask: number;
  /** Number of running workers to wait for. */
  readonly count: number;
  /** Addresses, names or hosts of the workers that count; null for all. */
  readonly among: readonly string[] | null;
  /** Seconds to wait; null for no timeout. */
  readonly timeout: number | null;
  /** Runtime of the workers that count. Default: all. */
  readonly runtime?: Runtime | undefined;
}

/** Waits until a worker has confirmed that it freed values. */
export interface WaitUntilFreed {
  /** Operation name. */
  readonly op: "wait-until-freed";
  /** Id under which the answer is returned. */
  readonly ask: number;
  /** Address of the worker. */
  readonly worker: Address;
  /** Keys of the values. */
  readonly keys: readonly Key[];
}

/** A request that an extension answers. */
export interface Request {
  /** Operation name. */
  readonly op: "request";
  /** Id under which the answer is returned. */
  readonly ask: number;
  /** A peer's request, parsed by `protocol/messages/`, or a request from the scheduler's own I/O layer. */
  readonly request: ExtensionRequest;
  /** Identity in the certificate of the peer that sent a request with a `request_id`; absent without TLS. */
  readonly owner?: string | undefined;
}

/**
 * The caller no longer waits for the answer to its request. If that was a request to retire workers, the
 * retirement continues, because otherwise the workers would stay in the draining state forever.
 */
export interface Forget {
  /** Operation name. */
  readonly op: "forget";
  /** The `ask` id of the request whose answer is no longer needed. */
  readonly ask: number;
}

/** A Python client's graphs are waiting for a Python worker to turn them into tasks. */
export interface GraphsWait {
  /** Operation name. */
  readonly op: "graphs-wait";
  /** Name of the client. */
  readonly client: ClientId;
  /** Number of waiting graphs; 0 if none is waiting any more. */
  readonly count: number;
  /** Output keys of the graphs that have begun to wait. Default: none. */
  readonly keys?: readonly Key[];
  /** Keys that the client has cancelled while its graphs wait. Default: none. */
  readonly cancelled?: readonly Key[];
}

/** A Python worker starts or stops turning graphs into tasks. */
export interface MakingGraphs {
  /** Operation name. */
  readonly op: "making-graphs";
  /** Address of the worker. */
  readonly worker: Address;
  /** Whether the worker is turning graphs into tasks now. */
  readonly isMaking: boolean;
}

/**
 * The clock jumped forward, or the computer slept, since the last call. The state machine can't tell that
 * from elapsed time. Must precede other stimuli.
 */
export interface ClockAhead {
  /** Operation name. */
  readonly op: "clock-ahead";
  /** Size of the jump in seconds; it does not count as elapsed time. */
  readonly seconds: number;
}

/** Gives the scheduler a journal, and restores the state that it describes. Must be the first stimulus. */
export interface OpenJournal {
  /** Operation name. */
  readonly op: "open-journal";
  /** Id of the scheduler. */
  readonly id: string;
  /** The stored facts; none for a new journal. */
  readonly facts: readonly Fact[];
}

/** The commit that {@linkcode Effects.commit} started has ended. */
export interface CommitEnded {
  /** Operation name. */
  readonly op: "commit-ended";
  /** Why it failed, as a sentence; absent if it succeeded. */
  readonly failure?: string;
}

/** Waits until the present state is committed, or a commit has failed. Without a journal: no wait. */
export interface WaitForCommit {
  /** Operation name. */
  readonly op: "wait-for-commit";
  /** Id under which the answer is returned. */
  readonly ask: number;
}

/** The scheduler's I/O layer has changed a fact that it keeps itself, such as a plugin. */
export interface FactChanged {
  /** Operation name. */
  readonly op: "fact-changed";
  /** The change for the journal. */
  readonly change: FactChange<"plugin" | "below-ca">;
}

/** The scheduler has stopped admitting Python workers, or admits them again. */
export interface PythonRefused {
  /** Operation name. */
  readonly op: "python-refused";
  /** Why, and until when in seconds since the epoch (null: no known end); null if they are admitted. */
  readonly refusal: { readonly reason: string; readonly until: number | null } | null;
}

/** Asks for the changes of a last commit, even while one is in progress. Must be the last stimulus. */
export interface CloseJournal {
  /** Operation name. */
  readonly op: "close-journal";
  /** Whether the clients and workers stay in the journal, because they wait for the next scheduler. */
  readonly keepsPeers: boolean;
}

/** Time has passed: handles deadlines that are due. */
export interface Tick {
  /** Operation name. */
  readonly op: "tick";
}

/** A stimulus of the scheduler. */
export type SchedulerStimulus =
  | AddClient
  | ClientDisconnected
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
  | OpenJournal
  | CommitEnded
  | WaitForCommit
  | FactChanged
  | PythonRefused
  | CloseJournal
  | Tick;
