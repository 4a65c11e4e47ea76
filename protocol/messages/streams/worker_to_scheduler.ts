/**
 * Stream messages from a worker to the scheduler; the other direction is in `scheduler_to_worker.ts`. The
 * fields follow Dask. This package's additions are marked "Not in Dask"; `docs/internals/wire.md` has their
 * order.
 */

import type { Serialized } from "../../msgpack/serialized.ts";
import type { CloseStream } from "./client_to_scheduler.ts";
import { parseJobPrograms } from "./detached_programs.ts";
import { parseProgramOutput, parseTaskOutput } from "./job_output.ts";
import { parsePendingWork } from "../types/pending_work.ts";
import { parsePermitsUsed, parseRetryAfter, parseRowsCounted } from "./running_tasks.ts";
import {
  type Address,
  checkAboutKey,
  checkAddress,
  checkKey,
  checkKeys,
  checkName,
  checkNumber,
  checkSize,
  checkStatus,
  checkString,
  isRecord,
  isSize,
  type Key,
  type RawMessage,
  refuse,
  type WorkerStatus,
} from "../types/field_validators.ts";
import {
  type MessageOf,
  named,
  streamParser,
  streamParts,
  unchecked,
  WORKERS,
} from "../types/operation_table.ts";
import { keyParts, type Parts } from "../types/message_splitting.ts";
import { checkTopics } from "../requests/coordination.ts";
import { withShortError } from "../types/shorten_error.ts";
import type { StartStop } from "../types/start_stop.ts";
import { areReportedParts, type ReportedPart } from "../types/part_ranges.ts";

/** Maximum characters of a {@linkcode FetchFailed.reason}; the rest is truncated. */
const REASON_MAX = 1000;

/** A message about several keys, with its stimulus ID. */
export interface AboutKeys {
  /** Keys of the tasks. */
  readonly keys: readonly Key[];
  /** ID of the stimulus that caused this message. */
  readonly stimulus_id: string;
}

/** Worker → scheduler: a task's result is in memory here. */
export interface TaskFinished {
  /** Operation name. */
  readonly op: "task-finished";
  /** Always `"OK"`. */
  readonly status: "OK";
  /** Key of the task. */
  readonly key: Key;
  /** Echo of {@linkcode ComputeTask.run_id}. */
  readonly run_id: number;
  /** Bytes of the serialized result. */
  readonly nbytes: number;
  /** Pickle of the result's type, or of its name. */
  readonly type: Uint8Array;
  /** Name of the result's type. */
  readonly typename: string;
  /** Metadata that the worker attached to the task. */
  readonly metadata: Readonly<Record<string, unknown>>;
  /** ID of the thread that ran the task. */
  readonly thread: number | null;
  /** Start and stop times of each step of the task. */
  readonly startstops: readonly StartStop[];
  /** ID of the stimulus that caused this message. */
  readonly stimulus_id: string;
  /**
   * Not in Dask: the serialized result itself, if {@linkcode ComputeTask.inline_result} asked for it and the
   * result is small.
   */
  readonly result?: Uint8Array;
  /** Not in Dask: a signed 32-bit integer that equal results share. Absent if another worker computed it. */
  readonly checksum?: number;
  /** Not in Dask: a signed 32-bit checksum of what the result lacks. Absent if it is complete. */
  readonly omissions?: number;
  /** Not in Dask: the size of each part, if the result is in parts and this worker computed it. */
  readonly parts?: readonly ReportedPart[];
  /** Not in Dask: the function was not called, because a cache had the result or made it unnecessary. */
  readonly cached?: true;
}

