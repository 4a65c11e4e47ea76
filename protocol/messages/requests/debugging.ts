/**
 * Requests about failed tasks: their errors, and the calls that `Client.replay` repeats. Dask has neither.
 */

import { Serialized } from "../../msgpack/serialized.ts";
import { type Address, checkKey, isRecord, isString, type RawMessage } from "../types/field_validators.ts";
import { expecting, SUBMIT } from "../types/operation_table.ts";
import { isTaskArguments, type TaskArguments } from "../types/run_spec.ts";

/** A position in a task's arguments where an input goes: the index of the input, then the path. */
export type InputPosition = readonly [input: number, ...path: readonly (string | number)[]];

/** What a worker had when it called a task's function. */
export interface TaskCall {
  /** Key of the task, as users see it. */
  readonly key: string;
  /** Number of the task's last run, from 1. */
  readonly attempt: number;
  /** The worker on which the task failed; null if it failed on none. */
  readonly worker: Address | null;
  /** The serialized function. */
  readonly body: Uint8Array;
  /** The serialized arguments, with placeholders for the inputs. */
  readonly args: TaskArguments;
  /** Where the inputs go. */
  readonly positions: readonly InputPosition[];
  /** The values of the inputs. */
  readonly inputs: readonly Serialized[];
}

/** Why the scheduler does not hand out a task's call. */
export interface CallRefusal {
  /** Code of the caller's error. */
  readonly code: "NO_REPLAY" | "INPUTS_GONE";
  /** Key of the task, as users see it. */
  readonly key: string;
  /** The reason, as a clause about the task. */
  readonly reason: string;
}

/** A failed task's error, and a preview of its input. */
export interface FailureReport {
  /** Key of the task that raised the error, as users see it. */
  readonly key: string;
  /** Position of that task in its `map`, from 0; null if it is not known. */
  readonly index: number | null;
  /** The error's name, message and stack. */
  readonly error: string;
  /** The task's arguments, shortened; null if they can't be shown. */
  readonly input: string | null;
  /** Why `input` is null, as a sentence; else empty. */
  readonly whyNoInput: string;
}

/**
 * The table rows of these requests. For a task that inherited its error, both describe the one that raised
 * it.
 */
export const DEBUGGING_REQUESTS = {
  get_call: {
    access: SUBMIT,
    answer: "small",
    request: (message: RawMessage) => ({
      op: "get_call" as const,
      key: checkKey(message, "key"),
      /** Whether the caller will run the function, and not only read the arguments. */
      to_run: message["to_run"] !== false,
    }),
    reply: expecting("a task's call, or a refusal", isCallOrRefusal),
    mayWait: true,
  },
  explain_failure: {
    access: SUBMIT,
    answer: "small",
    request: (message: RawMessage) => ({ op: "explain_failure" as const, key: checkKey(message, "key") }),
    reply: expecting("the report of a failure, or nothing", isReportOrNothing),
    mayWait: true,
  },
} as const;

function isCallOrRefusal(value: unknown): value is TaskCall | CallRefusal {
  if (!isRecord(value) || !isString(value["key"])) return false;
  return "code" in value ? isString(value["reason"]) : isTaskCall(value);
}

/** Whether a map has the fields of a {@linkcode TaskCall} that its receiver decodes. */
export function isTaskCall({ body, args, positions, inputs }: Readonly<Record<string, unknown>>): boolean {
  return body instanceof Uint8Array && isTaskArguments(args) &&
    Array.isArray(positions) && positions.every(Array.isArray) &&
    Array.isArray(inputs) && inputs.every((input) => input instanceof Serialized);
}

function isReportOrNothing(value: unknown): value is FailureReport | null {
  return value === null || (isRecord(value) && isString(value["key"]) && isString(value["error"]));
}
