/**
 * Requests that watch what a cluster does for a while: which tasks ran when, what workers told of them, and
 * how much memory is used. All of them are Dask's.
 *
 * @module
 */

import {
  type Address,
  checkName,
  checkNumber,
  type ClientId,
  isName,
  type Key,
  optionalNumber,
  optionalSeconds,
  type RawMessage,
  refuse,
} from "../types/common.ts";
import { factsByTask } from "../types/keys.ts";
import { converted, OBSERVE } from "../types/operations.ts";
import { question, row } from "../types/rows.ts";
import type { StartStop } from "../types/start_stop.ts";

/** A point in time: seconds since the epoch, or seconds before now. */
export type Moment = { readonly at: number } | { readonly ago: number };

/** A run of a task that ended. */
export interface TaskRecord {
  /** Key. */
  readonly key: Key;
  /** Worker that ran it. */
  readonly worker: Address;
  /** Whether it has a result. */
  readonly status: "OK" | "error";
  /** Thread that ran it. */
  readonly thread: number | null;
  /** Timed steps. */
  readonly startstops: readonly StartStop[];
  /** What caused the message of the worker. */
  readonly stimulus_id: string;
  /** Bytes of the result. */
  readonly nbytes?: number;
  /** Name of the result's type. */
  readonly typename?: string;
  /** Pickle of the result's type. */
  readonly type?: Uint8Array | null;
  /** What the worker added. */
  readonly metadata?: unknown;
  /** Short text of the error. */
  readonly exception_text?: string;
}

/** What was collected of tasks, by key. */
export interface TaskMetadata {
  /** What workers added to the results. */
  readonly metadata: Readonly<Record<Key, unknown>>;
  /** How the tasks ended. */
  readonly state: Readonly<Record<Key, string>>;
}

/** What of a cluster's memory can be sampled (`distributed.scheduler.MemoryState`). */
export type MemoryMeasure =
  | "process"
  | "managed"
  | "managed_total"
  | "spilled"
  | "unmanaged"
  | "unmanaged_old"
  | "unmanaged_recent"
  | "optimistic";

/** Each {@linkcode MemoryMeasure}. */
export const MEMORY_MEASURES: readonly MemoryMeasure[] = [
  "process",
  "managed",
  "managed_total",
  "spilled",
  "unmanaged",
  "unmanaged_old",
  "unmanaged_recent",
  "optimistic",
];

function momentOf(message: RawMessage, field: string): Moment | null {
  const value = message[field];
  if (typeof value === "string") return { ago: optionalSeconds(message, field) ?? 0 };
  return (value ?? null) === null ? null : { at: checkNumber(message, field) };
}

function measureOf(message: RawMessage): MemoryMeasure {
  const given = message["measure"] ?? "process";
  return MEMORY_MEASURES.find((name) => name === given) ??
    refuse(message, "measure", `one of ${MEMORY_MEASURES.join(", ")}`);
}

/**
 * Requests that watch, by operation. What the scheduler goes on doing until it is told to stop is not for
 * clients that may only look.
 */
export const DIAGNOSTICS = {
  get_task_stream: {
    ...question("get_task_stream", (message) => ({
      start: momentOf(message, "start"),
      stop: momentOf(message, "stop"),
      count: optionalNumber(message, "count"),
      start_index: optionalNumber(message, "start_index"),
      stop_index: optionalNumber(message, "stop_index"),
    }), converted("a list of runs", (value) => factsByTask<TaskRecord>(value, "key"))),
    access: OBSERVE,
  },
  get_task_stream_index: { ...row("get_task_stream_index", () => ({}), Number), access: OBSERVE },
  start_task_metadata: row(
    "start_task_metadata",
    (message) => ({ name: checkName(message, "name") }),
    () => null,
  ),
  stop_task_metadata: row("stop_task_metadata", (message) => {
    return { name: isName(message["name"]) ? message["name"] : "" };
  }, (value) => value as TaskMetadata),
  memory_sampler_start: row("memory_sampler_start", (message) => ({
    client: checkName(message, "client") as ClientId,
    measure: measureOf(message),
    interval: optionalSeconds(message, "interval"),
  }), String),
  memory_sampler_stop: row(
    "memory_sampler_stop",
    (message) => ({ key: checkName(message, "key") }),
    (value) => {
      return value as readonly (readonly [time: number, bytes: number])[];
    },
  ),
} as const;
