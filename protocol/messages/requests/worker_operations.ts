/**
 * The table of requests that a worker handles. To add an operation, add a row here, and its handler in
 * `worker/operations.ts`.
 */

import { isSampledTasks, samplingRequest } from "../monitoring/sampled_calls.ts";
import { type ActorReplies, isActorReplies, parseActorExecute } from "./actors.ts";
import {
  checkAddress,
  isName,
  isRecord,
  isString,
  type Key,
  optional,
  optionalKeys,
  optionalNumber,
  optionalSeconds,
  type RawMessage,
  refuse,
} from "../types/field_validators.ts";
import type { Versions, WorkerOwnIdentity } from "../monitoring/cluster_info.ts";
import {
  ADMINISTER,
  converted,
  EVERYBODY,
  expecting,
  named,
  OBSERVE,
  plain,
  unimplemented,
} from "../types/operation_table.ts";
import { GET_DATA, parseUpdateWorkerData, updateWorkerDataReply } from "./data_transfer.ts";
import { type Listing, parseListFiles } from "./list_files.ts";
import { keyList } from "../types/keys.ts";
import { pluginAdd, pluginRemove } from "./plugins.ts";
import { type Profile, profiled } from "../monitoring/profile.ts";
import type { ProgramId } from "../types/programs.ts";
import { isTaskArguments, type TaskArguments } from "../types/run_spec.ts";
import { JOB_PROCESS_OPERATIONS } from "./detached_jobs.ts";
import { SCHEDULER_OPERATIONS } from "./scheduler_operations.ts";
import type { Serialized } from "../../msgpack/serialized.ts";
import { CLOSE, ECHO, LINKS } from "./server_operations.ts";
import { DASK_REQUESTS } from "./dask_scheduler_requests.ts";

/** Any administrator → worker: asks for lines of the worker's log, the latest first. */
export interface GetLogs {
  /** Operation name. */
  readonly op: "get_logs";
  /** Number of lines; null for as many as are kept. */
  readonly n: number | null;
}

/** Any administrator → worker: calls a function outside the task system. */
export interface Run {
  /** Operation name. */
  readonly op: "run";
  /** Not in Dask, which sends a pickle: the function's body (`docs/internals/wire.md`). */
  readonly body: Uint8Array;
  /** Serialized arguments of the function. */
  readonly args: TaskArguments;
  /** Not in Dask: the calling program, if known. */
  readonly program?: ProgramId | undefined;
}

/** The outcome of a {@linkcode Run}: the serialized result or error. */
export type RunReply =
  | { readonly status: "OK"; readonly result: Serialized }
  | { readonly status: "error"; readonly exception: Serialized };

function parseRun(message: RawMessage): Run {
  const { body, args } = message as Partial<Record<"body" | "args", unknown>>;
  if (!(body instanceof Uint8Array)) {
    const ofPython = "with Python's client.run, select Python workers";
    return refuse(message, "body", `the body of a TypeScript function (${ofPython})`);
  }
  if (!isTaskArguments(args)) return refuse(message, "args", "serialized arguments");
  const program = optional(message, "program", isName) as ProgramId | undefined;
  return { op: "run", body, args, ...program !== undefined && { program } };
}

/** The call stack of each running task, as lines of text, by key. */
export type CallStacks = Readonly<Record<Key, readonly string[]>>;

/** Recent resource usage of a worker's process and machine (`distributed/system_monitor.py`). */
export interface MonitorInfo {
  /**
   * Samples by metric name, oldest first. If the request set `recent`, only the latest sample of each metric.
   */
  readonly range_query: Readonly<Record<string, number | readonly number[]>>;
  /** Number of samples that were taken so far. */
  readonly count: number;
  /** Time of the latest sample in seconds, on the monitor's own clock. */
  readonly last_time: number;
}

/** A benchmark result: bytes per second, by the size of the test data, such as `"10 MiB"`. */
export type Speeds = Readonly<Record<string, number>>;

/**
 * Parses the `duration` of a benchmark: the seconds spent on each data size. It is capped at 2, and 0
 * measures nothing.
 */
function durationOf(message: RawMessage): { readonly duration: number } {
  return { duration: Math.min(optionalSeconds(message, "duration") ?? 0.1, 2) };
}

const speeds = (value: unknown): Speeds => value as Speeds;

const NO_PICKLES = "This worker can't read Python pickles: select Python workers, or use a TypeScript client";