/** Worker → scheduler: a task failed. */
export interface TaskErred {
  /** Operation name. */
  readonly op: "task-erred";
  /** Always `"error"`. */
  readonly status: "error";
  /** Key of the task. */
  readonly key: Key;
  /** Echo of {@linkcode ComputeTask.run_id}. */
  readonly run_id: number;
  /** The error; see `protocol/values/errors/remote_error.ts`. */
  readonly exception: Serialized;
  /** Python's traceback, or null. */
  readonly traceback: Serialized | null;
  /** Short description of the error. */
  readonly exception_text: string;
  /** Stack trace as a string. */
  readonly traceback_text: string;
  /** ID of the thread that ran the task. */
  readonly thread: number | null;
  /** Start and stop times of each step of the task. */
  readonly startstops: readonly StartStop[];
  /** ID of the stimulus that caused this message. */
  readonly stimulus_id: string;
}

/** Worker → scheduler: the sender now holds copies of these results. */
export interface AddKeys extends AboutKeys {
  /** Operation name. */
  readonly op: "add-keys";
}

/** Worker → scheduler: the sender no longer holds this result. */
export interface ReleaseWorkerData {
  /** Operation name. */
  readonly op: "release-worker-data";
  /** Key of the task. */
  readonly key: Key;
  /** ID of the stimulus that caused this message. */
  readonly stimulus_id: string;
}

/** Worker → scheduler: the worker will not run this task, so the scheduler must assign it again. */
export interface Reschedule {
  /** Operation name. */
  readonly op: "reschedule";
  /** Key of the task. */
  readonly key: Key;
  /** Not in Dask: echo of {@linkcode ComputeTask.run_id}, after {@linkcode RecallTasks} or with `skipped`. */
  readonly run_id?: number;
  /** Not in Dask: a cached task needs these inputs, which were skipped. Indexes into its references. */
  readonly skipped?: readonly number[];
  /** Not in Dask: the task was recalled. If it has the annotation `rerun: false`, it has not started. */
  readonly recalled?: true;
  /** ID of the stimulus that caused this message. */
  readonly stimulus_id: string;
}

/**
 * Worker → scheduler: this task left the thread pool. It keeps running, but no longer occupies a thread of
 * the pool.
 */
export interface LongRunning {
  /** Operation name. */
  readonly op: "long-running";
  /** Key of the task. */
  readonly key: Key;
  /** Echo of {@linkcode ComputeTask.run_id}. */
  readonly run_id: number;
  /** Seconds that the task ran in the pool; null if unknown. */
  readonly compute_duration: number | null;
  /** ID of the stimulus that caused this message. */
  readonly stimulus_id: string;
}

/**
 * Worker → scheduler: asks which workers hold these keys now, because the worker could not get them from any
 * holder that it knew.
 */
export interface RequestRefreshWhoHas extends AboutKeys {
  /** Operation name. */
  readonly op: "request-refresh-who-has";
}

/**
 * Not in Dask, worker → scheduler: fetching these results from a peer that should hold them has failed
 * permanently.
 */
export interface FetchFailed extends AboutKeys {
  /** Operation name. */
  readonly op: "fetch-failed";
  /** Address of the worker from which the fetch failed. */
  readonly worker: Address;
  /** The reason, as a sentence that names both workers. */
  readonly reason: string;
}

/**
 * Not in Dask, worker → scheduler: these values were scattered to the worker over connections that have since
 * closed. The scheduler then tells the worker to free each value that no client has announced with
 * `update-data`.
 */
export interface CheckData extends AboutKeys {
  /** Operation name. */
  readonly op: "check-data";
}

/** Worker → scheduler: reports the worker's new status. Scheduler → worker: sets it. */
export interface WorkerStatusChange {
  /** Operation name. */
  readonly op: "worker-status-change";
  /** The new status. */
  readonly status: WorkerStatus;
  /**
   * Not in Dask, from a worker with TLS: when its certificate expires, in seconds since the epoch, and
   * whether it has expired by the worker's clock.
   */
  readonly certificate?: { readonly expiry: number; readonly expired: boolean };
  /** ID of the stimulus that caused this message. */
  readonly stimulus_id: string;
}

/**
 * Not in Dask, worker → scheduler: the number of tasks that the worker can run at once has changed. It drops
 * while cancelled tasks still occupy threads, and rises when they end.
 */
