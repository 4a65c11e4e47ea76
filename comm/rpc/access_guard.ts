/**
 * Checks for each request whether the peer may use the operation.
 *
 * @module
 */

import { getLogger } from "../../runtime/config/logging.ts";
import { type Access, mayUse, whyDenied } from "../../protocol/messages/types/operation_table.ts";
import type { TlsContext } from "../../security/live/context.ts";
import type { Comm } from "../core/comm.ts";
import { wireFault } from "../core/handshake.ts";
import { PeerLog } from "../core/peer_log.ts";

const peers = PeerLog.warnings(getLogger("distributed.comm"));

/**
 * Returns why the peer of `comm` may not use `op`, which needs `access`; undefined if it may. All refusals
 * are logged; those due to the certificate's rights are also counted.
 */
export type AccessGuard = (op: string, access: Access, comm: Comm) => string | undefined;

/** Options of {@linkcode accessGuard}. */
export interface AccessGuardOptions {
  /** The role of the server, for the message. */
  readonly role: "scheduler" | "worker";
  /** Counts refusals. */
  readonly context: TlsContext | undefined;
}

/**
 * Returns a guard that checks the peer's wire version and certificate. Without `authorization` all peers may
 * do everything, as in Dask. An in-process comm (`inproc://`) needs no certificate.
 */
export function accessGuard({ role, context }: AccessGuardOptions): AccessGuard {
  return (op, access, comm) => {
    const fault = wireFault(comm.peerInfo);
    if (fault !== undefined) {
      peers.about(comm.peerAddress, `Refused "${op}" of ${comm.peerAddress}: ${fault}`);
      return `The ${role} refuses "${op}": ${fault}`;
    }
    const peer = comm.tls?.peer; // hot: per request
    if (peer?.grant === undefined || mayUse(access, peer.grant)) return undefined;
    if (context !== undefined) context.refusals.operation++;
    const reason = whyDenied(access, peer.name, peer.grant);
    peers.about(comm.peerAddress, `Refused "${op}" of ${comm.peerAddress}: ${reason}`);
    return `The ${role} refuses "${op}": ${reason}`;
  };
}
