/**
 * The table of requests that a scheduler handles. To add an operation, add a row here, and its handler in
 * `scheduler/handlers/operations.ts`.
 */

import { errorReply } from "../../values/errors/remote_error.ts";
import { type ActorReplies, isActorReplies, parseRelayedCalls } from "./actors.ts";
import {
  type Address,
  checkAddress,
  checkCount,
  checkKeys,
  checkString,
  type ClientId,
  isInteger,
  isName,
  isNumber,
  isRecord,
  isString,
  type Key,
  listOf,
  mapOf,
  optionalNumber,
  type RawMessage,
} from "../types/field_validators.ts";
import { COORDINATION } from "./coordination.ts";
import { DEBUGGING_REQUESTS } from "./debugging.ts";
import { FAN_OUT_REQUESTS, namesIn } from "./fan_out.ts";
import type { SchedulerIdentity, WorkerIdentity } from "../monitoring/cluster_info.ts";
import { parseFeed } from "./feed.ts";
import { DETACHED_JOB_OPERATIONS } from "./detached_jobs.ts";
import { JOB_REQUESTS } from "./jobs.ts";
import { RELAY_OPERATIONS } from "./relay.ts";
import { JOIN_OPERATIONS } from "./joining.ts";
import {
  isHeartbeatWorkerReply,
  isRegisterNannyReply,
  isRegisterWorkerReply,
  isStreamStart,
  parseClientPulse,
  parseHeartbeatWorker,
  parseRegisterClient,
  parseRegisterNanny,
  parseRegisterWorker,
  parseRestart,
  parseRetireWorkers,
  parseUnregister,
  type RegisterNannyReply,
  type RegisterWorkerReply,
  type StreamStart,
} from "./membership.ts";
import {
  ADMINISTER,
  converted,
  expecting,
  named,
  nothing,
  OBSERVE,
  type Plain,
  plain,
  SUBMIT,
  WORKERS,
} from "../types/operation_table.ts";
import {
  checkWorkers,
  gatherReply,
  GET_DATA,
  holdersByKey,
  keysByWorker,
  parseGather,
  parseHasWhat,
  parseProcessing,
  parseRetry,
  parseScatter,
  parseUpdateDataRequest,
  parseWhoHas,
} from "./data_transfer.ts";
import { keyList } from "../types/keys.ts";
import { CLOSE, ECHO, LINKS } from "./server_operations.ts";

/** Any peer → scheduler: asks for its description and its workers. */
export interface Identity extends Plain<"identity"> {
  /** Maximum number of listed workers; -1 for all. Default: all. */
  readonly n_workers?: number;
}

/** Any peer → scheduler: asks for the number of threads of each worker. */
export interface Ncores extends Plain<"ncores"> {
  /** Addresses or names, or null for all. Unknown ones are left out of the response. */
  readonly workers: readonly string[] | null;
}

/** Not in Dask, client → scheduler: waits until enough workers run. */
export interface WaitForWorkers extends Plain<"wait_for_workers"> {
  /** Number of running workers to wait for. */
  readonly n: number;
  /** Addresses, names or hosts of the workers that count; null for all. */
  readonly workers: readonly string[] | null;
  /** Seconds to wait; null for no limit. */
  readonly timeout: number | null;
  /** Whether only Deno workers count. Default: false. */
  readonly typescript?: boolean;
}

/**
 * Worker → scheduler: the worker has replicas of these results. This is Dask's legacy form of the stream
 * message `add-keys`.
 */
export interface AddKeysRequest extends Plain<"add_keys"> {
  /** Address of the worker. */
  readonly worker: Address;
  /** Keys of the results. */
  readonly keys: readonly Key[];
}

/** Client → scheduler: requests a dump of the scheduler's whole state, for debugging. */
export interface DumpState extends Plain<"dump_state"> {
  /** Names of fields that are left out. */
  readonly exclude: readonly string[];
}

/** Client → scheduler: shuts the cluster down. */
export interface Terminate extends Plain<"terminate"> {
  /** Not in Dask: the client that asks. It can't close afterwards, and its job must not count as lost. */
  readonly client?: ClientId;
  /** Not in Dask: the exit code that its program has set. */
  readonly exit_code?: number;
}

/** Not in Dask, client → scheduler: requests a path of the dashboard. */
export interface DashboardGet extends Plain<"dashboard"> {
  /** Path, with an optional query. */
  readonly target: string;
}

