/** Handles `submit_job`: finds a worker that can run a program, journals that choice, and starts it there. */

import type { Comm } from "../../comm/core/comm.ts";
import type { Platform } from "../../comm/core/injected_dependencies.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import { Deadline } from "../../internal/async/deadline.ts";
import { DistributedError, messageOf, TimeoutError } from "../../internal/errors.ts";
import type { JobId } from "../../protocol/messages/monitoring/jobs.ts";
import type { SubmitJob } from "../../protocol/messages/requests/detached_jobs.ts";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { Driver } from "../driver/driver.ts";
import type { PeerRegistry } from "../driver/peer_registry.ts";
import type { JobPlacement } from "../state/model/jobs/detached_job.ts";
import type { SchedulerView } from "../state/views/scheduler_view.ts";
import { proofOf } from "../streams/authorization.ts";
import type { JobAccess } from "../streams/job_access.ts";

/** Number of workers that are asked at a time, and the milliseconds that each has to answer. */
const [ASKED_MAX, ANSWER_MS] = [32, 5000];
/** Maximum number of different refusals in an error. */
const SHOWN_MAX = 5;

/** What the handler needs from its scheduler. */
export interface SubmitHost {
  readonly state: SchedulerView;
  readonly driver: Driver;
  readonly peers: PeerRegistry;
  readonly pool: Pick<ConnectionPool, "call">;
  readonly platform: Platform;
  readonly jobAccess: JobAccess;
}

/**
 * Starts a detached job, and returns its id.
 *
 * @param signal Aborted when the scheduler closes. A submitter that leaves does not stop the start.
 * @throws {DistributedError} With code `"NO_PROCESSES"`, if no worker can run the program.
 */
export async function submitJob(
  host: SubmitHost,
  request: SubmitJob,
  comm: Comm,
  signal: AbortSignal,
): Promise<JobId> {
  const { state, driver, pool, platform: { ids }, jobAccess } = host;
  const { op: _, name, submission: given, keep = 0, main = "", ...launch } = request;
  const keeping = keep > 0 ? { seconds: keep, main } : null;
  const submitter = jobAccess.submitterOf(comm);
  const submission = proofOf(`${given} ${submitter?.identity}`);
  for (;;) {
    if (state.journalRefusal !== undefined) throw cannotStart(state.journalRefusal);
    const placement = await driver.request({ op: "place_job", submission }, signal) as JobPlacement;
    if ("known" in placement) return placement.known;
    const worker = await firstAble(host, placement.workers, request, signal);
    if (!state.workers.has(worker)) continue;
    if (!jobAccess.trusts(submitter)) throw cannotStart("its certificate may no longer submit");
    const secret = ids.uuid();
    const access = { proof: proofOf(secret), worker: state.workers.ownerOf(worker), submitter };
    const opening = { op: "open_job", submission, name, worker, access, keeping } as const;
    const id = await driver.request(opening, signal) as JobId | null;
    if (id === null) continue; // the worker is leaving, or a repetition of this request was faster
    try {
      // Commit first, so that no scheduler ever has a program running without its record.
      const refusal = await driver.committed(signal);
      if (refusal !== undefined) throw new Error(refusal);
      await pool.call(worker, WORKER_OPERATIONS.start_job, { ...launch, ticket: { id, secret } }, signal);
    } catch (error) {
      const reason = `its program could not be started: ${messageOf(error)}`;
      await driver.request({ op: "abandon_job", job: id, reason }, signal);
      throw cannotStart(messageOf(error));
    }
    return id;
  }
}

/** Returns the first of `workers` that can run the program. */
async function firstAble(
  host: SubmitHost,
  workers: readonly Address[],
  request: SubmitJob,
  signal: AbortSignal,
): Promise<Address> {
  const refusals: (readonly [Address, string])[] = [];
  for (let at = 0; at < workers.length; at += ASKED_MAX) {
    const asked = workers.slice(at, at + ASKED_MAX)
      .map((worker) => [worker, refusalOf(host, worker, request, signal)] as const);
    for (const [worker, answer] of asked) {
      const refusal = await answer;
      if (refusal === null) return worker;
      refusals.push([worker, refusal]);
    }
  }
  if (workers.length === 0) {
    throw cannotStart("no TypeScript worker is running. Start one that has --allow-run=deno");
  }
  const lines = Array.from(
    Map.groupBy(refusals, ([, refusal]) => refusal),
    ([refusal, [first, ...others]]) => {
      return `\n  ${first?.[0]}${others.length === 0 ? "" : ` and ${others.length} more`}: ${refusal}`;
    },
  );
  throw cannotStart(`no worker can run it.${lines.slice(0, SHOWN_MAX).join("")}`);
}

/** Returns why a worker can't run the program; null if it can. Never rejects. */
async function refusalOf(
  { pool, peers, platform: { clock } }: SubmitHost,
  worker: Address,
  { cwd, env }: SubmitJob,
  signal: AbortSignal,
): Promise<string | null> {
  // The worker's own answer can't be trusted with this: a job's ticket would let it submit tasks.
  if (peers.workers.get(worker)?.comm.tls?.peer.joined?.allowSubmit === false) {
    return "it joined by a token that was made without --allow-submit";
  }
  const tooLate = (ms: number) => new TimeoutError(`no answer within ${ms / 1000} s`);
  try {
    using deadline = new Deadline({ signal, timeout: ANSWER_MS }, tooLate, clock);
    const needs = { cwd, variables: Object.keys(env) };
    return await pool.call(worker, WORKER_OPERATIONS.check_job, needs, deadline.signal);
  } catch (error) {
    return `the scheduler can't reach it (${messageOf(error)})`;
  }
}

function cannotStart(reason: string): DistributedError {
  return new DistributedError("NO_PROCESSES", `Cannot start the job: ${reason}`);
}
