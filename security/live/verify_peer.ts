/**
 * The final checks of a peer that passed the TLS policy: the path of its certificates to our CA, revocation,
 * and authorization. The path is validated a second time here, because the TLS layer does not verify resumed
 * sessions, and does not say which path it found.
 */

import type { TlsInfo } from "../tls_session_info.ts";
import { grantText, joinedIdentity } from "../../protocol/messages/types/access_grant.ts";
import { wallNow } from "../../internal/async/real_time.ts";
import type { TlsContext } from "./tls_context.ts";
import { diagnose } from "../x509/explain_rejection.ts";
import type { Purpose } from "../x509/path_validation.ts";
import { peerChain, type PresentedCertificates } from "../x509/peer_chain.ts";
import { policyRefusal, type TlsPeer } from "../tls_errors.ts";
import type { Certificate } from "../x509/certificate.ts";

/** A peer that passed all checks. */
export interface AdmittedPeer {
  /** Details of the TLS session, including the peer's rights. */
  readonly tls: TlsInfo;
  /** The peer's certificate, followed by the intermediates that it sent. */
  readonly chain: readonly Certificate[];
}

/** What one end of a connection requires of the peer, or allows it. */
export interface PeerTerms {
  /** The role that a dialled peer must have. Default: scheduler or worker. */
  readonly expect?: "scheduler" | "worker" | undefined;
  /** Whether a listener trusts its context's token issuer. @default {false} */
  readonly acceptsTokens?: boolean | undefined;
}

/**
 * Checks a peer's certificates, and returns its rights.
 *
 * @throws {TlsRefusedError} If the peer is refused; the refusal is always final.
 */
export function admit(
  tls: TlsInfo,
  shown: PresentedCertificates,
  context: TlsContext,
  peer: TlsPeer,
  { expect, acceptsTokens = false }: PeerTerms,
): AdmittedPeer {
  const chain = readChain(shown, peer);
  const cas = context.trust.anchors(acceptsTokens);
  const now = new Date(wallNow());
  const purpose: Purpose = peer.way === "dial" ? "server" : "client";
  const verdict = context.trust.admit(
    chain,
    { now, purpose },
    { acceptsTokens, isScheduler: expect === "scheduler" },
  );
  if ("kind" in verdict) {
    const why = verdict.kind === "handshake" ? diagnose(chain, cas, now, purpose) : undefined;
    throw policyRefusal(
      peer,
      why === undefined ? verdict.reason : `its ${why}`,
      {
        kind: verdict.kind,
      },
    );
  }
  const { grant, joined } = verdict;
  const { name } = tls.peer;
  const isServer = grant?.role === "scheduler" || grant?.role === "worker";
  if (
    peer.way === "dial" && grant !== undefined && !(expect === undefined ? isServer : grant.role === expect)
  ) {
    throw policyRefusal(
      peer,
      `by ${joined === undefined ? '"authorization"' : "its issuer"} its certificate "${name}" is ${
        grantText(grant)
      }, and ` +
        (expect === undefined ? "a scheduler or worker was expected" : `a ${expect} was expected`),
      { kind: "unauthorized" },
    );
  }
  const impostor = expect === "scheduler"
    ? context.trust.refusalAsScheduler(tls.peer.identity, name)
    : undefined;
  if (impostor !== undefined) throw policyRefusal(peer, impostor.reason, { kind: impostor.kind });
  if (grant === undefined) return { tls, chain };
  const ids = joined && { joined, identity: joinedIdentity(joined) };
  return { tls: { ...tls, peer: { ...tls.peer, grant, ...ids } }, chain };
}

function readChain(shown: PresentedCertificates, peer: TlsPeer): Certificate[] {
  try {
    return peerChain(shown);
  } catch (cause) {
    const why = cause instanceof SyntaxError ? `: ${cause.message}` : "";
    throw policyRefusal(peer, `a certificate of its chain can't be read${why}`, { cause });
  }
}