export interface WorkerThreads {
  /** Operation name. */
  readonly op: "worker-threads";
  /** Number of threads available for tasks; may be 0. */
  readonly nthreads: number;
  /** ID of the stimulus that caused this message. */
  readonly stimulus_id: string;
}

/** Worker → scheduler: sent every minute, to keep the connection open. */
export interface KeepAlive {
  /** Operation name. */
  readonly op: "keep-alive";
}

/** Worker → scheduler: an event for the log. */
export interface LogEvent {
  /** Operation name. */
  readonly op: "log-event";
  /** Topics under which the event is logged. */
  readonly topic: readonly string[];
  /** Any data. */
  readonly msg: unknown;
}

function parseTaskFinished(message: RawMessage): TaskFinished { // hot: per task
  checkNumber(message, "run_id");
  checkSize(message, "nbytes");
  checkName(message, "typename");
  const { result, checksum, omissions, parts, cached } = message as {
    readonly [Field in keyof TaskFinished]?: unknown;
  };
  if (parts !== undefined && !areReportedParts(parts)) refuse(message, "parts", "a list of sizes");
  if (cached !== undefined && cached !== true) refuse(message, "cached", "true");
  if (omissions !== undefined && !Number.isInteger(omissions)) refuse(message, "omissions", "an integer");
  if (checksum !== undefined && !Number.isInteger(checksum)) refuse(message, "checksum", "an integer");
  if (result !== undefined && !(result instanceof Uint8Array)) refuse(message, "result", "bytes");
  checkStartStops(message);
  return checkAboutKey(message) as unknown as TaskFinished;
}

function parseTaskErred(message: RawMessage): TaskErred {
  checkNumber(message, "run_id");
  checkStartStops(message);
  return checkAboutKey(message) as unknown as TaskErred;
}

function parseLongRunning(message: RawMessage): LongRunning {
  checkNumber(message, "run_id");
  if (message["compute_duration"] !== null) checkNumber(message, "compute_duration");
  return checkAboutKey(message) as unknown as LongRunning;
}

function parseFetchFailed(message: RawMessage): FetchFailed {
  return {
    op: "fetch-failed",
    worker: checkAddress(message, "worker"),
    keys: checkKeys(message, "keys"),
    reason: checkString(message, "reason").slice(0, REASON_MAX),
    stimulus_id: checkString(message, "stimulus_id"),
  };
}

function parseReschedule(message: RawMessage): Reschedule {
  if (message["run_id"] !== undefined) checkNumber(message, "run_id");
  const { skipped = [], recalled = true } = message;
  if (recalled !== true) refuse(message, "recalled", "true");
  if (!Array.isArray(skipped) || !skipped.every(isSize)) refuse(message, "skipped", "a list of indexes");
  return checkAboutKey(message) as unknown as Reschedule;
}

function parseWorkerThreads(message: RawMessage): WorkerThreads {
  const nthreads = checkNumber(message, "nthreads");
  if (!Number.isInteger(nthreads) || nthreads < 0) refuse(message, "nthreads", "a number of threads");
  return message as unknown as WorkerThreads;
}

/** Parses a `worker-status-change` message. */
export function parseStatusChange(message: RawMessage): WorkerStatusChange {
  checkStatus(message);
  const { certificate } = message;
  const isValid = certificate === undefined ||
    (isRecord(certificate) && Number.isFinite(certificate["expiry"]) &&
      typeof certificate["expired"] === "boolean");
  if (!isValid) refuse(message, "certificate", 'a map with "expiry" and "expired"');
  return message as unknown as WorkerStatusChange;
}

/** Parses a message about one task. Only the message's `key` is validated. */
function aboutTask<Message>(message: RawMessage): Message {
  return checkAboutKey(message) as unknown as Message;
}

/** Returns a parser of messages of operation `op` about keys, which Python may send as a set. */
export function aboutKeys<const Op extends string>(
  op: Op,
): (message: RawMessage) => AboutKeys & { readonly op: Op } {
  return (message) => ({
    op,
    keys: checkKeys(message, "keys"),
    stimulus_id: checkString(message, "stimulus_id"),
  });
}

