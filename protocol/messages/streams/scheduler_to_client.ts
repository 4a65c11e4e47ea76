/**
 * Stream messages from the scheduler to a client; the other direction is in `client_to_scheduler.ts`. The
 * fields follow Dask. This package's additions are marked "Not in Dask"; `docs/internals/wire.md` has their
 * order.
 */

import { parsePendingWork } from "../types/pending_work.ts";
import type { Position } from "../functions/task_frames.ts";
import type { Serialized } from "../../msgpack/serialized.ts";
import {
  type Address,
  checkAboutKey,
  checkKeys,
  checkNumber,
  checkString,
  isNameList,
  isString,
  type Key,
  optional,
  type RawMessage,
  refuse,
} from "../types/field_validators.ts";
import { parseTopicReport } from "../requests/coordination.ts";
import { TRUST_COMMANDS } from "../requests/joining.ts";
import {
  type MessageOf,
  named,
  streamParser,
  streamParts,
  THE_SCHEDULER,
  unchecked,
  unimplemented,
} from "../types/operation_table.ts";
import { keyParts, type Parts } from "../types/message_splitting.ts";
import { withShortError } from "../types/shorten_error.ts";
import { aboutKey, type CloseStream } from "./client_to_scheduler.ts";
import { areReportedParts, type ReportedPart } from "../types/part_ranges.ts";

/**
 * Scheduler → client, not in Dask: acknowledges the client's message with this sequence number. Task reports
 * sent after the acknowledgement reflect the acknowledged message; earlier reports don't.
 */
export interface Heard {
  /** Operation name. */
  readonly op: "heard";
  /** Number of the message. */
  readonly number: number;
}

/**
 * Scheduler → client, not in Dask: the journal reflects the client's messages up to this sequence number, so
 * the client need not keep them.
 */
export interface Durable {
  /** Operation name. */
  readonly op: "durable";
  /** Number of the message. */
  readonly number: number;
  /** If present, the messages were handled, but could not be committed, for this reason. */
  readonly failure?: string;
  /** Only in the answer to a reconnect, which ends no commit: {@linkcode Uncommitted.epoch}. */
  readonly epoch?: number;
}

/**
 * Scheduler → client, not in Dask: the journal can't be written, so a restart could change the result that is
 * reported next. That holds until a commit has succeeded.
 */
export interface Uncommitted {
  /** Operation name. */
  readonly op: "uncommitted";
  /** Key of the task. */
  readonly key: Key;
  /** A number that changes with each restart of the scheduler. */
  readonly epoch: number;
}

/** Scheduler → client: the task's result is in the memory of a worker. */
export interface KeyInMemory {
  /** Operation name. */
  readonly op: "key-in-memory";
  /** Key of the task. */
  readonly key: Key;
  /** Pickle of the result's type, or of its name. */
  readonly type?: Uint8Array | null;
  /** Addresses of the workers that hold the result. Python's scheduler usually omits this field. */
  readonly workers?: readonly Address[];
  /** The serialized result itself, if it is small and was just computed (see `docs/internals/wire.md`). */
  readonly result?: Uint8Array | undefined;
  /** Not in Dask: size in bytes of a result that must be fetched, as measured by its worker. */
  readonly nbytes?: number | undefined;
  /** Not in Dask: the size of each part, if the result is in parts. */
  readonly parts?: readonly ReportedPart[];
}

/** Scheduler → client: the task failed. */
export interface ClientTaskErred {
  /** Operation name. */
  readonly op: "task-erred";
  /** Key of the task. */
  readonly key: Key;
  /** The error; see `protocol/values/errors/remote_error.ts`. */
  readonly exception: Serialized | Uint8Array | string | null;
  /** Python's traceback, or null. */
  readonly traceback: unknown;
  /** Not in Dask: where the error comes from. Not sent to Python, whose clients refuse unknown fields. */
  readonly blame?: Blame;
}

/** The origin of a failed task's error. */
export interface Blame {
  /** Keys from the task that raised the error to the requested task. A long path has its middle omitted. */
  readonly path: readonly Key[];
  /** Address of the worker on which the error was raised; null if the failing task never ran on a worker. */
  readonly worker: Address | null;
  /** Attempt number of the run that raised the error, starting at 1. */
  readonly attempt: number;
  /** Position of the task that raised the error in its `map`, from 0; absent if it is not known. */
  readonly index?: number;
}

