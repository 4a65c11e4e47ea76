/**
 * Messages for cluster membership: registration of clients, workers and nannies, heartbeats, retirement and
 * restart.
 */

import { canonicalForm } from "../../msgpack/canonical_keys.ts";
import {
  type Address,
  checkAddress,
  checkKeyed,
  checkName,
  checkNumber,
  checkRecord,
  checkStatus,
  type ClientId,
  isInteger,
  isName,
  isNumber,
  isRecord,
  isString,
  type Key,
  listOf,
  MessageError,
  NAME_MAX,
  optional,
  optionalKey,
  optionalNumber,
  type RawMessage,
  refuse,
  type WorkerStatus,
} from "../types/field_validators.ts";
import type { Versions, WorkerMetrics } from "../monitoring/cluster_info.ts";
import { metricsOf, numbersOf, stringsOf } from "../monitoring/worker_metrics.ts";
import { type Digests, digestsOf } from "../monitoring/performance_metrics.ts";

/** Maximum number of threads of a worker. */
export const NTHREADS_MAX = 65_536;
/**
 * Maximum characters of a stimulus ID; a longer ID is dropped. The limit exists because task stories keep
 * these IDs for a long time.
 */
const CAUSE_MAX = 256;

/**
 * Client → scheduler: registers the client, and turns the comm into its stream. The stream begins with a list
 * of one {@linkcode StreamStart}.
 */
export interface RegisterClient {
  /** Operation name. */
  readonly op: "register-client";
  /** Name of the client. */
  readonly client: ClientId;
  /** Versions of the client's host and packages. */
  readonly versions: Versions;
  /** Always false: the response is a stream message. */
  readonly reply: false;
  /**
   * Not in Dask: seconds for which the client tries to reconnect if the connection breaks. The scheduler
   * keeps its keys for at most that long. Absent: the client does not reconnect.
   */
  readonly reconnect?: number;
  /** Not in Dask: replaces `reconnect` if the scheduler has a journal. */
  readonly journal_reconnect?: number;
  /**
   * Not in Dask: the secret from {@linkcode StreamStart.session}, with which a reconnecting client resumes
   * its session.
   */
  readonly session?: string;
  /**
   * Not in Dask: if the client runs inside a task, the key of that task. Dask's clients send this key with
   * each graph instead.
   */
  readonly task?: Key;
  /** Not in Dask: the ticket that came with the client's task (`protocol/messages/types/programs.ts`). */
  readonly ticket?: string;
  /** Not in Dask: the name of the client's job, should it submit tasks. */
  readonly job_name?: string;
}

/** First message on a client's stream. */
export interface StreamStart {
  /** Operation name. */
  readonly op: "stream-start";
  /** Warning to show to the user. */
  readonly warning?: string;
  /** If not empty, the registration was refused for this reason. */
  readonly error?: string;
  /** Not in Dask: the secret that authenticates the client's {@linkcode ClientPulse} heartbeats. */
  readonly pulse?: string;
  /**
   * Not in Dask: number of the last client message that the scheduler handled; 0 unless the client has
   * reconnected. If present, the scheduler acknowledges messages (`docs/internals/wire.md`).
   */
  readonly heard?: number;
  /** Not in Dask: `Scheduler-<uuid>`, which changes when a scheduler without a journal is restarted. */
  readonly id?: string;
  /**
   * Not in Dask: the secret that the client sends as {@linkcode RegisterClient.session} when it reconnects.
   * If absent, the client can't reconnect.
   */
  readonly session?: string;
  /** Not in Dask: the scheduler verifies that it can reach workers, so clients may use it as a relay. */
  readonly relays?: boolean;
  /** Not in Dask: the session survives a restart of the scheduler, which therefore sends `durable`. */
  readonly journal?: boolean;
}

/**
 * Not in Dask, client → scheduler: a heartbeat that a helper thread sends while the client's main thread is
 * busy. The main thread itself sends the first such heartbeat when it starts the helper, to announce that
 * more will follow.
 */
export interface ClientPulse {
  /** Operation name. */
  readonly op: "client_pulse";
  /** Name of the client. */
  readonly client: ClientId;
  /** The secret from {@linkcode StreamStart}, so that no other peer can keep a dead client registered. */
  readonly secret: string;
  /** Whether no more heartbeats will follow, because the helper thread can't run. */
  readonly ends: boolean;
}

