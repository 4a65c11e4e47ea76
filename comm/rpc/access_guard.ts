/** Checks for each request whether the peer may use the operation. */

import { getLogger } from "../../runtime/config/logging.ts";
import { type Access, mayUse, whyDenied } from "../../protocol/messages/types/operation_table.ts";
import type { JobTicket } from "../../protocol/messages/requests/detached_jobs.ts";
import type { TlsContext } from "../../security/live/tls_context.ts";
import type { Comm } from "../core/comm.ts";
import { releaseMismatch } from "../core/handshake.ts";
import { NO_RUN_IN_SANDBOX } from "../../protocol/messages/types/sandbox.ts";
import { RateLimitedLog } from "../core/rate_limited_log.ts";

const NOT_FOR_JOBS = "only the scheduler serves the program of a detached job";

const peers = RateLimitedLog.warnings(getLogger("distributed.comm"));

/**
 * Returns why the peer of `comm` may not use the operation `op`, which needs the rights `access`; undefined
 * if it may. Every refusal is logged. A refusal for insufficient rights also increments the refusal counter.
 */
export type AccessGuard = (op: string, access: Access, comm: Comm) => string | undefined;

/** A role that serves requests. */
export type ServerRole = "scheduler" | "worker";

/** The sender of a request, over RPC or HTTP. */
export interface CertifiedPeer {
  /** Its address, for the log. */
  readonly peerAddress: string;
  /** Its TLS session; undefined without TLS. */
  readonly tls?: Comm["tls"] | undefined;
}

/** Options of {@linkcode accessGuard}. */
export interface AccessGuardOptions {
  /** The role of the server, for error messages. */
  readonly role: ServerRole;
  /** The TLS context that holds the refusal counters. */
  readonly context: TlsContext | undefined;
  /** Returns why the program of a detached job may not use an operation. Default: it may use none. */
  readonly jobRefusal?: (ticket: JobTicket, op: string, access: Access, comm: Comm) => string | undefined;
}

/**
 * Returns a guard that checks the peer's release, job, sandbox and certificate. Without `authorization` all
 * other peers may do everything, as in Dask. An in-process comm (`inproc://`) needs no certificate.
 */
export function accessGuard(options: AccessGuardOptions): AccessGuard {
  const { role, jobRefusal = () => NOT_FOR_JOBS } = options;
  return (op, access, comm) => {
    const ticket = comm.peerInfo.javascript?.job;
    const fault = releaseMismatch(comm.peerInfo) ?? (ticket && jobRefusal(ticket, op, access, comm)) ??
      sandboxFault(access, comm);
    if (fault !== undefined) {
      peers.about(comm.peerAddress, `Refused "${op}" of ${comm.peerAddress}: ${fault}`);
      return `The ${role} refuses "${op}": ${fault}`;
    }
    return certificateRefusal(options, op, access, comm);
  };
}

/** Returns why a peer's certificate may not use an operation, and logs and counts that; else undefined. */
export function certificateRefusal(
  { role, context }: Pick<AccessGuardOptions, "role" | "context">,
  op: string,
  access: Access,
  sender: CertifiedPeer,
): string | undefined {
  const peer = sender.tls?.peer; // hot: per request
  if (peer?.grant === undefined || mayUse(access, peer.grant)) return undefined;
  const { peerAddress } = sender;
  const reason = whyDenied(access, peer.name, peer.grant);
  context?.refusals.addOperation(peerAddress, op, reason);
  peers.about(peerAddress, `Refused "${op}" of ${peerAddress}: ${reason}`);
  return `The ${role} refuses "${op}": ${reason}`;
}

/** Returns Dask's refusal of an operation that `blocked-handlers` lists. */
export function blockedText(op: string, server: string): string {
  return `The '${op}' handler has been explicitly disallowed in ${server}, possibly due to security concerns.`;
}

function sandboxFault({ leavesSandbox }: Access, { peerInfo }: Comm): string | undefined {
  return leavesSandbox && peerInfo.javascript?.sandbox !== undefined ? NO_RUN_IN_SANDBOX : undefined;
}