function checkStartStops(message: RawMessage): void {
  const startstops = message["startstops"];
  if (Array.isArray(startstops)) {
    let valid = true;
    for (let i = 0; i < startstops.length; i++) {
      const { start, stop } = (startstops[i] ?? {}) as { start?: unknown; stop?: unknown };
      if (typeof start !== "number" || typeof stop !== "number") valid = false;
    }
    if (valid) return;
  }
  refuse(message, "startstops", "a list of timed steps");
}

/** Worker → scheduler: response to {@linkcode StealRequest}. */
export interface StealResponse {
  /** Operation name. */
  readonly op: "steal-response";
  /** Key of the task. */
  readonly key: Key;
  /** The task's state when the request arrived. The worker gave it back if it had not started. */
  readonly state: string | null;
  /** Echo of {@linkcode StealRequest.stimulus_id}. */
  readonly stimulus_id: string;
}

function parseStealResponse(message: RawMessage): StealResponse {
  const { state } = message as { readonly state?: unknown };
  return {
    op: "steal-response",
    key: checkKey(message, "key"),
    state: typeof state === "string" ? state : null,
    stimulus_id: checkString(message, "stimulus_id"),
  };
}

function parseLogEvent(message: RawMessage): LogEvent {
  return { op: "log-event", topic: checkTopics(message), msg: message["msg"] ?? null };
}

/** Messages from a worker on its stream, which only `register-worker` opens. */
export const WORKER_STREAM = named({
  "task-finished": { access: WORKERS, parse: parseTaskFinished },
  "task-erred": { access: WORKERS, parse: parseTaskErred, brief: withShortError<TaskErred> },
  "add-keys": { access: WORKERS, parse: aboutKeys("add-keys"), parts: keyParts },
  "check-data": { access: WORKERS, parse: aboutKeys("check-data"), parts: keyParts },
  "release-worker-data": { access: WORKERS, parse: aboutTask<ReleaseWorkerData>, mayLinger: true },
  "reschedule": { access: WORKERS, parse: parseReschedule },
  "long-running": { access: WORKERS, parse: parseLongRunning },
  "request-refresh-who-has": {
    access: WORKERS,
    parse: aboutKeys("request-refresh-who-has"),
    parts: keyParts,
  },
  "fetch-failed": { access: WORKERS, parse: parseFetchFailed },
  "worker-status-change": { access: WORKERS, parse: parseStatusChange },
  "worker-threads": { access: WORKERS, parse: parseWorkerThreads },
  "keep-alive": { access: WORKERS, parse: unchecked<KeepAlive> },
  "log-event": { access: WORKERS, parse: parseLogEvent },
  "task-output": { access: WORKERS, parse: parseTaskOutput },
  "rows-counted": { access: WORKERS, parse: parseRowsCounted },
  "permits-used": { access: WORKERS, parse: parsePermitsUsed },
  "retry-after": { access: WORKERS, parse: parseRetryAfter },
  "pending-work": { access: WORKERS, parse: parsePendingWork },
  "job-programs": { access: WORKERS, parse: parseJobPrograms },
  "program-output": { access: WORKERS, parse: parseProgramOutput },
  "close-stream": { access: WORKERS, parse: unchecked<CloseStream> },
  "steal-response": { access: WORKERS, parse: parseStealResponse },
});

/** Any message from a worker on its stream. */
export type WorkerStreamMessage = MessageOf<typeof WORKER_STREAM>;

/**
 * Parses a message from a worker. Returns `undefined` for an unknown op: as in Dask, it does not end the
 * stream. Throws {@linkcode MessageError} if the message is invalid.
 */
export const parseWorkerStreamMessage: (message: RawMessage) => WorkerStreamMessage | undefined =
  streamParser(WORKER_STREAM, () => undefined);

/** Splits a large message from a worker into parts. */
export const workerStreamParts: (message: RawMessage) => Parts | undefined = streamParts(WORKER_STREAM);
