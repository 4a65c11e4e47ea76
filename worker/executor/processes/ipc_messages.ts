/** Encodes the task loop's commands and reports as IPC messages, and validates those from task processes. */

import { isSampledTasks } from "../../../protocol/messages/monitoring/sampled_calls.ts";
import { sum } from "../../../internal/sum.ts";
import { CALLS_MAX } from "../../../protocol/messages/requests/actor_handles.ts";
import {
  type FunctionHash,
  isInteger,
  isName,
  isRecord,
} from "../../../protocol/messages/types/field_validators.ts";
import type { SerializedHeader } from "../../../protocol/msgpack/serialized.ts";
import { isLineLevel } from "../../../protocol/messages/streams/job_output.ts";
import { parsePendingWork } from "../../../protocol/messages/types/pending_work.ts";
import { parseTaskReport } from "../../../protocol/messages/streams/running_tasks.ts";
import type { ProcessUsage } from "../executor.ts";
import type { PackedCalls, RunTasks, ThreadCommand, ThreadReport } from "../channel/messages.ts";
import { isSuccess, OutcomeField, OutcomeKind, type PackedOutcome } from "../channel/batch_format.ts";
import type { ProxyMessage } from "../connection_proxy.ts";
import type { CacheUpdate, KeptFrames, PipedFrames } from "./frame_cache.ts";
import { encodeIpcMessage, IpcKind, type IpcMessage, type Piece, recordOf } from "./ipc_framing.ts";

/** A large frame, which is written to the pipe without copying. */
export type Frame = Uint8Array;

/**
 * The first buffer of a command lists the slots of its tasks. Commands without tasks send this empty buffer.
 */
const NO_SLOTS = new ArrayBuffer(0);

/** Process → worker. */
export type ProcessReport =
  | ThreadReport
  | {
    /** Confirms that these tasks were withdrawn. */
    readonly op: "withdrawn";
    /** Slots of the tasks. */
    readonly slots: readonly number[];
  }
  | {
    /** The process has exceeded its memory limit, and is exiting. */
    readonly op: "too-large";
    /** Resident memory in bytes. */
    readonly bytes: number;
    /** Slot of the task that runs; -1 if none does. */
    readonly slot: number;
  }
  | {
    /** A periodic report of resource usage. */
    readonly op: "usage";
    /** Memory and CPU time of the process. */
    readonly usage: ProcessUsage;
    /** Number of tasks in progress. */
    readonly begun: number;
  };

/** Encodes a batch of tasks. */
export function encodeRun(
  { text, bytes }: RunTasks<Frame>,
  slots: readonly number[],
  frames: PipedFrames,
): Uint8Array[] {
  const [piped, keeping = null] = frames.pipe(bytes.buffers);
  return encodeIpcMessage(IpcKind.tasks, { op: "run", text, headers: bytes.headers, keeping }, [
    new Float64Array(slots).buffer,
    bytes.arena,
    ...piped,
  ]);
}

/** Encodes one part of the reply to actor calls. */
export function encodeCallReply(
  { op, text, bytes: { arena, buffers, headers } }: PackedCalls<Frame>,
): Uint8Array[] {
  return encodeIpcMessage(IpcKind.tasks, { op, text, headers, keeping: null }, [NO_SLOTS, arena, ...buffers]);
}

/** Encodes any other command. */
export function encodeCommand(command: Exclude<ThreadCommand, { op: "run" | "calls" }>): Uint8Array[] {
  if (command.op !== "proxy") return encodeIpcMessage(IpcKind.tasks, command, []);
  const { record, buffers } = proxyParts(command.message);
  return encodeIpcMessage(IpcKind.tasks, record, [NO_SLOTS, ...buffers]);
}

/** Encodes a message about a proxied connection, for a channel that carries nothing else. */
export function encodeProxyMessage(message: ProxyMessage): Uint8Array[] {
  const { record, buffers } = proxyParts(message);
  return encodeIpcMessage(IpcKind.tasks, record, buffers);
}

/** Decodes a message from {@linkcode encodeProxyMessage} that the worker has sent. */
export function proxyAnswerFrom(given: IpcMessage): ProxyMessage {
  return withBytes(recordOf(given)["message"] as ProxyMessage, given.buffers[0]);
}

function withBytes(message: ProxyMessage, bytes: ArrayBuffer | undefined): ProxyMessage {
  return bytes === undefined ? message : { ...message, bytes } as ProxyMessage;
}

/**
 * Decodes a message from {@linkcode encodeProxyMessage} that user code may have sent. Throws if it is
 * invalid.
 */
