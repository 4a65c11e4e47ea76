/**
 * Messages of the scheduler on a client's stream; those in the other direction are in `client_scheduler.ts`.
 * Fields and their meaning are Dask's. Additions of this package are marked "Not in Dask", and described in
 * `docs/wire.md`.
 *
 * @module
 */

import type { Serialized } from "../../msgpack/serialized.ts";
import {
  type Address,
  checkAboutKey,
  checkKeys,
  checkNumber,
  isNameList,
  type Key,
  type RawMessage,
  refuse,
} from "../types/common.ts";
import { parseTopicReport } from "../requests/coordination.ts";
import {
  lacking,
  type MessageOf,
  named,
  streamParser,
  streamParts,
  THE_SCHEDULER,
  unchecked,
} from "../types/operations.ts";
import { keyParts, type Parts } from "../types/parts.ts";
import { withShortError } from "../types/short_error.ts";
import { aboutKey, type CloseStream } from "./client_scheduler.ts";

/**
 * Scheduler → client, not in Dask: the client's message with this number was handled. Reports after this one
 * are about the time after that, reports before it about the time before.
 */
export interface Heard {
  /** Operation. */
  readonly op: "heard";
  /** Number of the message. */
  readonly number: number;
}

/** Scheduler → client: the task's result is in the memory of a worker. */
export interface KeyInMemory {
  /** Operation. */
  readonly op: "key-in-memory";
  /** Key. */
  readonly key: Key;
  /** Pickle of the result's type, or of its name. */
  readonly type?: Uint8Array | null;
  /** Holders of the result; Python's scheduler usually leaves it out. */
  readonly workers?: readonly Address[];
  /** The result itself as an inline value, if it is small and was just computed (see `docs/wire.md`). */
  readonly result?: Uint8Array | undefined;
  /** Not in Dask: bytes of a result that has to be fetched, as its worker counts them. */
  readonly nbytes?: number | undefined;
}

/** Scheduler → client: the task failed. */
export interface ClientTaskErred {
  /** Operation. */
  readonly op: "task-erred";
  /** Key. */
  readonly key: Key;
  /** The error; see `protocol/values/remote_error.ts`. */
  readonly exception: Serialized | Uint8Array | string | null;
  /** Python's traceback, or null. */
  readonly traceback: unknown;
  /** Not in Dask: where the error comes from. Not sent to Python, whose clients refuse unknown fields. */
  readonly blame?: Blame;
}

/** Where the error of a failed task comes from. */
export interface Blame {
  /** Keys from the task that raised it to the one that was asked for; a long path lacks its middle. */
  readonly path: readonly Key[];
  /** Worker that ran the task that raised it; null if none did. */
  readonly worker: Address | null;
  /** Number of that run, from 1. */
  readonly attempt: number;
}

/** Scheduler → client: the result was lost. It is computed again if possible. */
export interface LostData {
  /** Operation. */
  readonly op: "lost-data";
  /** Key. */
  readonly key: Key;
}

/** Scheduler → client: the failed task runs again. */
export interface TaskRetried {
  /** Operation. */
  readonly op: "task-retried";
  /** Key. */
  readonly key: Key;
}

/** Scheduler → client: these keys will never be computed. */
export interface CancelledKeys {
  /** Operation. */
  readonly op: "cancelled-keys";
  /** Keys. */
  readonly keys: readonly Key[];
  /** Why. */
  readonly reason?: string | null;
  /** Longer reason. */
  readonly msg?: string | null;
}

/** Scheduler → client: the interval between {@linkcode HeartbeatClient}s. */
export interface AdjustHeartbeatInterval {
  /** Operation. */
  readonly op: "adjust-heartbeat-interval";
  /** Seconds. */
  readonly interval: number;
}

/** Scheduler → client: goodbye. */
export interface StreamClosed {
  /** Operation. */
  readonly op: "stream-closed";
}

/**
 * Scheduler → client, not in Dask: these tasks are still wanted by the client, which is back after its link
 * broke. Those that it wants and that are not named before {@linkcode Resumed} were cancelled meanwhile.
 */
export interface StillWanted {
  /** Operation. */
  readonly op: "still-wanted";
  /** How far these tasks are. */
  readonly status: "pending" | "finished" | "error";
  /** Keys. */
  readonly keys: readonly Key[];
}

/** Scheduler → client, not in Dask: all that the client still wants was named. */
export interface Resumed {
  /** Operation. */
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
  const { result, nbytes, workers } = message;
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
  };
}

function parseHeard(message: RawMessage): Heard {
  checkNumber(message, "number");
  return message as unknown as Heard;
}

function parseAdjustHeartbeat(message: RawMessage): AdjustHeartbeatInterval {
  checkNumber(message, "interval");
  return message as unknown as AdjustHeartbeatInterval;
}

/** Scheduler → client: the cluster was restarted, and nothing that the client wants is there any more. */
export interface RestartReport {
  /** Operation. */
  readonly op: "restart";
}

/** Messages from the scheduler on a client's stream, after the registration. */
export const CLIENT_REPORTS = named({
  "heard": { access: THE_SCHEDULER, parse: parseHeard },
  "key-in-memory": { access: THE_SCHEDULER, parse: parseKeyInMemory },
  "task-erred": {
    access: THE_SCHEDULER,
    parse: aboutKey<ClientTaskErred>,
    brief: withShortError<ClientTaskErred>,
  },
  "lost-data": { access: THE_SCHEDULER, parse: aboutKey<LostData> },
  "task-retried": { access: THE_SCHEDULER, parse: aboutKey<TaskRetried> },
  "cancelled-keys": { access: THE_SCHEDULER, parse: parseCancelledKeys, parts: keyParts },
  "adjust-heartbeat-interval": { access: THE_SCHEDULER, parse: parseAdjustHeartbeat },
  "stream-closed": { access: THE_SCHEDULER, parse: unchecked<StreamClosed> },
  "close-stream": { access: THE_SCHEDULER, parse: unchecked<CloseStream> },
  "event": { access: THE_SCHEDULER, parse: parseTopicReport },
  "restart": { access: THE_SCHEDULER, parse: unchecked<RestartReport> },
  "still-wanted": { access: THE_SCHEDULER, parse: parseStillWanted, parts: keyParts },
  "resumed": { access: THE_SCHEDULER, parse: unchecked<Resumed> },
  ...lacking(["error"]),
});

/** Any message from the scheduler on a client's stream, after the registration. */
export type ClientReport = MessageOf<typeof CLIENT_REPORTS>;

/** Cuts a large message from the scheduler to a client. */
export const clientReportParts: (message: RawMessage) => Parts | undefined = streamParts(CLIENT_REPORTS);

/**
 * Parses a message from the scheduler to a client. Returns `undefined` for an unknown op, which clients
 * ignore, as in Dask. Throws {@linkcode MessageError} if the message is invalid.
 */
export const parseClientReport: (message: RawMessage) => ClientReport | undefined = streamParser(
  CLIENT_REPORTS,
  () => undefined,
);