/**
 * Worker → scheduler: registers the worker. The scheduler replies with a single map, and then the comm
 * becomes the worker's stream.
 */
export interface RegisterWorker {
  /** Operation name. */
  readonly op: "register-worker";
  /** Always false: the handler itself sends the {@linkcode RegisterWorkerReply}. */
  readonly reply: false;
  /** Address that peers dial. */
  readonly address: Address;
  /** The worker's initial status, `"init"`. The worker later reports `"running"` on its stream. */
  readonly status: WorkerStatus;
  /** Number of tasks that the worker runs at once. */
  readonly nthreads: number;
  /** Name of the worker, unique in the cluster. */
  readonly name: string;
  /** Whether the name is a number; in Python, `7` and `"7"` are different names. Default: false. */
  readonly isNumbered?: boolean;
  /** The worker's current time, in seconds since the epoch. */
  readonly now: number;
  /** Abstract resources. */
  readonly resources: Readonly<Record<string, number>>;
  /** Memory limit in bytes; null for no limit. */
  readonly memory_limit: number | null;
  /** Directory that the worker spills to. */
  readonly local_directory: string;
  /** Ports of HTTP services. */
  readonly services: Readonly<Record<string, number>>;
  /** Address of the worker's nanny, if any. */
  readonly nanny: Address | null;
  /** Process id. */
  readonly pid: number;
  /** Versions of the worker's host and packages. */
  readonly versions: Versions;
  /** Initial metrics. */
  readonly metrics: WorkerMetrics;
  /** Arbitrary extra information. Workers of this package send `{ runtime: "deno" }`. */
  readonly extra: Readonly<Record<string, unknown>>;
  /** ID of the stimulus that caused this message. */
  readonly stimulus_id: string;
  /** `Worker-<uuid>`: id of this instance. */
  readonly server_id: string;
  /** Not in Dask: the worker has kept its results and tasks from a registration before a restart. */
  readonly rejoin?: boolean;
}

/** Response to {@linkcode RegisterWorker}. */
export interface RegisterWorkerReply {
  /** `"OK"`, or `"error"` with `message`. */
  readonly status: "OK" | "error";
  /** Reason of the refusal. */
  readonly message?: string;
  /** The scheduler's current time, in seconds since the epoch. */
  readonly time: number;
  /** Seconds until the next heartbeat. */
  readonly "heartbeat-interval"?: number;
  /** Plugins by name; those of a Python scheduler are pickles. */
  readonly "worker-plugins"?: Readonly<Record<string, Uint8Array>>;
  /** Not in Dask: the worker may keep its results and tasks while the scheduler restarts. */
  readonly journal?: boolean;
  /** Not in Dask: the worker has rejoined, as it asked to. The stream begins with what it should have. */
  readonly rejoined?: boolean;
  /** Not in Dask, with a refusal: the worker can't be dialled, but may register with a relayed address. */
  readonly relay?: boolean;
  /** Warning for the worker's log. */
  readonly warning?: string;
}

/** Worker → scheduler: a heartbeat. */
export interface HeartbeatWorker {
  /** Operation name. */
  readonly op: "heartbeat_worker";
  /** Address of the worker. */
  readonly address: Address;
  /** The worker's current time, in seconds since the epoch. */
  readonly now: number;
  /** Metrics of the worker. */
  readonly metrics: WorkerMetrics;
  /**
   * The metrics that are identified by a list of labels. This field is not on the wire: the parser extracts
   * them from `metrics`.
   */
  readonly digests?: Digests | undefined;
  /** Seconds that each running task has run, by key. */
  readonly executing: Readonly<Record<string, number>>;
  /** Additional heartbeat data, by the name of the worker extension that provides it. */
  readonly extensions: Readonly<Record<string, unknown>>;
}

/**
 * Response to {@linkcode HeartbeatWorker}. `"missing"` means that the scheduler does not know the worker,
 * which must then shut down.
 */
export interface HeartbeatWorkerReply {
  /** Whether the worker is known. */
  readonly status: "OK" | "missing";
  /**
   * Not in Dask. True: the worker was removed because it was unreachable, and may register again. False: it
   * was removed on purpose. Absent: the scheduler has no record of it.
   */
  readonly lost?: boolean;
  /** The scheduler's current time, in seconds since the epoch. */
  readonly time?: number;
  /** Seconds until the next heartbeat. */
  readonly "heartbeat-interval"?: number;
}

