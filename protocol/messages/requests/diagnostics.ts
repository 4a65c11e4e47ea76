/**
 * Requests that record cluster activity over time: the task stream, task metadata, and memory samples. All of
 * them exist in Dask.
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
} from "../types/field_validators.ts";
import { recordsByTask } from "../types/keys.ts";
import { converted, OBSERVE } from "../types/operation_table.ts";
import { question, row } from "../types/operation_table_builders.ts";
import type { StartStop } from "../types/start_stop.ts";

/** A point in time: seconds since the epoch, or seconds before now. */
export type Moment = { readonly at: number } | { readonly ago: number };

/** One finished run of a task, as recorded in the task stream. */
export interface TaskRecord {
  /** Key of the task. */
  readonly key: Key;
  /** Address of the worker that ran the task. */
  readonly worker: Address;
  /** Whether the run succeeded. */
  readonly status: "OK" | "error";
  /** ID of the thread that ran the task. */
  readonly thread: number | null;
  /** Start and stop times of each step of the task. */
  readonly startstops: readonly StartStop[];
  /** ID of the stimulus that caused the worker's report. */
  readonly stimulus_id: string;
  /** Bytes of the result. */
  readonly nbytes?: number;
  /** Name of the result's type. */
  readonly typename?: string;
  /** Pickle of the result's type. */
  readonly type?: Uint8Array | null;
  /** Metadata that the worker attached to the task. */
  readonly metadata?: unknown;
  /** Short description of the error. */
  readonly exception_text?: string;
}

/** Metadata and final states collected from tasks, by key. */
export interface TaskMetadata {
  /** Metadata that workers attached to each task. */
  readonly metadata: Readonly<Record<Key, unknown>>;
  /** Final state of each task. */
  readonly state: Readonly<Record<Key, string>>;
}

/** The measures of cluster memory that can be sampled (`distributed.scheduler.MemoryState`). */
export type MemoryMeasure =
  | "process"
  | "managed"
  | "managed_total"
  | "spilled"
  | "unmanaged"
  | "unmanaged_old"
  | "unmanaged_recent"
  | "optimistic";

/** All values of {@linkcode MemoryMeasure}. */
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
 * The operation-table entries for diagnostics requests. Clients with only observe access may not start a
 * recording, because a recording uses the scheduler's resources until someone stops it.
 */
export const DIAGNOSTICS = {
  get_task_stream: {
    ...question("get_task_stream", (message) => ({
      start: momentOf(message, "start"),
      stop: momentOf(message, "stop"),
      count: optionalNumber(message, "count"),
      start_index: optionalNumber(message, "start_index"),
      stop_index: optionalNumber(message, "stop_index"),
    }), converted("a list of runs", (value) => recordsByTask<TaskRecord>(value, "key"))),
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
