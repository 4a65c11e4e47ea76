/** Not in Dask: the messages by which a worker and its scheduler agree on the programs of detached jobs. */

import type { JobId } from "../monitoring/jobs.ts";
import {
  checkArray,
  checkName,
  isInteger,
  isName,
  type RawMessage,
  refuse,
} from "../types/field_validators.ts";

/** Worker → scheduler: all programs that the worker has. Sent at each start and exit, and after a rejoin. */
export interface JobPrograms {
  /** Operation name. */
  readonly op: "job-programs";
  /** Each job, with the exit code of its program; null while that runs. */
  readonly programs: readonly (readonly [job: JobId, exitCode: number | null])[];
}

/** Scheduler → worker: the job has no more use for its program. The worker ends and forgets it. */
export interface EndJobProgram {
  /** Operation name. */
  readonly op: "end-job-program";
  /** Id of the job. */
  readonly job: JobId;
}

/** Parses a `job-programs` message. */
export function parseJobPrograms(message: RawMessage): JobPrograms {
  const programs = checkArray(message, "programs").map((entry) => {
    const [job, exitCode] = Array.isArray(entry) ? entry : [];
    if (isName(job) && (exitCode === null || isInteger(exitCode))) return [job as JobId, exitCode] as const;
    return refuse(message, "programs", "a list of jobs with exit codes");
  });
  return { op: "job-programs", programs };
}

/** Parses an `end-job-program` message. */
export function parseEndJobProgram(message: RawMessage): EndJobProgram {
  return { op: "end-job-program", job: checkName(message, "job") as JobId };
}