/** Worker → scheduler: the sender leaves on purpose. */
export interface Unregister {
  /** Operation name. */
  readonly op: "unregister";
  /** Address of the worker. */
  readonly address: Address;
  /** ID of the stimulus that caused this message. */
  readonly stimulus_id?: string;
}

/**
 * Prefix for the `stimulus_id` of a `retire_workers` request. It tells the scheduler that the workers will
 * close even if retiring them fails, as in Dask's `Worker.close_gracefully`. A prefix is used instead of a
 * field, because Dask's scheduler rejects unknown fields.
 */
export const CLOSES_ANYWAY = "worker-close-gracefully";

/** Client or worker → scheduler: copies these workers' results to others, then removes the workers. */
export interface RetireWorkers {
  /** Operation name. */
  readonly op: "retire_workers";
  /** Addresses of the workers to retire. */
  readonly workers?: readonly string[] | undefined;
  /** Names of the workers to retire, instead of addresses. */
  readonly names?: readonly string[] | undefined;
  /**
   * If no workers are named: number of workers to retire, starting with those that are cheapest to retire.
   */
  readonly n?: number | undefined;
  /** Number of workers to keep, if no workers are named. */
  readonly target?: number | undefined;
  /** Minimum number of workers to keep, if no workers are named. */
  readonly minimum?: number | undefined;
  /** If no workers are named: the remaining workers must have this many times the memory that is in use. */
  readonly memory_ratio?: number | undefined;
  /** Whether the workers are told to shut down. Default false. */
  readonly close_workers?: boolean | undefined;
  /** Whether the scheduler removes the workers immediately. Default true. */
  readonly remove?: boolean | undefined;
  /** ID of the stimulus that caused this message. */
  readonly stimulus_id?: string | undefined;
}

/**
 * Matches the reserved client names under which the scheduler itself keeps tasks alive, for example for a
 * queue (`scheduler/extensions/coordination/`).
 */
const HOLDER = /^(?:fire-and-forget$|(?:published|queue|variable)-)/;

/** Parses a `register-client` message. Throws {@linkcode MessageError}. */
export function parseRegisterClient(message: RawMessage): RegisterClient {
  // Refuse reserved names: when such a client disconnected, the tasks that the scheduler keeps under its name
  // would be cancelled.
  if (HOLDER.test(checkName(message, "client"))) {
    refuse(message, "client", "a name that the scheduler does not reserve");
  }
  const reconnect = optional(message, "reconnect", isSeconds);
  const journalReconnect = optional(message, "journal_reconnect", isSeconds);
  const session = optional(message, "session", isName);
  const task = optionalKey(message, "task");
  const ticket = optional(message, "ticket", isName);
  const jobName = optional(message, "job_name", isName);
  return {
    op: "register-client",
    client: checkName(message, "client") as ClientId,
    versions: versionsOf(message),
    reply: false,
    ...reconnect !== undefined && { reconnect },
    ...journalReconnect !== undefined && { journal_reconnect: journalReconnect },
    ...session !== undefined && { session },
    ...task !== null && { task },
    ...ticket !== undefined && { ticket },
    ...jobName !== undefined && { job_name: jobName },
  };
}

const TEXTS = ["warning", "error", "pulse", "id", "session"] as const;

/**
 * Whether `value` is the first batch of a client's stream: a `stream-start`, possibly followed by other
 * messages.
 */
export function isStreamStart(value: unknown): value is readonly [StreamStart, ...RawMessage[]] {
  const start: unknown = Array.isArray(value) ? value[0] : undefined;
  if (!isRecord(start) || start["op"] !== "stream-start") return false;
  const { heard = 0 } = start;
  return TEXTS.every((field) => isStringOrAbsent(start[field])) && isInteger(heard);
}

/** Parses a `client_pulse` message. Throws {@linkcode MessageError}. */
export function parseClientPulse(message: RawMessage): ClientPulse {
  return {
    op: "client_pulse",
    client: checkName(message, "client") as ClientId,
    secret: checkName(message, "secret"),
    ends: message["ends"] === true,
  };
}