export function proxyRequestFrom(given: IpcMessage): ProxyMessage {
  return linkMessage(recordOf(given)["message"], given.buffers[0] ?? new ArrayBuffer(0));
}

/** Splits a proxied connection's message into its fields and its data buffer. */
function proxyParts(message: ProxyMessage): { record: Record<string, unknown>; buffers: ArrayBuffer[] } {
  const { bytes, ...rest } = message as ProxyMessage & { readonly bytes?: ArrayBuffer };
  return { record: { op: "proxy", message: rest }, buffers: bytes === undefined ? [] : [bytes] };
}

/**
 * Encodes a request to withdraw tasks that have not started. If `isLate` is true, tasks that have finished
 * but whose outcomes are not yet reported are withdrawn too.
 */
export function encodeWithdraw(slots: readonly number[], isLate: boolean): Uint8Array[] {
  return encodeIpcMessage(IpcKind.withdraw, {}, [new Float64Array([Number(isLate), ...slots]).buffer]);
}

/**
 * Encodes a stop request for the task in `slot` (-1 for none). `count` is the total number of tasks to stop.
 */
export function encodeStop(slot: number, order: number, count: number): Uint8Array[] {
  return encodeIpcMessage(IpcKind.stop, {}, [new Float64Array([slot, order, count]).buffer]);
}

/** Encodes a `SamplerCommand`. */
export function encodeSamplerCommand(command: number): Uint8Array[] {
  return encodeIpcMessage(IpcKind.sampler, {}, [new Float64Array([command]).buffer]);
}

/** Decodes a command from the relay, which has already removed the buffer of slots. */
export function commandFrom(given: IpcMessage, frames: KeptFrames): ThreadCommand {
  const record = recordOf(given) as unknown as
    | Exclude<ThreadCommand, { op: "run" | "calls" }>
    | {
      op: "run" | "calls";
      text: string;
      headers: readonly SerializedHeader[];
      keeping: CacheUpdate | null;
    };
  if (record.op === "proxy") return { op: "proxy", message: withBytes(record.message, given.buffers[0]) };
  if (!("text" in record)) return record;
  const { op, text, headers, keeping } = record;
  const [arena = new ArrayBuffer(0), ...piped] = given.buffers;
  const buffers = keeping === null ? piped : frames.complete(piped, keeping);
  return { op, text, bytes: { arena, buffers, headers } };
}

/** Encodes a report for the worker. */
export function encodeReport(report: ThreadReport<Frame>): Uint8Array[];
/** Like the above, for a report whose frames may be in slices. */
export function encodeReport(report: ThreadReport<Piece>): Piece[];
export function encodeReport(
  report: ThreadReport<Piece>,
): Piece[] {
  if (report.op === "proxy") return encodeProxyMessage(report.message);
  if (report.op !== "outcomes" && report.op !== "calls") {
    return encodeIpcMessage(IpcKind.tasks, { ...report }, []);
  }
  const { op, text, bytes: { arena, buffers, headers } } = report;
  return encodeIpcMessage(IpcKind.tasks, { op, text, headers }, [arena, ...buffers]);
}

/**
 * Decodes and validates a report from a task process.
 *
 * @throws If the report is invalid. Tasks run in the same process, and can forge reports.
 */
export function reportFrom(given: IpcMessage): ProcessReport {
  const numbers = () => [...new Float64Array(given.buffers[0] ?? [])];
  switch (given.kind) {
    case IpcKind.withdraw:
      return { op: "withdrawn", slots: numbers() };
    case IpcKind.tooLarge: {
      const [bytes = 0, slot = -1] = numbers();
      return { op: "too-large", bytes, slot };
    }
    case IpcKind.usage: {
      const [memory = 0, cpuSeconds = 0, begun = 0] = numbers();
      return { op: "usage", usage: { memory, cpuSeconds }, begun };
    }
    case IpcKind.tasks:
      return taskReport(recordOf(given), given.buffers);
    default:
      throw new TypeError(`Invalid IPC message: unknown kind ${given.kind}`);
  }
}

