/** What the core and the extensions can do with jobs. `features/jobs/` implements it. */

import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import type { ProgramId } from "../../../protocol/messages/types/programs.ts";
import type { StepRows } from "../../../protocol/messages/monitoring/jobs.ts";
import type { ClientState } from "./records/client_state.ts";
import type { Job, JobOrigin } from "./jobs/job.ts";
import type { ErrorPayload } from "./records/task_details.ts";
import type { TaskState } from "./records/task_state.ts";
import type { WorkerState } from "./records/worker_state.ts";

/**
 * How a job's program has ended: with an exit code, if that is known, or without a trace, for this reason.
 */
export type ProgramEnd = { readonly exitCode: number | null } | { readonly lost: string };

/** Keeps the records of jobs. The methods that return a job return undefined if there is none. */
export interface JobHooks {
  /** Returns the job that a client belongs to. A program has none before its first task. */
  of(cs: ClientState): Job | undefined;
  /** Returns the first running job that has submitted a task, or else the job of its submitter. */
  ofTask(ts: TaskState): Job | undefined;
  /** Returns the job of a program, also after that has left. */
  ofProgram(program: ProgramId): Job | undefined;
  /**
   * Returns the job with this id or client, else the newest with this name, else the only one whose id begins
   * so.
   */
  find(text: string): Job | undefined;
  /** Returns all jobs, oldest first. */
  values(): MapIterator<Job>;
  /** Returns the running jobs, oldest first. */
  running(): MapIterator<Job>;

  /** Opens a job. A detached one runs until it is closed or cancelled, whatever its clients do. */
  open(origin: JobOrigin): Job;
  /** Makes a new client, with the clients of its tasks, part of a job. */
  attach(job: Job, cs: ClientState): void;
  /** Records the exit code of a program that is not detached. Call it before its client is removed. */
  noteExitCode(cs: ClientState, exitCode: number): void;
  /** Records the exit code of a program that has closed its client. An error code fails a finished job. */
  noteLateExitCode(job: Job, exitCode: number): void;
  /** Records the end of a job's program, unless that is known. The job ends when no task of it is pending. */
  close(job: Job, end: ProgramEnd): void;
  /**
   * Ends a running job as cancelled. The caller releases its tasks (`extensions/jobs/cancel_job.ts`).
   *
   * @param reason Such as `cancelled by alice`.
   */
  markCancelled(job: Job, reason: string): void;
  /** Replaces the error text of each listed failure of a job. */
  rewriteErrors(job: Job, rewrite: (error: string) => string): void;
  /** Returns why a client may submit no more tasks; undefined if it may. */
  refusal(cs: ClientState): string | undefined;
  /** Sends `job-cancelled` to a client, if it is the TypeScript program of a cancelled job. */
  reportCancellation(cs: ClientState): void;

  /**
   * A client has submitted tasks, of which the `created` ones have not started yet.
   *
   * @param parent The Python task that has submitted them, through the client that its worker's tasks share.
   */
  submitted(
    cs: ClientState,
    created: readonly TaskState[],
    known: readonly TaskState[],
    parent?: Key | null,
  ): void;
  /** The scheduler has refused to create a task of the function `name`. */
  refused(cs: ClientState, key: Key, name: string, error: ErrorPayload, parent?: Key | null): void;
  /** A task has changed its state. */
  taskMoved(ts: TaskState): void;
  /** A task is about to get a result for which its function was not called, because of a cache. */
  cacheHit(ts: TaskState): void;
  /** A run has ended, and its task has its new state. `seconds` is undefined if the duration is not known. */
  taskRan(ts: TaskState, ws: WorkerState, seconds: number | undefined, hasFailed: boolean): void;
  /** Returns the rows that the latest run of a Bag's task has reported. */
  rowsOf(ts: TaskState): Iterable<StepRows>;
  /** A client has left, and all keys that it wanted were released. */
  clientLeft(cs: ClientState): void;
}
