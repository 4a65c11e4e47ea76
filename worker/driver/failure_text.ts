/** Describes failed tasks for the log, as Dask's workers do (`distributed/worker.py`, "Compute Failed"). */

import { sum } from "../../internal/sum.ts";
import { fieldsOfBody, functionName } from "../../protocol/messages/functions/function_name.ts";
import { decodeSteps, type FusedStep } from "../../protocol/messages/functions/fused_steps.ts";
import type { NativeSpec } from "../../protocol/messages/types/run_spec.ts";
import { deserializeArguments, typenameOf } from "../../protocol/values/serialize.ts";
import type { ExecutionFailure } from "../executor/executor.ts";
import { fillPlaces, placeAt } from "../executor/substitute_dependencies.ts";

/** Maximum number of characters of a task's arguments in the log. */
const ARGUMENTS_MAX = 1000;
/**
 * Arguments larger than this many bytes are not decoded for the log. Typed arrays have a separate, higher
 * limit, because decoding only copies them.
 */
const BYTES_MAX = 100_000;
const BUFFER_BYTES_MAX = 16_000_000;

/** A failed run of a task. */
export interface FailedRun extends Pick<ExecutionFailure, "key" | "exceptionText" | "tracebackText"> {
  /** The function and its arguments. */
  readonly runSpec: NativeSpec;
  /** The serialized function, if the worker still has it. */
  readonly body: Uint8Array | undefined;
  /** Attempt number, starting at 1. */
  readonly attempt: number;
  /** Number of retries that the task was submitted with. */
  readonly retries: number;
}

/** Describes an attempt that has retries left, in one line. */
export function describeAttempt({ key, attempt, retries, exceptionText }: FailedRun): string {
  return `Attempt ${attempt} of at most ${retries + 1} of task ${key} failed: ${oneLine(exceptionText)}`;
}

/** Shortens an error's text to one line of at most 200 characters. */
export function oneLine(text: string): string {
  const line = text.slice(0, 200).replaceAll(/\s+/g, " ");
  return text.length > 200 ? `${line}…` : line;
}

/**
 * Describes a failure in full.
 *
 * @param showsArguments Whether arguments are shown (`distributed.worker.log-arguments`).
 */
export function describeFailure(run: FailedRun, showsArguments: boolean): string {
  const { key, attempt, body, runSpec, exceptionText, tracebackText } = run;
  return [
    "Compute Failed",
    `Key:       ${key}`,
    `Attempt:   ${attempt}`,
    `Function:  ${functionName(body)}`,
    ...showsArguments ? [`Arguments: ${formatArguments(runSpec, isFused(body))}`] : [],
    `Exception: ${exceptionText}`,
    tracebackText,
    ...tracebackText.includes("task:")
      ? ["(Lines in task:… count from the start of the function as it was sent)"]
      : [],
  ].join("\n");
}

function isFused(body: Uint8Array | undefined): boolean {
  return body !== undefined && fieldsOfBody(body)["kind"] === "fused";
}

function formatArguments(spec: NativeSpec, hasSteps: boolean): string {
  const [, , references, carried] = spec;
  const text = describeArguments(spec, hasSteps);
  const parts = [text.length > ARGUMENTS_MAX ? `${text.slice(0, ARGUMENTS_MAX)}…` : text];
  if (references.length > 0) {
    parts.push(`with the results of ${references.slice(0, 10).map(([name]) => name).join(", ")}`);
  }
  if (carried !== undefined) {
    parts.push(`with ${sum(carried[1], ([count]) => count)} small results from the scheduler`);
  }
  return parts.join(", ");
}

/**
 * Formats a task's arguments. Arguments that are results of other tasks are shown as null, because their
 * numeric placeholders would be misleading.
 */
function describeArguments([, args, references, carried]: NativeSpec, hasSteps: boolean): string {
  const [body, all] = args instanceof Uint8Array ? [args, args.length] : [args.frames[0], args.nbytes];
  if ((body?.length ?? 0) > BYTES_MAX || all > BUFFER_BYTES_MAX) return `(${all} bytes)`;
  try {
    const seen = new Set<unknown>();
    const values = deserializeArguments(args, ({ key }) => ({ actor: key }));
    for (const [, ...path] of references) placeAt(values, path, null);
    fillPlaces(values, carried?.[1] ?? [], () => null);
    const lists = hasSteps ? [values[0], ...decodeSteps(values[1]).map(argumentsOfStep)] : [values];
    return lists.map((list) => JSON.stringify(list, (_, value) => forJson(value, seen))).join(", then ");
  } catch {
    return "(unreadable)"; // undecodable arguments may be why the task failed
  }
}

function argumentsOfStep([, encoded, places]: FusedStep): unknown[] {
  const values = deserializeArguments(encoded);
  for (const path of places) placeAt(values, path, null);
  return values;
}

/**
 * A `JSON.stringify` replacer. It expands each object only once, so the work is bounded by the input size.
 */
function forJson(value: unknown, seen: Set<unknown>): unknown {
  if (typeof value === "bigint") return `${value}n`;
  if (typeof value === "string") return value.slice(0, ARGUMENTS_MAX);
  if (value === undefined || (typeof value === "number" && !Number.isFinite(value))) return String(value);
  if (typeof value !== "object" || value === null) return value;
  if (seen.has(value)) return "(as before)";
  seen.add(value);
  if (value instanceof RegExp) return String(value).slice(0, ARGUMENTS_MAX);
  // Return an object instead of a formatted string, because `name` and `message` may not be strings.
  if (value instanceof Error) return { name: value.name, message: value.message };
  if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer) {
    return `(${typenameOf(value)} of ${value.byteLength} bytes)`;
  }
  if (value instanceof Map || value instanceof Set) return { [typenameOf(value)]: [...value] };
  // Show a sparse array as an object: its length can be huge although it has few elements.
  return Array.isArray(value) && Object.keys(value).length !== value.length ? { ...value } : value;
}
