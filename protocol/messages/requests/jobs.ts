/** Requests that list, show and cancel jobs. Dask has none of them. */

import {
  JOB_STATES,
  type JobList,
  type JobRecord,
  type JobState,
  type JobSummary,
} from "../monitoring/jobs.ts";
import {
  checkCount,
  checkName,
  isRecord,
  isString,
  type RawMessage,
  refuse,
} from "../types/field_validators.ts";
import { expecting, OBSERVE } from "../types/operation_table.ts";
import { question, waiting } from "../types/operation_table_builders.ts";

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
  cancel_job: waiting("cancel_job", parseJob, expecting("a job", isSummary)),
} as const;
