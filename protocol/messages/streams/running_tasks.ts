/**
 * Not in Dask: the messages between a running task and the scheduler, which the task's worker passes on. With
 * them the steps of Bags count their rows and borrow permits for their calls, and any task passes on a wait.
 */

import type { StepRows } from "../monitoring/jobs.ts";
import {
  checkCount,
  checkKey,
  checkName,
  isInteger,
  isName,
  isRecord,
  type Key,
  type RawMessage,
  refuse,
} from "../types/field_validators.ts";
import { RETRY_AFTER_SECONDS_MAX } from "../types/task_limit.ts";

/** Maximum number of steps in a report. */
export const STEPS_MAX = 100;

/** Task → scheduler: the rows that its steps have handled since its last report. */
export interface RowsCounted {
  /** Operation name. */
  readonly op: "rows-counted";
  /** A random id of this run. The rows of a task's earlier run no longer count once a new one reports. */
  readonly run: string;
  /** Seconds since the last report, or since the start of the run. */
  readonly seconds: number;
  /** The rows, by step. */
  readonly steps: readonly StepRows[];
}

/**
 * Task → scheduler: the use of its `call_limit`. Each call needs a permit. The counts are totals of the run,
 * so the message can be repeated, and a restarted scheduler learns all that it needs from one.
 */
export interface PermitsUsed {
  /** Operation name. */
  readonly op: "permits-used";
  /** A random id of this run. The permits of a task's earlier run return once a new one reports. */
  readonly run: string;
  /** Number of permits that the run has asked for. */
  readonly asked: number;
  /** Number of those that it has received. */
  readonly granted: number;
  /** Number of those whose calls have started. */
  readonly started: number;
  /** Number of those whose calls have ended. */
  readonly ended: number;
}

/**
 * Task → scheduler: a server has asked it to wait. The task does not start again meanwhile, and nothing
 * starts under its `call_limit`, or without one under its own limit.
 */
export interface RetryAfter {
  /** Operation name. */
  readonly op: "retry-after";
  /** Length of the wait, from now. */
  readonly seconds: number;
}

/** What a running task tells the scheduler. */
export type TaskReport = RowsCounted | PermitsUsed | RetryAfter;

/** Worker → scheduler: a report, with the key of its task. */
export type KeyedReport<Report extends TaskReport = TaskReport> = Report & { readonly key: Key };

/** Scheduler → task: the permits that it may use. */
export interface PermitsGranted {
  /** Operation name. */
  readonly op: "permits-granted";
  /** Key of the task. */
  readonly key: Key;
  /** Echo of {@linkcode PermitsUsed.run}. */
  readonly run: string;
  /** Number of all permits that the run has been granted. */
  readonly granted: number;
}

/** Parses a report. It may come from the process of a task, which can forge it. */
export function parseTaskReport(message: RawMessage): TaskReport {
  if (message["op"] === "retry-after") return waitIn(message);
  return message["op"] === "rows-counted" ? rowsIn(message) : permitsIn(message);
}

/** Parses a `rows-counted` message. */
export function parseRowsCounted(message: RawMessage): KeyedReport<RowsCounted> {
  return { ...rowsIn(message), key: checkKey(message, "key") };
}

/** Parses a `permits-used` message. */
export function parsePermitsUsed(message: RawMessage): KeyedReport<PermitsUsed> {
  return { ...permitsIn(message), key: checkKey(message, "key") };
}

/** Parses a `retry-after` message. */
export function parseRetryAfter(message: RawMessage): KeyedReport<RetryAfter> {
  return { ...waitIn(message), key: checkKey(message, "key") };
}

/** Parses a `permits-granted` message. */
export function parsePermitsGranted(message: RawMessage): PermitsGranted {
  const [key, run] = [checkKey(message, "key"), checkName(message, "run")];
  return { op: "permits-granted", key, run, granted: checkCount(message, "granted") };
}

function rowsIn(message: RawMessage): RowsCounted {
  const { seconds, steps } = message;
  if (typeof seconds !== "number" || !(seconds >= 0 && seconds < Infinity)) {
    refuse(message, "seconds", "a duration");
  }
  if (!Array.isArray(steps) || steps.length > STEPS_MAX) refuse(message, "steps", "a short list of steps");
  return {
    op: "rows-counted",
    run: checkName(message, "run"),
    seconds,
    steps: steps.map((step: unknown) => {
      const { name, done, failed } = isRecord(step) ? step : {} as Record<string, unknown>;
      if (!isName(name) || !isCount(done) || !isCount(failed)) refuse(message, "steps", "a list of steps");
      return { name, done, failed };
    }),
  };
}

function permitsIn(message: RawMessage): PermitsUsed {
  const [asked, granted] = [checkCount(message, "asked"), checkCount(message, "granted")];
  const [started, ended] = [checkCount(message, "started"), checkCount(message, "ended")];
  return { op: "permits-used", run: checkName(message, "run"), asked, granted, started, ended };
}

function waitIn(message: RawMessage): RetryAfter {
  const { seconds } = message;
  if (typeof seconds !== "number" || !(seconds > 0 && seconds <= RETRY_AFTER_SECONDS_MAX)) {
    refuse(message, "seconds", `a duration of at most ${RETRY_AFTER_SECONDS_MAX} s`);
  }
  return { op: "retry-after", seconds };
}

function isCount(value: unknown): value is number {
  return isInteger(value) && value >= 0;
}