/** Requests to a worker. */
export const WORKER_OPERATIONS = named({
  "close": CLOSE,
  "identity": {
    access: EVERYBODY,
    answer: "question",
    request: plain("identity"),
    reply: expecting("the identity of a worker", isWorkerOwnIdentity),
  },
  "echo": ECHO,
  "links": LINKS,
  "ping": {
    access: EVERYBODY,
    answer: "small",
    request: plain("ping"),
    reply: expecting("bytes", (value): value is Uint8Array => value instanceof Uint8Array),
  },
  "keys": {
    access: OBSERVE,
    answer: "question",
    request: plain("keys"),
    reply: converted("a list of keys", keyList),
  },
  "get_logs": {
    access: { client: "administer", roles: ["scheduler"] },
    answer: "small",
    request: (message: RawMessage): GetLogs => ({ op: "get_logs", n: optionalNumber(message, "n") }),
    reply: (value: unknown): readonly (readonly [level: string, line: string])[] =>
      value as [string, string][],
  },
  "get_data": { ...GET_DATA, access: { client: "submit", roles: ["scheduler", "worker"] }, hasMinRate: true },
  "update_data": {
    access: { client: "submit", roles: ["scheduler"] },
    answer: "small",
    request: parseUpdateWorkerData,
    reply: converted("sizes of the values", updateWorkerDataReply),
    hasMinRate: true,
  },
  "terminate": {
    access: { client: "administer", roles: ["scheduler"] },
    answer: "small",
    request: plain("terminate"),
    reply: expecting("a string", isString),
  },
  "plugin-add": pluginAdd("plugin-add"),
  "plugin-remove": pluginRemove("plugin-remove"),
  "run": {
    access: { client: "administer", roles: ["scheduler"], leavesSandbox: true },
    answer: "small",
    request: parseRun,
    reply: (value: unknown): RunReply => value as RunReply,
    mayWait: true,
  },
  "list_files": {
    access: { client: "submit", roles: ["scheduler"], leavesSandbox: true },
    answer: "small",
    request: parseListFiles,
    reply: (value: unknown): Listing => value as Listing,
    mayWait: true,
  },
  "actor_execute": {
    // Workers are not given access, because tasks call actors through a client of their own.
    access: { client: "submit", roles: ["scheduler"] },
    answer: "parts",
    request: parseActorExecute,
    reply: expecting("the outcomes of actor calls", isActorReplies),
    isPart: ({ hasMore }: ActorReplies) => hasMore,
    mayWait: true,
  },
  "call_stack": {
    access: { client: "observe", roles: ["scheduler"] },
    answer: "question",
    request: (message: RawMessage) => ({ op: "call_stack" as const, keys: optionalKeys(message, "keys") }),
    reply: (value: unknown): CallStacks => value as CallStacks,
  },
  "profile": {
    access: { client: "observe", roles: ["scheduler"] },
    answer: "question",
    request: (message: RawMessage) => ({ op: "profile" as const, ...profiled(message) }),
    reply: (value: unknown): Profile => value as Profile,
  },
  "sample_tasks": {
    access: { client: "submit", roles: ["scheduler"] },
    answer: "small", // as "large", it would hold up the peer's other responses while it samples
    request: (message: RawMessage) => ({ op: "sample_tasks" as const, ...samplingRequest(message) }),
    reply: expecting("sampled calls", isSampledTasks),
    mayWait: true,
  },
  "get_monitor_info": {
    access: { client: "observe", roles: ["scheduler"] },
    answer: "question",
    request: (message: RawMessage) => ({
      op: "get_monitor_info" as const,
      recent: message["recent"] === true,
      start: optionalNumber(message, "start") ?? 0,
    }),
    reply: (value: unknown): MonitorInfo => value as MonitorInfo,
  },
  "versions": {
    access: { client: "observe", roles: ["scheduler"] },
    answer: "small",
    request: plain("versions"),
    reply: (value: unknown): Versions => value as Versions,
  },
  "benchmark_disk": {
    access: { client: "administer", roles: ["scheduler"] },
    answer: "small",
    request: (message: RawMessage) => ({ op: "benchmark_disk" as const, ...durationOf(message) }),
    reply: speeds,
    mayWait: true,
  },
  "benchmark_memory": {
    access: { client: "administer", roles: ["scheduler"] },
    answer: "small",
    request: (message: RawMessage) => ({ op: "benchmark_memory" as const, ...durationOf(message) }),
    reply: speeds,
    mayWait: true,
  },
  "benchmark_network": {
    access: { client: "administer", roles: ["scheduler"] },
    answer: "small",
    request: (message: RawMessage) => {
      const address = checkAddress(message, "address");
      return { op: "benchmark_network" as const, address, ...durationOf(message) };
    },
    reply: speeds,
    mayWait: true,
  },
  ...JOB_PROCESS_OPERATIONS,
  ...DASK_REQUESTS,
  // The caller mistook this worker for a scheduler, so refuse in the format that a scheduler would use.
  "register-client": misplaced(SCHEDULER_OPERATIONS["register-client"]),
  "register-worker": misplaced(SCHEDULER_OPERATIONS["register-worker"]),
  ...unimplemented([
    "actor_attribute",
    "connection_stream",
    "dump_state",
    "get_story",
    "profile_metadata",
    "run_coroutine",
    "shuffle_inputs_done",
    "shuffle_receive",
    "upload_file",
  ], {
    "run_coroutine": NO_PICKLES,
    "upload_file": "TypeScript functions import their modules: see remoteModule",
  }),
});

function misplaced({ refusal }: { refusal(text: string, time: number): unknown }) {
  return { access: ADMINISTER, isUnimplemented: true, refusal } as const;
}

function isWorkerOwnIdentity(value: unknown): value is WorkerOwnIdentity {
  return isRecord(value) && value["type"] === "Worker";
}
