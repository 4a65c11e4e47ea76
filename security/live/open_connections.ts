/**
 * Tracks a role's open TLS connections, so that their peers can be checked again after a certificate reload.
 */

import { getLogger } from "../../runtime/config/logging.ts";
import { covers, type Grant } from "../../protocol/messages/types/access_grant.ts";
import { policyRefusal, type TlsPeer } from "../tls_errors.ts";
import type { PeerTrustPolicy, Refused } from "../peer_trust_policy.ts";
import type { Certificate } from "../x509/certificate.ts";

const logger = getLogger("distributed.security");

/** An open TLS connection. */
export interface OpenConnection {
  /** Describes the peer for error messages. */
  readonly peer: TlsPeer;
  /** The peer's certificate, followed by the intermediates that it sent. */
  readonly chain: readonly Certificate[];
  /** Role and rights of the peer. */
  readonly grant: Grant | undefined;
  /** Aborts the connection with the given reason. */
  readonly end: (reason: Error) => void;
}

/** Counters of refusals, by reason. */
export class Refusals {
  /** Peers that failed the TLS handshake or the TLS policy. */
  handshake = 0;
  /** Number of peers that were refused because their certificate is revoked. */
  revoked = 0;
  /** Number of peers whose certificate matches no authorization rule, or has the wrong role. */
  unauthorized = 0;
  /** Number of requests that were refused because the peer may not use the operation. */
  operation = 0;
  /** Open connections that were closed because their peer is no longer trusted. */
  ended = 0;
  /** Connections that were rejected before their handshake because of rate limits. */
  keptOut = 0;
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

  /** Tracks a connection until the returned function is called. */
  add(connection: OpenConnection): () => void {
    this.#connections.add(connection);
    return () => void this.#connections.delete(connection);
  }

  /**
   * Closes all connections whose peer `trust` no longer accepts with at least the same rights. Returns the
   * number of closed connections.
   */
  recheck(trust: PeerTrustPolicy): number {
    let ended = 0;
    for (const connection of [...this.#connections]) {
      const reason = reasonToClose(trust.keep(connection.chain), connection);
      if (reason === undefined) continue;
      const error = policyRefusal(connection.peer, reason);
      logger.warning(`Closed a connection: ${error.message}`);
      connection.end(error);
      ended++;
    }
    return ended;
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