/** Scheduler → client: the result was lost. It is computed again if possible. */
export interface LostData {
  /** Operation name. */
  readonly op: "lost-data";
  /** Key of the task. */
  readonly key: Key;
}

/**
 * Scheduler → client, not in Dask: the task has finished, but no worker holds its result. A copy that the
 * client has stays valid. A client without one gets the result by sending `client-needs-keys`.
 */
export interface KeyFinished {
  /** Operation name. */
  readonly op: "key-finished";
  /** Key of the task. */
  readonly key: Key;
}

/**
 * Scheduler → client, not in Dask: asks which of these lost results the program has read, because they are
 * about to change. The client drops its copies of the others, and answers with `reads-checked`.
 */
export interface CheckReads {
  /** Operation name. */
  readonly op: "check-reads";
  /** The run that returned a different result. */
  readonly run_id: number;
  /** Keys of the tasks. */
  readonly keys: readonly Key[];
}

/** Scheduler → client: the failed task runs again. */
export interface TaskRetried {
  /** Operation name. */
  readonly op: "task-retried";
  /** Key of the task. */
  readonly key: Key;
}

/** Scheduler → client: these keys will never be computed. */
export interface CancelledKeys {
  /** Operation name. */
  readonly op: "cancelled-keys";
  /** Keys of the tasks. */
  readonly keys: readonly Key[];
  /** Short reason for the cancellation. */
  readonly reason?: string | null;
  /** Longer explanation. */
  readonly msg?: string | null;
  /** Not in Dask: whether the receiver's own `cancel-keys` caused this. Only for TypeScript clients. */
  readonly own?: boolean;
}

/** Scheduler → client: the interval between {@linkcode HeartbeatClient}s. */
export interface AdjustHeartbeatInterval {
  /** Operation name. */
  readonly op: "adjust-heartbeat-interval";
  /** The interval in seconds. */
  readonly interval: number;
}

/** Scheduler → client: the scheduler is closing the stream gracefully. */
export interface StreamClosed {
  /** Operation name. */
  readonly op: "stream-closed";
}

/**
 * Scheduler → client, not in Dask: after a reconnect, lists tasks that the scheduler still holds for the
 * client. A task that is not listed before {@linkcode Resumed} arrives was cancelled while the client was
 * disconnected.
 */
export interface StillWanted {
  /** Operation name. */
  readonly op: "still-wanted";
  /** Status of these tasks. */
  readonly status: "pending" | "finished" | "error";
  /** Keys of the tasks. */
  readonly keys: readonly Key[];
}

/** Scheduler → client, not in Dask: ends the {@linkcode StillWanted} messages of a reconnect. */
export interface Resumed {
  /** Operation name. */
  readonly op: "resumed";
}

function parseStillWanted(message: RawMessage): StillWanted {
  const { status } = message as { readonly status?: unknown };
  if (status !== "pending" && status !== "finished" && status !== "error") {
    return refuse(message, "status", '"pending", "finished" or "error"');
  }
  return { op: "still-wanted", status, keys: checkKeys(message, "keys") };
}

function parseKeyInMemory(message: RawMessage): KeyInMemory { // hot: per task
  const { result, nbytes, workers, parts } = message;
  if (parts !== undefined && !areReportedParts(parts)) refuse(message, "parts", "a list of sizes");
  if (result !== undefined && !(result instanceof Uint8Array)) refuse(message, "result", "bytes");
  if (nbytes !== undefined) checkNumber(message, "nbytes");
  if (workers !== undefined && !isNameList(workers)) refuse(message, "workers", "a list of addresses");
  return checkAboutKey(message) as unknown as KeyInMemory;
}

function parseCancelledKeys(message: RawMessage): CancelledKeys {
  return {
    op: "cancelled-keys",
    keys: checkKeys(message, "keys"),
    reason: message["reason"] as string | null,
    msg: message["msg"] as string | null,
    ...message["own"] === true && { own: true },
  };
}

function parseCheckReads(message: RawMessage): CheckReads {
  return { op: "check-reads", run_id: checkNumber(message, "run_id"), keys: checkKeys(message, "keys") };
}

/** Maximum number of positions in one {@linkcode LocatePositions}. */
export const POSITIONS_MAX = 2000;

/**
 * Scheduler → client, not in Dask: asks where positions in the client's functions are in the user's files.
 */
export interface LocatePositions {
  /** Operation name. */
  readonly op: "locate-positions";
  /** The positions. The client answers with `positions-located`. */
  readonly positions: readonly Position[];
}

