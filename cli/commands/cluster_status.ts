/** Fetches a cluster's status from its scheduler, for the client's subcommands. */

import type { Comm } from "../../comm/core/comm.ts";
import { isPython } from "../../comm/core/handshake.ts";
import { type CamelCased, camelCased } from "../../protocol/messages/monitoring/camel_case.ts";
import { type Address, isRecord, MessageError } from "../../protocol/messages/types/field_validators.ts";
import type { ConnectionInfo, SchedulerIdentity } from "../../protocol/messages/monitoring/cluster_info.ts";
import type { JobList, JobState } from "../../protocol/messages/monitoring/jobs.ts";
import { type FieldsOf, type Operation, untyped } from "../../protocol/messages/types/operation_table.ts";
import {
  isSchedulerIdentity,
  SCHEDULER_OPERATIONS,
} from "../../protocol/messages/requests/scheduler_operations.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import type { TlsInfo } from "../../security/tls_session_info.ts";

/** Maximum number of jobs in a status. */
const JOBS_MAX = 10;

/** Status of a cluster. */
export interface ClusterStatus {
  /** The scheduler's `identity` reply, which describes the scheduler and its workers. */
  readonly identity: CamelCased<SchedulerIdentity>;
  /**
   * Number of tasks by key prefix, then by state; undefined if the scheduler does not report these counts.
   */
  readonly tasks: Readonly<Record<string, Readonly<Record<string, number>>>> | undefined;
  /** The running jobs, and the latest others; undefined if the scheduler keeps no jobs. */
  readonly jobs?: JobList | undefined;
  /** The scheduler's connections; undefined if it does not report them. */
  readonly connections: readonly ConnectionInfo[] | undefined;
  /** TLS details of the connection to the scheduler; undefined without TLS. */
  readonly tls: TlsInfo | undefined;
  /** When the status was taken, in seconds since the epoch. */
  readonly now: number;
}

/**
 * Requests the status from the scheduler at the other end of `comm`.
 *
 * @param state Lists only the jobs in this state.
 */
export async function requestStatus(
  comm: Comm,
  address: Address,
  signal: AbortSignal | undefined,
  state: JobState | null = null,
): Promise<ClusterStatus> {
  const ask = async <Request, Reply>(operation: Operation<Request, Reply>, fields: FieldsOf<Request>) => {
    try {
      return await call(comm, operation, fields, signal);
    } catch (error) {
      // Treat the reply as absent, because Python's scheduler may not have this operation.
      if (error instanceof RpcError || error instanceof MessageError) return undefined;
      throw error;
    }
  };
  const answer = await call(comm, untyped("identity"), { n_workers: -1 }, signal);
  if (!isSchedulerIdentity(answer)) {
    const scheduler = isRecord(answer) ? answer["scheduler"] : undefined;
    const hint = typeof scheduler === "string" ? `; its scheduler is at ${scheduler}` : "";
    throw new TypeError(`"${address}" is not a scheduler: it identifies itself as ${kindOf(answer)}${hint}`);
  }
  // Do not send `list_jobs` and `links` to Python's scheduler, which lacks them and would log an error.
  const isOurs = !isPython(comm.peerInfo);
  const { get_task_prefix_states: prefixStates, list_jobs: listJobs, links } = SCHEDULER_OPERATIONS;
  return {
    identity: camelCased(answer),
    tasks: await ask(prefixStates, {}),
    jobs: isOurs ? await ask(listJobs, { offset: 0, limit: JOBS_MAX, state }) : undefined,
    connections: isOurs ? await ask(links, {}) : undefined,
    tls: comm.tls,
    now: Date.now() / 1000,
  };
}

function kindOf(answer: unknown): string {
  return isRecord(answer) && typeof answer["type"] === "string" ? `a ${answer["type"]}` : "something else";
}