/** Matches an integer as Python prints it. */
const NUMBER = /^(?:0|-?[1-9]\d{0,14})$/;

/** Parses a `register-worker` message. Throws {@linkcode MessageError}. */
export function parseRegisterWorker(message: RawMessage): RegisterWorker {
  const { name, nanny } = message as { readonly name?: unknown; readonly nanny?: unknown };
  if (!isWorkerName(name)) refuse(message, "name", `a number, or a name of at most ${NAME_MAX} characters`);
  const extra = stringsOf(message["extra"]);
  // If a worker of this package has a name like "7", treat the name as a number, as Dask does with `--name
  // 7`.
  const isOurs = extra["runtime"] !== undefined;
  return {
    op: "register-worker",
    reply: false,
    address: checkAddress(message, "address"),
    status: checkStatus(message),
    nthreads: threadsOf(message),
    name: String(name),
    ...(typeof name !== "string" || (isOurs && NUMBER.test(name))) && { isNumbered: true },
    now: checkNumber(message, "now"),
    resources: numbersOf(checkRecord(message, "resources")),
    memory_limit: optionalNumber(message, "memory_limit"),
    local_directory: textOf(message, "local_directory"),
    services: numbersOf(message["services"]),
    nanny: isName(nanny) ? nanny as Address : null,
    pid: isNumber(message["pid"]) ? message["pid"] : 0,
    versions: versionsOf(message),
    metrics: metricsOf(message),
    extra,
    stimulus_id: textOf(message, "stimulus_id"),
    server_id: textOf(message, "server_id"),
    ...message["rejoin"] === true && { rejoin: true },
  };
}

/** Whether `value` is a response to {@linkcode RegisterWorker}. */
export function isRegisterWorkerReply(value: unknown): value is RegisterWorkerReply {
  return isRecord(value) && (value["status"] === "OK" || value["status"] === "error") &&
    isStringOrAbsent(value["message"]) && hasInterval(value) && isPlugins(value["worker-plugins"] ?? {});
}

function isPlugins(value: unknown): value is Readonly<Record<string, Uint8Array>> {
  return isRecord(value) && Object.values(value).every((plugin) => plugin instanceof Uint8Array);
}

/** Nanny → scheduler: registers a nanny, which supervises a worker process. The connection stays open. */
export interface RegisterNanny {
  /** Operation name. */
  readonly op: "register_nanny";
  /** Address at which the nanny can be reached. */
  readonly address: Address;
}

/** Response to {@linkcode RegisterNanny}. */
export interface RegisterNannyReply {
  /** `"error"` if the registration is refused. */
  readonly status: "OK" | "error";
  /** Reason for the refusal. */
  readonly message?: string;
  /** Plugins by name; those of a Python scheduler are pickles. */
  readonly "nanny-plugins": Readonly<Record<string, Uint8Array>>;
}

/** Client → scheduler: cancels all tasks of all clients, and restarts all workers. */
export interface Restart {
  /** Operation name. */
  readonly op: "restart";
  /** Seconds to wait for the workers; null for no limit. */
  readonly timeout: number | null;
  /** Whether the response waits until the workers are back. */
  readonly wait_for_workers: boolean;
  /** ID of the stimulus that caused this message. Only Dask's Python scheduler needs it. */
  readonly stimulus_id?: string;
}

/** Default seconds that a restart waits for workers. */
const RESTART_SECONDS = 30;

/**
 * Returns the timeout of a restart in seconds; null for no limit. As in Dask, null differs from an absent
 * field, which means the default.
 */
export function restartSeconds(message: RawMessage): number | null {
  const { timeout = RESTART_SECONDS } = message as { readonly timeout?: unknown };
  const seconds = timeout === Infinity ? null : optionalNumber({ ...message, timeout }, "timeout");
  return seconds === null ? null : Math.max(seconds, 0);
}

/** Parses a `restart` message. Throws {@linkcode MessageError}. */
export function parseRestart(message: RawMessage): Restart {
  return {
    op: "restart",
    timeout: restartSeconds(message),
    wait_for_workers: message["wait_for_workers"] !== false,
  };
}

/** Parses a `register_nanny` message. Throws {@linkcode MessageError}. */
export function parseRegisterNanny(message: RawMessage): RegisterNanny {
  return { op: "register_nanny", address: checkAddress(message, "address") };
}

