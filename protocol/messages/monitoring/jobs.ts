/** Job records, as the scheduler sends them to the dashboard, the terminal and clients. */

import type { Key } from "../types/field_validators.ts";

/** The id of a job: a short hexadecimal text that no other job has, also after a restart. */
export type JobId = string & { readonly __brand: "JobId" };

/**
 * The state of a job. It has `failed` if it ended with failed tasks or with an error code, and is `lost` if
 * it never closed. It is `cancelled` if somebody cancelled it, or if all its tasks were cancelled.
 */
export type JobState = typeof JOB_STATES[number];

/** All values of {@linkcode JobState}. */
export const JOB_STATES = ["running", "finished", "failed", "cancelled", "lost"] as const;

/** Numbers of tasks. Each task is in exactly one of the first five, whatever became of its result. */
export interface TaskCounts {
  /** Tasks that have not ended, including those that are running. */
  readonly pending: number;
  /** Tasks that succeeded. */
  readonly done: number;
  /** Tasks that failed themselves, with no retries left, or that the scheduler refused. */
  readonly failed: number;
  /** Tasks that never ran, because a task that they depend on failed. */
  readonly skipped: number;
  /** Tasks that were cancelled or released before they ended. */
  readonly cancelled: number;
  /** Failures after which the task ran again. */
  readonly retried: number;
  /**
   * Those of the `done` tasks that did not run, because a cache had their results or made them unnecessary.
   */
  readonly cached: number;
}

/** The tasks of one function in one job. */
export interface FunctionTotals extends TaskCounts {
  /** Name of the function. An inline function has its file and line. */
  readonly name: string;
  /** Number of runs that ended, successful or not. A cache hit is no run. */
  readonly runs: number;
  /** Total duration of those runs, in seconds. */
  readonly seconds: number;
}

/** The rows of one step, in some span of time. */
export interface StepRows {
  /** Name of the step's function, or of a Table's stage. An inline function has its file and line. */
  readonly name: string;
  /** Number of rows for which the function has succeeded. */
  readonly done: number;
  /** Number of rows for which it has failed for good. */
  readonly failed: number;
}

/** The rows of a step of a Bag, or of a stage of a Table. Rows that come from a cache are not counted. */
export interface StepTotals extends StepRows {
  /** Seconds in which at least one task ran the step. */
  readonly seconds: number;
}

/** A task that a job's record names. */
export interface JobTask {
  /** Key of the task. */
  readonly key: Key;
  /** Position of the task in its `map`, from 0; absent if it is not known. */
  readonly index?: number;
  /** {@linkcode FunctionTotals.name} of its function. */
  readonly function: string;
  /** Name of the worker; empty if the task ran on none. */
  readonly worker: string;
}

/** One of a job's slowest runs. */
export interface JobRun extends JobTask {
  /** Duration in seconds. */
  readonly seconds: number;
  /** Whether the run failed. */
  readonly hasFailed: boolean;
}

/** A failed task that a job's record lists. */
export interface JobFailure extends JobTask {
  /** Time of the failure, in seconds since the epoch. */
  readonly time: number;
  /** The error's name, message and stack, shortened. Null if the caller may not read errors. */
  readonly error: string | null;
}

/** A row of the list of jobs. */
export interface JobSummary {
  /** Id of the job. */
  readonly id: JobId;
  /** The client's option `name`, or else the name of its script. */
  readonly name: string;
  /** Name in the certificate that submitted the job; empty without TLS. */
  readonly owner: string;
  /** State of the job. */
  readonly state: JobState;
  /** Why the job has its state, if the counts and the exit code do not explain it; else empty. */
  readonly reason: string;
  /** Start in seconds since the epoch. */
  readonly started: number;
  /** End in seconds since the epoch; null while the job runs. */
  readonly ended: number | null;
  /** Name of the worker that runs the program of a detached job; null for other jobs. */
  readonly worker: string | null;
  /** Exit code of the program; null if it is not known. */
  readonly exitCode: number | null;
  /** The sums over all functions. */
  readonly tasks: TaskCounts;
  /** The rows of the steps of its Bags and the stages of its Tables, in the order in which they began. */
  readonly steps: readonly StepTotals[];
}

/** A page of the list of jobs. */
export interface JobList {
  /** The running jobs, then the others, each newest first. */
  readonly jobs: readonly JobSummary[];
  /** Number of jobs on all pages. */
  readonly total: number;
}

/** All that the scheduler keeps of a job, except its output. */
export interface JobRecord extends JobSummary {
  /** Counts and times by function, in the order of their first tasks. */
  readonly functions: readonly FunctionTotals[];
  /** The slowest runs, slowest first. */
  readonly slowest: readonly JobRun[];
  /** Examples of the failed tasks, of each function and each kind of error, oldest first. */
  readonly failures: readonly JobFailure[];
  /** Number of failed tasks that are kept with their inputs. Only a detached job keeps any. */
  readonly keptTasks: number;
  /** When those are dropped, in seconds since the epoch; null if there are none, or the job still runs. */
  readonly keptUntil: number | null;
  /** How to get the inputs of the listed tasks, in sentences. */
  readonly inputHint: string;
}

/** A line of a job's console output. */
export interface JobLine {
  /** Time in seconds since the epoch. */
  readonly time: number;
  /** Key of the task that wrote the line; null if the program of a detached job did. */
  readonly key: Key | null;
  /** Where the line would have gone in a terminal. */
  readonly stream: "stdout" | "stderr";
  /** The text, without the final line break. One `console` call of a task may have several lines. */
  readonly text: string;
  /** Number of lines that a rate limit has dropped between the previous line of the reply and this one. */
  readonly dropped: number;
}

/** A part of a job's console output. */
export interface JobOutput {
  /** The lines, oldest first. */
  readonly lines: readonly JobLine[];
  /** Number of lines before them that were asked for, but are not kept. With a key: those of all tasks. */
  readonly dropped: number;
  /** The position from which to read on. */
  readonly next: number;
  /** Whether further lines are there already, which did not fit. */
  readonly hasMore: boolean;
  /** Whether the job has ended, and no lines follow. */
  readonly isLast: boolean;
}
