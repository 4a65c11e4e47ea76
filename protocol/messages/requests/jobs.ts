/** Requests that list, show and cancel jobs. Dask has none of them. */

import {
  JOB_STATES,
  type JobList,
  type JobOutput,
  type JobRecord,
  type JobState,
  type JobSummary,
} from "../monitoring/jobs.ts";
import {
  checkCount,
  checkName,
  isInteger,
  isRecord,
  isString,
  optional,
  optionalSeconds,
  type RawMessage,
  refuse,
} from "../types/field_validators.ts";
import { expecting, OBSERVE } from "../types/operation_table.ts";
import { question, waiting } from "../types/operation_table_builders.ts";
import { KEPT_CALL_REQUESTS } from "./kept_calls.ts";

/** Number of jobs on a page of the list, unless the request has a `limit`. */
const PAGE_JOBS = 50;

function stateOf(message: RawMessage): JobState | null {
  const given = message["state"] ?? null;
  if (given === null) return null;
  return JOB_STATES.find((state) => state === given) ??
    refuse(message, "state", `one of ${JOB_STATES.join(", ")}`);
}

function countOf(message: RawMessage, field: string, absent: number): number {
  return (message[field] ?? null) === null ? absent : checkCount(message, field);
}

/** Parses the field `job`: an id, the start of one, or a name, which means the newest job of that name. */
function parseJob(message: RawMessage): { job: string } {
  return { job: checkName(message, "job") };
}

/** Parses the report of a program that exits with an error after it has closed its client. */
function parseExit(message: RawMessage): { job: string; code: number } {
  const { code } = message;
  return { ...parseJob(message), code: isInteger(code) ? code : refuse(message, "code", "an integer") };
}

/** Asks for a part of a job's console output. */
export interface GetJobOutput {
  /** Operation name. */
  readonly op: "get_job_output";
  /** The job, as for `get_job`. */
  readonly job: string;
  /** Position of the first line: 0, or {@linkcode JobOutput.next} of an earlier reply. */
  readonly from: number;
  /** Only the lines of the task with this key, in the form that users see; null for all lines. */
  readonly key: string | null;
  /** Skips all but this many of the last lines; null to skip none. */
  readonly last: number | null;
  /** Seconds to wait if nothing follows `from` yet. The reply may have no line even before they pass. */
  readonly timeout: number;
}

function parseGetOutput(message: RawMessage): Omit<GetJobOutput, "op"> {
  return {
    ...parseJob(message),
    from: countOf(message, "from", 0),
    key: optional(message, "key", isString) ?? null,
    last: (message["last"] ?? null) === null ? null : checkCount(message, "last"),
    timeout: optionalSeconds(message, "timeout") ?? 0,
  };
}

function isJobOutput(value: unknown): value is JobOutput {
  return isRecord(value) && Array.isArray(value["lines"]) && typeof value["next"] === "number";
}

function isSummary(value: unknown): value is JobSummary {
  return isRecord(value) && isString(value["id"]) && isRecord(value["tasks"]);
}

function isJobRecord(value: unknown): value is JobRecord {
  return isSummary(value) && "functions" in value && Array.isArray(value.functions);
}

function isJobList(value: unknown): value is JobList {
  return isRecord(value) && Array.isArray(value["jobs"]) && value["jobs"].every(isSummary);
}

/** The operation-table entries for requests about jobs. */
export const JOB_REQUESTS = {
  list_jobs: {
    ...question("list_jobs", (message) => ({
      offset: countOf(message, "offset", 0),
      limit: countOf(message, "limit", PAGE_JOBS),
      state: stateOf(message),
    }), expecting("a list of jobs", isJobList)),
    access: OBSERVE,
  },
  get_job: { ...question("get_job", parseJob, expecting("a job's record", isJobRecord)), access: OBSERVE },
  get_job_output: {
    ...question("get_job_output", parseGetOutput, expecting("a job's output", isJobOutput)),
    mayWait: true,
  },
  cancel_job: waiting("cancel_job", parseJob, expecting("a job", isSummary)),
  ...KEPT_CALL_REQUESTS,
  report_exit: waiting("report_exit", parseExit, () => null),
} as const;