function taskReport(
  record: Readonly<Record<string, unknown>>,
  [arena = new ArrayBuffer(0), ...buffers]: readonly ArrayBuffer[],
): ProcessReport {
  const { op, text, level, slot, timeOrigin, reason, functionHash, headers, id } = record;
  switch (op) {
    case "outcomes":
    case "calls":
      check(typeof text === "string" && Array.isArray(headers) && headers.every(isRecord));
      if (op === "calls") checkCalls(text, sum([arena, ...buffers], ({ byteLength }) => byteLength));
      return { op, text, bytes: { arena, buffers, headers } };
    case "calls-dropped":
      check(isInteger(id));
      return { op, id };
    case "log": {
      check(isString(text) && isLineLevel(level) && typeof slot === "number");
      const { only, dropped = 0 } = record;
      if (only === undefined) return { op, text, level, slot };
      check((only === "log" || only === "job") && isInteger(dropped) && dropped >= 0 && dropped < 2 ** 32);
      return { op, text, level, slot, only, dropped };
    }
    case "sampling":
      return { op };
    case "sampled": {
      const { sampled } = record;
      check(isSampledTasks(sampled));
      return { op, sampled };
    }
    case "stray":
      check(isString(text));
      return { op, text };
    case "unusable":
      check(isString(reason));
      return {
        op,
        reason,
        functionHash: typeof functionHash === "string" ? functionHash as FunctionHash : undefined,
      };
    case "exit":
    case "secede":
      check(typeof slot === "number");
      return { op, slot };
    case "task-report":
      check(typeof slot === "number" && isRecord(record["report"]));
      return { op, slot, report: parseTaskReport(record["report"]) };
    case "pending-work":
      return parsePendingWork(record);
    case "proxy":
      return { op, message: linkMessage(record["message"], arena) };
    case "ready":
      check(typeof timeOrigin === "number");
      return { op, timeOrigin };
    default:
      throw new TypeError("Invalid IPC message: unknown op");
  }
}

/** Validates a task's message about a proxied connection. */
function linkMessage(given: unknown, bytes: ArrayBuffer): ProxyMessage {
  check(isRecord(given));
  const { kind, id, address, expect, error } = given;
  check(typeof id === "number");
  switch (kind) {
    case "open":
      check(typeof address === "string");
      check(expect === "scheduler" || expect === "worker" || expect === "machine");
      return { kind, id, address, expect };
    case "bytes":
      return { kind, id, bytes };
    case "taken":
      return { kind, id };
    case "end":
      check(error === null || typeof error === "string");
      return { kind, id, error };
    default:
      throw new TypeError("Invalid IPC message: unknown kind of connection message");
  }
}

/**
 * Validates the JSON of actor calls (`actor_calls.ts`). The worker copies each frame that the JSON refers to,
 * so the frames' total length must not exceed `bytes`, the size of the message's buffers.
 */
function checkCalls(text: string, bytes: number): void {
  const request: unknown = JSON.parse(text);
  check(Array.isArray(request));
  const [id, worker, actor, rows] = request as readonly unknown[];
  check(
    isInteger(id) && isName(worker) && isString(actor) && Array.isArray(rows) && rows.length <= CALLS_MAX,
  );
  for (const row of rows as readonly unknown[]) {
    check(Array.isArray(row) && row.length % 2 === 1 && row.every(isInteger));
    for (let at = 2; at < row.length; at += 2) {
      const length = row[at] as number;
      bytes -= length;
      check(length > 0 && bytes >= 0);
    }
  }
}

/** Parses and validates the JSON of a batch of outcomes. */
export function outcomesFrom(text: string): readonly PackedOutcome[] {
  const rows: unknown = JSON.parse(text);
  check(Array.isArray(rows));
  for (let i = 0; i < rows.length; i++) { // hot: per task
    const row: unknown = rows[i];
    check(Array.isArray(row) && isString(row[OutcomeField.name]) && isString(row[OutcomeField.detail]));
    check(row[OutcomeField.kind] !== OutcomeKind.declined); // only threads can decline a task
    check(row[OutcomeField.kind] !== OutcomeKind.selfContained); // processes get no spare buffers
    check(!isSuccess(row[OutcomeField.kind]) || isName(row[OutcomeField.name]));
    for (let at = 0; at < row.length; at++) {
      check(typeof row[at] === "number" || at === OutcomeField.name || at === OutcomeField.detail);
    }
    for (let at = OutcomeField.firstPlace; at < row.length; at += 2) {
      check(isInteger(row[at]) && isInteger(row[at + 1]));
    }
  }
  return rows as readonly PackedOutcome[];
}

/**
 * Maximum length of a string in a report. The task loop sends far shorter ones; longer ones would break the
 * worker's connection to its scheduler.
 */
const TEXT_MAX = 2 ** 20;

function isString(value: unknown): value is string {
  return typeof value === "string" && value.length <= TEXT_MAX;
}

function check(isRight: boolean): asserts isRight {
  if (!isRight) throw new TypeError("Invalid IPC message: missing or malformed fields");
}
