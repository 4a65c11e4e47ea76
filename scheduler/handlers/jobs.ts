/** Handlers of the requests that list, show and cancel jobs. */

import type { Refusals } from "../../security/live/refusals.ts";
import type { Comm } from "../../comm/core/comm.ts";
import type { CertifiedPeer } from "../../comm/rpc/access_guard.ts";
import type { Handlers } from "../../comm/rpc/handlers.ts";
import type { JobList, JobOutput, JobRecord, JobSummary } from "../../protocol/messages/monitoring/jobs.ts";
import type { JOB_REQUESTS } from "../../protocol/messages/requests/jobs.ts";
import type { KeptTask } from "../../protocol/messages/requests/kept_calls.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { Named } from "../../protocol/messages/types/operation_table.ts";
import { keyText } from "../../protocol/msgpack/canonical_keys.ts";
import type { Driver } from "../driver/driver.ts";
import type { JobOwnership } from "../extensions/jobs/job_requests.ts";
import { callerOf, jobRefusal, refusal } from "../streams/authorization.ts";

/** Returns the handlers by operation. */
export function jobHandlers(
  driver: Driver,
  refusals: Refusals | undefined,
): Handlers<Named<typeof JOB_REQUESTS>> {
  /** Returns the id of a job that is the caller's, or by default of any job for an administrator. */
  const ownJob = async (op: string, job: string, comm: Comm, signal: AbortSignal, check = jobRefusal) => {
    const found = await driver.request({ op: "job_owner", job }, signal) as JobOwnership;
    const reason = check(comm, found);
    if (reason !== undefined) throw refusal(comm, op, reason, refusals);
    return found.id;
  };
  return {
    list_jobs: async (request, _comm, signal) => await driver.request(request, signal) as JobList,
    get_job: async (request, comm, signal) => {
      const job = await driver.request({ ...request, caller: callerOf(comm) }, signal) as JobRecord;
      return { ...job, slowest: job.slowest.map(withKeyText), failures: job.failures.map(withKeyText) };
    },
    get_job_output: async (request, comm, signal) => {
      const job = await ownJob(request.op, request.job, comm, signal);
      const output = await driver.request({ ...request, job }, signal) as JobOutput;
      await driver.committed(signal); // or a restart could give the position `next` to another line
      return { ...output, lines: output.lines.map(withKeyText) };
    },
    get_kept_call: async (request, comm, signal) => {
      const job = await ownJob(
        request.op,
        request.job,
        comm,
        signal,
        request.to_run ? replayRefusal : jobRefusal,
      );
      return await driver.request({ ...request, job }, signal) as KeptTask | null;
    },
    cancel_job: async ({ op, job }, comm, signal) => {
      const id = await ownJob(op, job, comm, signal);
      const summary = await driver.request({ op, job: id, by: comm.tls?.peer.name ?? "" }, signal);
      await driver.committed(signal);
      return summary as JobSummary;
    },
    report_exit: async ({ op, job, code }, comm, signal) => {
      await driver.request({ op, job: await ownJob(op, job, comm, signal), code }, signal);
      return null;
    },
  };
}

/** Returns why a peer may not run the code of a job. No access level replaces the owner's certificate. */
function replayRefusal({ tls }: Pick<CertifiedPeer, "tls">, { id, owner }: JobOwnership): string | undefined {
  if (tls === undefined || tls.peer.identity === owner?.identity) return undefined;
  return `only the certificate that submitted job ${id} may replay its tasks, and that is not "${tls.peer.name}"`;
}

/** Writes a row's key as users see it. A tuple key would otherwise arrive as a list. */
function withKeyText<Row extends { readonly key: Key | null }>(row: Row): Row {
  return { ...row, key: row.key === null ? null : keyText(row.key) };
}
