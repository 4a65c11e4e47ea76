/**
 * Tracks a role's open TLS connections, so that their peers can be checked again after a certificate reload.
 *
 * @module
 */

import { getLogger } from "../../runtime/config/logging.ts";
import { covers, type Grant } from "../../protocol/messages/types/grant.ts";
import { policyRefusal, type TlsPeer } from "../verdict.ts";
import type { Refused, Trust } from "../trust.ts";
import type { Certificate } from "../x509/certificate.ts";

const logger = getLogger("distributed.security");

/** An open TLS connection. */
export interface LivingLink {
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
  /** Revoked certificates. */
  revoked = 0;
  /** Certificates that match no rule, or whose rule gives them another role. */
  unauthorized = 0;
  /** Operations that the peer may not use. */
  operation = 0;
  /** Open connections that were closed because their peer is no longer trusted. */
  ended = 0;
  /** Connections that were rejected before their handshake because of rate limits. */
  keptOut = 0;
}

/** The open TLS connections of one role. */
export class LivingLinks {
  readonly #links = new Set<LivingLink>();

  /** Yields the certificate of each connection's peer. */
  *peers(): Iterable<Certificate> {
    for (const [leaf] of this.chains()) if (leaf !== undefined) yield leaf;
  }

  /** Yields the certificate chain of each connection's peer. */
  *chains(): Iterable<readonly Certificate[]> {
    for (const { chain } of this.#links) yield chain;
  }

  /** Tracks a connection until the returned function is called. */
  add(link: LivingLink): () => void {
    this.#links.add(link);
    return () => void this.#links.delete(link);
  }

  /**
   * Closes all connections whose peer `trust` no longer accepts with at least the same rights. Returns the
   * number of closed connections.
   */
  judge(trust: Trust): number {
    let ended = 0;
    for (const link of [...this.#links]) {
      const reason = whyEnd(trust.keep(link.chain), link);
      if (reason === undefined) continue;
      const error = policyRefusal(link.peer, reason);
      logger.warning(`Ended a link: ${error.message}`);
      link.end(error);
      ended++;
    }
    return ended;
  }
}

function whyEnd(
  verdict: Refused | { readonly grant: Grant | undefined },
  link: LivingLink,
): string | undefined {
  if ("kind" in verdict) return verdict.reason;
  if (verdict.grant === undefined) return undefined;
  if (link.grant === undefined) return 'it came in before there was an "authorization": it has to come again';
  if (covers(verdict.grant, link.grant)) return undefined;
  return 'its certificate may do less by "authorization" than when the link was made';
}
