/** Answers the requests that list, show and cancel jobs. The scheduler's shell checks the caller's access. */

import type { JobList, JobRecord } from "../../../protocol/messages/monitoring/jobs.ts";
import type { Extension, RequestHandlers } from "../../state/model/extension.ts";
import { RequestError } from "../../state/model/extension_requests.ts";
import type { Job } from "../../state/model/jobs/job.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { cancelJob } from "./cancel_job.ts";
import { ADMINISTRATOR, failuresFor, type Owners, ownersOfJob } from "../../state/model/ownership.ts";

/** The answer to `job_owner`. */
export interface JobOwnership extends Pick<Job, "id" | "owner"> {
  readonly owners: Owners;
}

/** The requests about jobs. */
export class JobRequests implements Extension {
  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    list_jobs: (m, { offset, limit, state }): JobList => {
      const jobs = m.features.jobs.values().filter((job) => state === null || job.state === state).toArray();
      jobs.sort((a, b) => Number(b.ended === null) - Number(a.ended === null) || b.number - a.number);
      return { jobs: jobs.slice(offset, offset + limit).map((job) => job.summary()), total: jobs.length };
    },
    get_job: (m, { job: text, caller = ADMINISTRATOR }): JobRecord => {
      const job = findJob(m, text);
      return { ...job.record(), failures: failuresFor(job, caller) };
    },
    job_owner: (m, { job: text }): JobOwnership => {
      const job = findJob(m, text);
      return { id: job.id, owner: job.owner, owners: ownersOfJob(job) };
    },
    report_exit: (m, { job, code }) => {
      m.features.jobs.noteLateExitCode(findJob(m, job), code);
      return null;
    },
    cancel_job: (m, { job: text, by }) => {
      const job = findJob(m, text);
      if (job.state === "running") cancelJob(m, job, by === "" ? "cancelled" : `cancelled by ${by}`);
      return job.summary();
    },
  };
}

/**
 * Returns the job with this id, name, or start of an id.
 *
 * @throws {RequestError} A `KeyError`, if there is none.
 */
export function findJob(m: SchedulerMachine, text: string): Job {
  const job = m.features.jobs.find(text);
  if (job !== undefined) return job;
  const begun = m.features.jobs.values().map(({ id }) => id).filter((id) => id.startsWith(text)).toArray();
  if (begun.length > 0) {
    const ids = begun.slice(-5).join(", ");
    throw new RequestError(
      "KeyError",
      `${JSON.stringify(text)} is too short for an id. Did you mean ${ids}?`,
    );
  }
  throw new RequestError(
    "KeyError",
    `The scheduler has no job with the id or name ${JSON.stringify(text)}. "dask job list" shows the jobs ` +
      "that it keeps",
  );
}
