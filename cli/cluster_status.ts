/**
 * What the client's commands ask a scheduler for.
 *
 * @module
 */

import type { Comm } from "../comm/core/comm.ts";
import { isPython } from "../comm/core/handshake.ts";
import { type CamelCased, camelCased } from "../protocol/messages/types/camel_case.ts";
import { type Address, isRecord, MessageError } from "../protocol/messages/types/common.ts";
import type { LinkFacts, SchedulerIdentity } from "../protocol/messages/types/facts.ts";
import { type Operation, untyped } from "../protocol/messages/types/operations.ts";
import {
  isSchedulerIdentity,
  SCHEDULER_OPERATIONS,
} from "../protocol/messages/requests/scheduler_operations.ts";
import { call } from "../comm/rpc/call.ts";
import { RpcError } from "../comm/rpc/errors.ts";
import type { TlsInfo } from "../security/peer.ts";

/** Status of a cluster. */
export interface ClusterStatus {
  /** Scheduler and workers. */
  readonly identity: CamelCased<SchedulerIdentity>;
  /** Number of tasks by state, by prefix of their keys; absent if the scheduler does not report it. */
  readonly tasks: Readonly<Record<string, Readonly<Record<string, number>>>> | undefined;
  /** Links of the scheduler; absent if it does not report them. */
  readonly links: readonly LinkFacts[] | undefined;
  /** TLS facts of the link to the scheduler; absent in plain text. */
  readonly tls: TlsInfo | undefined;
  /** Seconds since the epoch. */
  readonly now: number;
}

/** Asks the scheduler at the other end of `comm`. */
export async function askStatus(
  comm: Comm,
  address: Address,
  signal: AbortSignal | undefined,
): Promise<ClusterStatus> {
  const ask = async <Reply>(operation: Operation<unknown, Reply>): Promise<Reply | undefined> => {
    try {
      return await call(comm, operation, {}, signal);
    } catch (error) {
      // An older or another scheduler.
      if (error instanceof RpcError || error instanceof MessageError) return undefined;
      throw error;
    }
  };
  const answer = await call(comm, untyped("identity"), { n_workers: -1 }, signal);
  if (!isSchedulerIdentity(answer)) {
    const scheduler = isRecord(answer) ? answer["scheduler"] : undefined;
    const hint = typeof scheduler === "string" ? `; its scheduler is at ${scheduler}` : "";
    throw new TypeError(`"${address}" is no scheduler: it says that it is ${kindOf(answer)}${hint}`);
  }
  return {
    identity: camelCased(answer),
    tasks: await ask(SCHEDULER_OPERATIONS.get_task_prefix_states),
    // Python's scheduler would log an error.
    links: isPython(comm.peerInfo) ? undefined : await ask(SCHEDULER_OPERATIONS.links),
    tls: comm.tls,
    now: Date.now() / 1000,
  };
}

function kindOf(answer: unknown): string {
  return isRecord(answer) && typeof answer["type"] === "string" ? `a ${answer["type"]}` : "something else";
}