/** The reply to {@linkcode DashboardGet}: an HTTP response. */
export interface DashboardReply {
  /** HTTP status code. */
  readonly status: number;
  /** Value of `Content-Type`. */
  readonly type: string;
  /** Body. */
  readonly body: string;
}

function isDashboardReply(value: unknown): value is DashboardReply {
  return isRecord(value) && isInteger(value["status"]) && isString(value["type"]) && isString(value["body"]);
}

/** Requests to a scheduler. */
export const SCHEDULER_OPERATIONS = named({
  "close": CLOSE,
  "identity": {
    access: { client: "observe", roles: ["worker"] },
    answer: "question",
    request: parseIdentity,
    reply: expecting("the identity of a scheduler", isSchedulerIdentity),
  },
  "echo": ECHO,
  "links": LINKS,
  "dashboard": {
    access: OBSERVE, // some paths need more
    answer: "question",
    request: (message: RawMessage): DashboardGet => ({
      op: "dashboard",
      target: checkString(message, "target"),
    }),
    reply: expecting("an HTTP response", isDashboardReply),
    mayWait: true,
  },
  "ncores": {
    access: OBSERVE,
    answer: "question",
    request: parseNcores,
    reply: expecting("a map of numbers", mapOf(isNumber)),
  },
  "who_has": {
    access: { client: "observe", roles: ["worker"] },
    answer: "question",
    request: parseWhoHas,
    reply: converted("a map from keys to addresses", holdersByKey),
    isRetried: true,
  },
  "has_what": {
    access: OBSERVE,
    answer: "question",
    request: parseHasWhat,
    reply: converted("a map from addresses to keys", keysByWorker),
  },
  "processing": {
    access: OBSERVE,
    answer: "question",
    request: parseProcessing,
    reply: converted("a map from addresses to keys", keysByWorker),
  },
  "get_task_prefix_states": {
    access: OBSERVE,
    answer: "question",
    request: plain("get_task_prefix_states"),
    reply: expecting("a map of numbers by state", mapOf(mapOf(isNumber))),
  },
  "gather": {
    access: SUBMIT,
    answer: "large",
    request: parseGather,
    reply: converted("results, or the keys that are missing", gatherReply),
    isRetried: true,
  },
  "get_data": { ...GET_DATA, access: WORKERS },
  "scatter": {
    access: SUBMIT,
    answer: "small",
    request: parseScatter,
    reply: converted("a list of keys", keyList),
    mayWait: true,
  },
  "actor_execute": {
    access: SUBMIT,
    answer: "parts",
    request: parseRelayedCalls,
    reply: expecting("the outcomes of actor calls", isActorReplies),
    isPart: ({ hasMore }: ActorReplies) => hasMore,
    mayWait: true,
  },
  "update_data": {
    access: SUBMIT,
    answer: "small",
    request: parseUpdateDataRequest,
    reply: nothing,
  },
  "retry": {
    access: SUBMIT,
    answer: "small",
    request: parseRetry,
    reply: converted("a list of keys", keyList),
  },
  "wait_for_workers": {
    access: OBSERVE,
    answer: "small",
    request: parseWaitForWorkers,
    reply: expecting("a list of addresses, or nothing", isAddressesOrNothing),
    mayWait: true,
  },
  "register-client": {
    access: OBSERVE,
    answer: "stream",
    request: parseRegisterClient,
    reply: expecting("the start of a stream", isStreamStart),
    refusal: (text: string): readonly [StreamStart] => [{ op: "stream-start", error: text }],
  },
  "client_pulse": {
    access: OBSERVE,
    answer: "small",
    request: parseClientPulse,
    reply: nothing,
  },
  ...RELAY_OPERATIONS,
  "outer_hosts": {
    access: WORKERS,
    answer: "small",
    request: plain("outer_hosts"),
    reply: expecting("a list of hosts", listOf(isString)),
  },
  "register-worker": {
    access: WORKERS,
    answer: "stream",
    request: parseRegisterWorker,
    reply: expecting(`a map with "status"`, isRegisterWorkerReply),
    refusal: (text: string, time: number): RegisterWorkerReply => ({ status: "error", message: text, time }),
  },
  "register_nanny": {
    access: WORKERS,
    answer: "stream",
    request: parseRegisterNanny,
    reply: expecting("plugins for nannies", isRegisterNannyReply),
    refusal: (message: string): RegisterNannyReply => ({ status: "error", message, "nanny-plugins": {} }),
  },
  "heartbeat_worker": {
    access: WORKERS,
    answer: "small",
    request: parseHeartbeatWorker,
    reply: expecting(`a map with "status"`, isHeartbeatWorkerReply),
  },
  "unregister": {
    access: WORKERS,
    answer: "small",
    request: parseUnregister,
    reply: nothing,
  },
  "retire_workers": {
    access: { client: "administer", roles: ["worker"] },
    answer: "small",
    request: parseRetireWorkers,
    reply: expecting("a map of workers", mapOf((worker): worker is WorkerIdentity => isRecord(worker))),
  },
  "restart": {
    access: ADMINISTER,
    answer: "small",
    request: parseRestart,
    reply: nothing,
    mayWait: true,
  },
  "terminate": {
    access: ADMINISTER,
    answer: "small",
    request: parseTerminate,
    reply: expecting("a string", isString),
  },
  ...COORDINATION,
  ...FAN_OUT_REQUESTS,
  ...DEBUGGING_REQUESTS,
  ...JOB_REQUESTS,
  ...DETACHED_JOB_OPERATIONS,
  ...JOIN_OPERATIONS,
  "add_keys": {
    access: WORKERS,
    answer: "small",
    request: parseAddKeys,
    reply: expecting("a string", isString),
  },
  "dump_state": {
    access: ADMINISTER,
    answer: "question",
    request: ({ exclude }: RawMessage): DumpState => ({ op: "dump_state", exclude: namesIn(exclude) }),
    reply: expecting("a map", isRecord),
  },
  "feed": {
    access: OBSERVE,
    answer: "stream",
    request: parseFeed,
    reply: (value: unknown): unknown => value,
    refusal: forbidden,
    mayWait: true,
  },
  "subscribe_worker_status": {
    access: OBSERVE,
    answer: "stream",
    request: plain("subscribe_worker_status"),
    reply: expecting("the identity of a scheduler", isSchedulerIdentity),
    refusal: forbidden,
    mayWait: true,
  },
  "connection_stream": {
    access: ADMINISTER,
    answer: "stream",
    request: plain("connection_stream"),
    reply: nothing,
    refusal: forbidden,
  },
  "run_function": {
    access: ADMINISTER,
    answer: "small",
    request: plain("run_function"),
    reply: nothing,
  },
  "performance_report": {
    access: ADMINISTER,
    answer: "small",
    request: plain("performance_report"),
    reply: nothing,
  },
});

