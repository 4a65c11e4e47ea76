/**
 * Tracks a role's open TLS connections, so that their peers can be checked again after a certificate reload.
 */

import { getLogger } from "../../runtime/config/logging.ts";
import { covers, type Grant } from "../../protocol/messages/types/access_grant.ts";
import { policyRefusal, type TlsPeer } from "../tls_errors.ts";
import type { PeerTrustPolicy, Refused } from "../peer_trust_policy.ts";
import type { Refusals } from "./refusals.ts";
import type { PeerCertificate } from "../tls_session_info.ts";
import { type Certificate, fingerprint256 } from "../x509/certificate.ts";

const logger = getLogger("distributed.security");

/** An open TLS connection. */
export interface OpenConnection {
  /** Describes the peer for error messages. */
  readonly peer: TlsPeer;
  /** The peer's certificate, followed by the intermediates that it sent. */
  readonly chain: readonly Certificate[];
  /** Role and rights of the peer. */
  readonly grant: Grant | undefined;
  /** Whether the peer was dialled as the scheduler. */
  readonly isScheduler?: boolean;
  /** Aborts the connection with the given reason. */
  readonly end: (reason: Error) => void;
}

/** The open TLS connections of one role. */
export class OpenConnections {
  readonly #connections = new Set<OpenConnection>();

  /** Yields the certificate of each connection's peer. */
  *peers(): Iterable<Certificate> {
    for (const [leaf] of this.chains()) if (leaf !== undefined) yield leaf;
  }

  /** Yields the certificate chain of each connection's peer. */
  *chains(): Iterable<readonly Certificate[]> {
    for (const { chain } of this.#connections) yield chain;
  }

  /** Returns the certificate chain of a connected peer, DER; undefined if it has no connection. */
  chainOf(peer: PeerCertificate): Uint8Array[] | undefined {
    // Compare serial numbers first, because hashing the certificates of all peers is slow.
    return Iterator.from(this.chains()).find(([leaf]) =>
      leaf !== undefined && leaf.serial === (peer.serial ?? leaf.serial) &&
      fingerprint256(leaf.raw) === peer.fingerprint256
    )?.map(({ raw }) => raw);
  }

  /** Tracks a connection until the returned function is called. */
  add(connection: OpenConnection): () => void {
    this.#connections.add(connection);
    return () => void this.#connections.delete(connection);
  }

  /**
   * Closes all connections whose peer `trust` no longer accepts with at least the same rights, and adds them
   * to `refusals`.
   */
  recheck(trust: PeerTrustPolicy, refusals: Refusals): void {
    for (const connection of [...this.#connections]) {
      const reason = reasonToClose(trust.keep(connection.chain, connection), connection);
      if (reason === undefined) continue;
      const error = policyRefusal(connection.peer, reason);
      logger.warning(`Closed a connection: ${error.message}`);
      connection.end(error);
      refusals.add("ended", connection.peer.address, error.message);
    }
  }
}

function reasonToClose(
  verdict: Refused | { readonly grant: Grant | undefined },
  connection: OpenConnection,
): string | undefined {
  if ("kind" in verdict) return verdict.reason;
  if (verdict.grant === undefined) return undefined;
  if (connection.grant === undefined) {
    return 'it connected before "authorization" was configured, and must reconnect';
  }
  if (covers(verdict.grant, connection.grant)) return undefined;
  return '"authorization" now grants its certificate fewer rights than when it connected';
}