function parseLocatePositions(message: RawMessage): LocatePositions {
  const positions: readonly string[] = checkKeys(message, "positions");
  return { op: "locate-positions", positions: positions as readonly Position[] };
}

function parseHeard(message: RawMessage): Heard {
  checkNumber(message, "number");
  return message as unknown as Heard;
}

function parseDurable(message: RawMessage): Durable {
  const failure = optional(message, "failure", isString);
  return {
    op: "durable",
    number: checkNumber(message, "number"),
    ...failure !== undefined && { failure },
    ...message["epoch"] !== undefined && { epoch: checkNumber(message, "epoch") },
  };
}

function parseUncommitted(message: RawMessage): Uncommitted {
  checkNumber(message, "epoch");
  return aboutKey<Uncommitted>(message);
}

function parseAdjustHeartbeat(message: RawMessage): AdjustHeartbeatInterval {
  checkNumber(message, "interval");
  return message as unknown as AdjustHeartbeatInterval;
}

/** Scheduler → client: the cluster was restarted, and all of the client's tasks are gone. */
export interface RestartReport {
  /** Operation name. */
  readonly op: "restart";
}

/** Scheduler → client, not in Dask: the job of this program was cancelled, so it can submit no more tasks. */
export interface JobCancelled {
  /** Operation name. */
  readonly op: "job-cancelled";
  /** Such as `its job was cancelled by alice`. */
  readonly reason: string;
}

function parseJobCancelled(message: RawMessage): JobCancelled {
  return { op: "job-cancelled", reason: checkString(message, "reason") };
}

/** Messages from the scheduler on a client's stream, after the registration. */
export const CLIENT_REPORTS = named({
  "heard": { access: THE_SCHEDULER, parse: parseHeard },
  "durable": { access: THE_SCHEDULER, parse: parseDurable },
  "uncommitted": { access: THE_SCHEDULER, parse: parseUncommitted },
  "key-in-memory": { access: THE_SCHEDULER, parse: parseKeyInMemory },
  "task-erred": {
    access: THE_SCHEDULER,
    parse: aboutKey<ClientTaskErred>,
    brief: withShortError<ClientTaskErred>,
  },
  "lost-data": { access: THE_SCHEDULER, parse: aboutKey<LostData> },
  "key-finished": { access: THE_SCHEDULER, parse: aboutKey<KeyFinished> },
  "check-reads": { access: THE_SCHEDULER, parse: parseCheckReads, parts: keyParts },
  "locate-positions": { access: THE_SCHEDULER, parse: parseLocatePositions },
  "task-retried": { access: THE_SCHEDULER, parse: aboutKey<TaskRetried> },
  "cancelled-keys": { access: THE_SCHEDULER, parse: parseCancelledKeys, parts: keyParts },
  "adjust-heartbeat-interval": { access: THE_SCHEDULER, parse: parseAdjustHeartbeat },
  "stream-closed": { access: THE_SCHEDULER, parse: unchecked<StreamClosed> },
  "close-stream": { access: THE_SCHEDULER, parse: unchecked<CloseStream> },
  "event": { access: THE_SCHEDULER, parse: parseTopicReport },
  "restart": { access: THE_SCHEDULER, parse: unchecked<RestartReport> },
  "still-wanted": { access: THE_SCHEDULER, parse: parseStillWanted, parts: keyParts },
  "resumed": { access: THE_SCHEDULER, parse: unchecked<Resumed> },
  "job-cancelled": { access: THE_SCHEDULER, parse: parseJobCancelled },
  "pending-work": { access: THE_SCHEDULER, parse: parsePendingWork },
  ...TRUST_COMMANDS,
  ...unimplemented(["error"]),
});

/** Any message from the scheduler on a client's stream, after the registration. */
export type ClientReport = MessageOf<typeof CLIENT_REPORTS>;

/** Splits a large message from the scheduler to a client into parts. */
export const clientReportParts: (message: RawMessage) => Parts | undefined = streamParts(CLIENT_REPORTS);

/**
 * Parses a message from the scheduler to a client. Returns `undefined` for an unknown op, which clients
 * ignore, as in Dask. Throws {@linkcode MessageError} if the message is invalid.
 */
export const parseClientReport: (message: RawMessage) => ClientReport | undefined = streamParser(
  CLIENT_REPORTS,
  () => undefined,
);