function parseTerminate(message: RawMessage): Terminate {
  const { client, exit_code: code } = message;
  const isGiven = isName(client) && isInteger(code);
  return { op: "terminate", ...isGiven && { client: client as ClientId, exit_code: code } };
}

function parseIdentity(message: RawMessage): Identity {
  const count = optionalNumber(message, "n_workers");
  return { op: "identity", ...count !== null && { n_workers: count } };
}

function parseAddKeys(message: RawMessage): AddKeysRequest {
  return { op: "add_keys", worker: checkAddress(message, "worker"), keys: checkKeys(message, "keys") };
}

/**
 * Returns the error reply that refuses a request for a stream. The callers of these operations treat the
 * first message on the stream as the response.
 */
function forbidden(text: string): unknown {
  return errorReply(Object.assign(new Error(text), { name: "PermissionError" }));
}

function parseNcores(message: RawMessage): Ncores {
  return { op: "ncores", workers: checkWorkers(message) };
}

function parseWaitForWorkers(message: RawMessage): WaitForWorkers {
  return {
    op: "wait_for_workers",
    n: checkCount(message, "n"),
    workers: checkWorkers(message),
    timeout: optionalNumber(message, "timeout"),
    typescript: message["typescript"] === true,
  };
}

const isAddresses = listOf((address): address is Address => isString(address));

function isAddressesOrNothing(value: unknown): value is readonly Address[] | null {
  return value === null || isAddresses(value);
}

/** Whether `value` is a {@linkcode SchedulerIdentity}. */
export function isSchedulerIdentity(value: unknown): value is SchedulerIdentity {
  return isRecord(value) && value["type"] === "Scheduler" && isRecord(value["workers"]);
}
