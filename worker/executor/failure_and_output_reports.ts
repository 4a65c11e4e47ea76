/**
 * Reporting shared by all executors: failures that the executor raises for a task, and tasks' console output.
 */

import { getLogger, TASK_LOG } from "../../runtime/config/logging.ts";
import { withoutFrames } from "../../runtime/modules/stack_filter.ts";
import { encodeError, exceptionText, tracebackText } from "../../protocol/values/errors/remote_error.ts";
import { NO_PROGRAM } from "../../protocol/messages/types/programs.ts";
import type { ConsoleReport } from "./output_limit.ts";
import { withinSpan } from "../../runtime/telemetry/tracing.ts";
import type { ExecutionFailure, ExecutionRequest, ExecutorOptions } from "./executor.ts";

const taskLogger = getLogger(TASK_LOG);

/** Returns the outcome of a request that the executor fails with `error`, after it ran for `seconds`. */
export function failureOf(
  { key, runId }: Pick<ExecutionRequest, "key" | "runId">,
  error: unknown,
  thread: number,
  seconds: number,
  now: number = Date.now() / 1000,
): ExecutionFailure {
  return {
    kind: "failure",
    key,
    runId,
    error: encodeError(error, withoutFrames),
    exceptionText: exceptionText(error),
    tracebackText: tracebackText(error, withoutFrames),
    start: now - seconds,
    stop: now,
    thread,
  };
}

/**
 * Logs what a task writes to its console, with the task and the number of its run, and passes it to
 * `onConsole`. `request` is undefined if the task has ended.
 */
export function logFromTask(
  { level, text, only, dropped = 0 }: ConsoleReport,
  request: ExecutionRequest | undefined,
  onConsole: ExecutorOptions["onConsole"],
): void {
  const info = request && { key: request.key, attempt: request.attempt ?? 1 };
  if (only !== "job") {
    const who = info === undefined ? "a task that has ended" : `${info.key} (attempt ${info.attempt})`;
    withinSpan(request?.traceparent, () => taskLogger[level](`${who}: ${text}`, info));
  }
  if (only === "log" || info === undefined) return;
  onConsole?.({ ...info, level, text, program: request?.program ?? NO_PROGRAM, dropped });
}
