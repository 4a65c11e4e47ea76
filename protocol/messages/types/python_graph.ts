/**
 * Messages for the graphs of Python clients. A client sends a pickled expression, and a Python worker
 * converts it to one row per task, which the scheduler can read without unpickling.
 */

import { Pickled, Serialized } from "../../msgpack/serialized.ts";
import {
  checkKeyed,
  checkKeys,
  type FunctionHash,
  isNumber,
  isRecord,
  type Key,
  MessageError,
  optionalKey,
  optionalSeconds,
  type RawMessage,
  refuse,
} from "./field_validators.ts";
import { type Operation, THE_SCHEDULER } from "./operation_table.ts";
import type { NativeSpec } from "./run_spec.ts";

/** Upper bound on a task's position in the order of its graph. */
const PLACE_MAX = 2 ** 31;

/** Whether a value is a valid position in a graph's order. Other values would corrupt the task ordering. */
export function isPlace(value: unknown): value is number {
  return isNumber(value) && Number.isInteger(value) && Math.abs(value) < PLACE_MAX;
}

/** An `update-graph` of a Python client. */
export interface PickledGraph {
  /** Internal operation name; on the wire it is `update-graph`. */
  readonly op: "pickled-graph";
  /** The pickled graph expression. */
  readonly expression: Serialized;
  /** Keys that the client wants; the graph can have others. */
  readonly keys: readonly Key[];
  /** The order in which the tasks run; null if it must be computed. */
  readonly order: Readonly<Record<Key, number>> | null;
  /** Key of the task that submits the graph, if one does. */
  readonly submittingTask: Key | null;
  /**
   * Graphs that are submitted within this many seconds of each other have the same first-in, first-out
   * priority (Dask's generation).
   */
  readonly fifoTimeout: number;
  /** Keys of the tasks that create actors. `true` means all tasks in `keys`. */
  readonly actors: boolean | readonly Key[];
  /** Pickle of the annotations of all tasks, or null. */
  readonly annotations: Uint8Array | null;
  /** Pickle of the client's metadata about its collections, or null. */
  readonly metadata: Uint8Array | null;
}

/** A task of a Python client. */
export interface PythonRow {
  /** Key of the task. */
  readonly key: Key;
  /** Keys of the task's dependencies. */
  readonly dependencies: readonly Key[];
  /** Position in the graph's order; smaller runs first. */
  readonly order: number;
  /** Pickle of the task, or the run spec of a Deno task. */
  readonly task: Uint8Array | NativeSpec;
  /** Out-of-band buffers of the pickle, if any. Other tasks may share them. */
  readonly buffers?: readonly Uint8Array[];
  /** Whether Dask marks the task as one that loads or generates data (`data_producer`). */
  readonly isDataProducer?: boolean;
  /** The task's annotations. Tasks with equal annotations share the object. */
  readonly annotations: Readonly<Record<string, unknown>> | null;
}

/** The tasks of a {@linkcode PickledGraph}. */
export interface PythonGraph
  extends Pick<PickledGraph, "keys" | "submittingTask" | "fifoTimeout" | "actors"> {
  /** Internal operation name; not on the wire. */
  readonly op: "python-graph";
  /** Tasks, in any order. */
  readonly rows: readonly PythonRow[];
  /** Function bodies of the graph's Deno tasks. */
  readonly functions: Readonly<Record<FunctionHash, Uint8Array>>;
  /** The client's metadata about its collections; absent if no task is in a span. */
  readonly collections?: readonly unknown[];
}

/** A {@linkcode PickledGraph} that could not be turned into tasks: all of its keys fail. */
export interface FailedGraph {
  /** Internal operation name; not on the wire. */
  readonly op: "failed-graph";
  /** Keys that the client wants. */
  readonly keys: readonly Key[];
  /** Pickle of the exception, or its text. */
  readonly exception: Uint8Array | string;
  /** Pickle of the traceback, or null. */
  readonly traceback: Uint8Array | null;
  /**
   * Present if the worker lacks a module or a name that the graph refers to, so that another worker may
   * succeed. Lists the workers that the tasks are restricted to, if that is known.
   */
  readonly tryWorkers?: readonly string[];
}

/** Checks an `update-graph` of a Python client. Throws {@linkcode MessageError}. */
export function parsePickledGraph(message: RawMessage): PickledGraph {
  const { expr_ser, internal_priority, actors, annotations, span_metadata } = message;
  if (!(expr_ser instanceof Serialized)) return refuse(message, "expr_ser", "serialized");
  // Check `keys` first. An invalid key is also in `internal_priority`, but an error that names `keys` is
  // easier for users to understand.
  const keys = checkKeys(message, "keys");
  const hasOrder = internal_priority !== null && internal_priority !== undefined;
  const order = hasOrder ? checkKeyed(message, "internal_priority") : null;
  return {
    op: "pickled-graph",
    expression: expr_ser,
    keys,
    order: order !== null && Object.values(order).every(isPlace) ? order as Record<Key, number> : null,
    submittingTask: optionalKey(message, "submitting_task"),
    fifoTimeout: optionalSeconds(message, "fifo_timeout") ?? 0,
    actors: Array.isArray(actors) ? checkKeys(message, "actors") : actors === true,
    annotations: annotations instanceof Pickled ? bytesOf(annotations) : null,
    metadata: span_metadata instanceof Pickled ? bytesOf(span_metadata) : null,
  };
}

function bytesOf({ header }: Pickled): Uint8Array | null {
  const pickle = header["pickled-obj"];
  return pickle instanceof Uint8Array ? pickle : null;
}

/** Scheduler → Python worker: calls a function in the worker's process. */
export interface Run {
  /** Operation name. */
  readonly op: "run";
  /** Pickle of the function. */
  readonly function: Uint8Array;
  /** A payload whose value is the pickle of the tuple of its arguments. */
  readonly args: Serialized;
  /** Pickle of the keyword arguments, or null. */
  readonly kwargs: Uint8Array | null;
  /** Whether to await the result if it is a coroutine. */
  readonly wait: boolean;
}

/** Response to {@linkcode Run}. */
export type RunReply =
  | { readonly status: "OK"; readonly result: Serialized }
  | { readonly status: "error"; readonly exception_text: string };

/** The `run` operation of Python workers, in the pickled form that Deno workers don't support. */
export const RUN: Operation<Run, RunReply> = {
  op: "run",
  access: THE_SCHEDULER,
  answer: "small",
  request: (message) => message as unknown as Run,
  reply: parseRunReply,
};

function parseRunReply(value: unknown): RunReply {
  if (isRecord(value)) {
    const { status, result, exception_text: text } = value;
    if (status === "OK" && result instanceof Serialized) return { status, result };
    if (status === "error") return { status, exception_text: String(text) };
  }
  throw new MessageError(
    'the reply must have the status "OK" and a serialized result, or the status "error"',
  );
}
