/**
 * Writes failed tasks to the worker's log, as Dask's workers do (`distributed/worker.py`, "Compute Failed").
 *
 * @module
 */

import { getLogger } from "../config/logging.ts";
import { isRecord } from "../messages/common.ts";
import { isNative, type RunSpec } from "../messages/run_spec.ts";
import { decodeMsgpack } from "../protocol/msgpack.ts";
import type { ExecutionFailure, Executor } from "./executor/executor.ts";

const logger = getLogger("distributed.worker");

/** Characters of the arguments that are shown. */
const ARGUMENTS_MAX = 1000;
/** Larger arguments are not decoded. */
const BYTES_MAX = 100_000;

/** A failed task. */
export interface FailedTask {
  /** The function and its arguments. */
  readonly runSpec: RunSpec;
  /** Number of this run, from 1. */
  readonly attempt: number;
}

/**
 * Logs a failure.
 *
 * @param showsArguments Whether arguments are shown (`distributed.worker.log-arguments`).
 */
export function logFailure(
  { key, exceptionText, tracebackText }: ExecutionFailure,
  { runSpec, attempt }: FailedTask,
  executor: Executor,
  showsArguments: boolean,
): void {
  if (!isNative(runSpec)) return;
  const [hash, args, references] = runSpec;
  const lines = [
    "Compute Failed",
    `Key:       ${key}`,
    `Attempt:   ${attempt}`,
    `Function:  ${describeFunction(executor.functionBody(hash))}`,
    ...showsArguments ? [`Arguments: ${argumentsText(args, references.map(([name]) => name))}`] : [],
    `Exception: ${exceptionText}`,
    tracebackText,
    ...tracebackText.includes("task:")
      ? ["(Lines in task:… count from the start of the function as it was sent)"]
      : [],
  ];
  logger.warning(lines.join("\n"), { key, attempt });
}

/** Returns the name of a function. */
export function describeFunction(body: Uint8Array | undefined): string {
  const fields = body === undefined ? undefined : readable(body);
  return isRecord(fields) && typeof fields["name"] === "string" ? fields["name"] : "unknown";
}

/** Returns undefined for what can't be decoded: that may be why the task failed. */
function readable(bytes: Uint8Array): unknown {
  try {
    return decodeMsgpack(bytes);
  } catch {
    return undefined;
  }
}

function argumentsText(args: unknown, dependencies: readonly string[]): string {
  const isSmall = args instanceof Uint8Array && args.byteLength <= BYTES_MAX;
  const text = isSmall ? JSON.stringify(readable(args) ?? "(unreadable)", withoutBigInts) : "(large)";
  const shown = text.length > ARGUMENTS_MAX ? `${text.slice(0, ARGUMENTS_MAX)}…` : text;
  return dependencies.length === 0
    ? shown
    : `${shown}, with the results of ${dependencies.slice(0, 10).join(", ")}`;
}

function withoutBigInts(_: string, value: unknown): unknown {
  return typeof value === "bigint" ? `${value}n` : value;
}