/** Whether `value` is a response to {@linkcode RegisterNanny}. */
export function isRegisterNannyReply(value: unknown): value is RegisterNannyReply {
  return isRecord(value) && isPlugins(value["nanny-plugins"]);
}

/** Parses a `heartbeat_worker` message. Throws {@linkcode MessageError}. */
export function parseHeartbeatWorker(message: RawMessage): HeartbeatWorker {
  return {
    op: "heartbeat_worker",
    address: checkAddress(message, "address"),
    now: isNumber(message["now"]) ? message["now"] : 0,
    metrics: metricsOf(message),
    digests: digestsOf(message),
    executing: secondsByKey(message),
    extensions: {}, // no extension's heartbeat data is used
  };
}

function secondsByKey(message: RawMessage): Readonly<Record<Key, number>> {
  const executing = checkKeyed(message, "executing");
  return Object.values(executing).every(isNumber)
    ? executing as Readonly<Record<Key, number>>
    : refuse(message, "executing", "a map of numbers");
}

/** Whether `value` is a response to {@linkcode HeartbeatWorker}. */
export function isHeartbeatWorkerReply(value: unknown): value is HeartbeatWorkerReply {
  return isRecord(value) && (value["status"] === "OK" || value["status"] === "missing") && hasInterval(value);
}

/** Parses an `unregister` message. Throws {@linkcode MessageError}. */
export function parseUnregister(message: RawMessage): Unregister {
  const { stimulus_id } = message as { stimulus_id?: unknown };
  return {
    op: "unregister",
    address: checkAddress(message, "address"),
    ...isString(stimulus_id) && stimulus_id.length <= CAUSE_MAX && { stimulus_id },
  };
}

/** Parses a `retire_workers` message. Throws {@linkcode MessageError}. */
export function parseRetireWorkers(message: RawMessage): RetireWorkers {
  for (const field of ["key", "attribute"]) {
    if (message[field] !== undefined && message[field] !== null) {
      throw new MessageError(`Cannot handle "retire_workers": field "${field}" is not supported`);
    }
  }
  const cause = optional(message, "stimulus_id", isString);
  return {
    op: "retire_workers",
    // Python's `SpecCluster` sends its own worker names here, which can be numbers. Like Dask, skip the
    // entries that can't be addresses.
    workers: optional<unknown[]>(message, "workers", Array.isArray)?.filter(isName),
    names: optional(message, "names", listOf(isWorkerName))?.map((name) => canonicalForm(name) ?? ""),
    n: optional(message, "n", isInteger),
    target: optional(message, "target", isInteger),
    minimum: optional(message, "minimum", isInteger),
    memory_ratio: optional(message, "memory_ratio", isNumber),
    close_workers: optional(message, "close_workers", isBoolean),
    remove: optional(message, "remove", isBoolean),
    stimulus_id: cause !== undefined && cause.length <= CAUSE_MAX ? cause : undefined,
  };
}

function threadsOf(message: RawMessage): number {
  const nthreads = checkNumber(message, "nthreads");
  const isValid = Number.isInteger(nthreads) && nthreads >= 1 && nthreads <= NTHREADS_MAX;
  return isValid ? nthreads : refuse(message, "nthreads", `a number of threads from 1 to ${NTHREADS_MAX}`);
}

/** Parses the field `versions`. Its missing parts become empty maps. */
function versionsOf({ versions }: RawMessage): Versions {
  const { host, packages } = isRecord(versions) ? versions : {};
  return { host: stringsOf(host), packages: stringsOf(packages) };
}

/** Returns a string field that is short enough to retain; an empty string if it is missing or too long. */
function textOf(message: RawMessage, field: string): string {
  const value = message[field];
  return isName(value) ? value : "";
}

function hasInterval(reply: RawMessage): boolean {
  const interval = reply["heartbeat-interval"];
  return interval === undefined || isNumber(interval);
}

function isStringOrAbsent(value: unknown): boolean {
  return value === undefined || isString(value);
}

function isSeconds(value: unknown): value is number {
  return isNumber(value) && value >= 0;
}

function isWorkerName(value: unknown): value is string | number {
  return isName(value) || isNumber(value);
}

function isBoolean(value: unknown): value is boolean {
  return typeof value === "boolean";
}
