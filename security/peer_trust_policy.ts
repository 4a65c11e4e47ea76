/**
 * Decides which peers a role accepts after the TLS layer has verified them, by revocation and authorization,
 * for both new and open connections. A `PeerTrustPolicy` is immutable: a reload creates a new one.
 */

import type { Grant, JoinedPeer } from "../protocol/messages/types/access_grant.ts";
import { isJoinIssuer, JOINED_GRANTS, joinedOf } from "./join_ids.ts";
import { identityOf } from "./x509/identity.ts";
import type { AuthorizationRules } from "./authorization.ts";
import type { RefusalKind } from "./tls_errors.ts";
import { findPath, type PathRequirements } from "./x509/path_validation.ts";
import type { Revocation } from "./revocation.ts";

import { type Certificate, certificateName } from "./x509/certificate.ts";

/** Why a peer is refused. */
export interface Refused {
  /** The refusal counter to increment. */
  readonly kind: RefusalKind;
  /** Text that continues the message "TLS connection with … refused: ". */
  readonly reason: string;
}

/** A peer that is accepted. */
export interface Admitted {
  /** The peer's role and rights; undefined for an ordinary certificate if there are no rules. */
  readonly grant: Grant | undefined;
  /** The ids of a token or joined worker. */
  readonly joined?: JoinedPeer;
  /** The certificates from the peer's own up to the trusted CA. */
  readonly path: readonly Certificate[];
}

/** The parts of a policy that come with joining by token. */
export interface JoiningTrust {
  /** The CA of tokens, if this role is a scheduler that accepts them. */
  readonly tokenIssuer?: Certificate | undefined;
  /** The `identity` of the only certificate that may be the scheduler's. */
  readonly schedulerIdentity?: string | undefined;
}

/**
 * Decides which peers are accepted, from the trusted CAs, the revoked certificates and the authorization
 * rules.
 */
export class PeerTrustPolicy {
  /** The trusted CAs. */
  readonly cas: readonly Certificate[];
  /** Revoked certificates. */
  readonly revocation: Revocation;
  /** Authorization rules; undefined if every certificate may do everything, as in Dask. */
  readonly rules: AuthorizationRules | undefined;
  /** The token issuer and the pinned scheduler. */
  readonly joining: JoiningTrust;

  /** Combines parts that were already validated. */
  constructor(
    cas: readonly Certificate[],
    revocation: Revocation,
    rules: AuthorizationRules | undefined,
    joining: JoiningTrust = {},
  ) {
    this.cas = cas;
    this.revocation = revocation;
    this.rules = rules;
    this.joining = joining;
  }

  /** Returns the trusted CAs, with the token issuer if `acceptsTokens`. */
  anchors(acceptsTokens: boolean): readonly Certificate[] {
    const { tokenIssuer } = this.joining;
    return acceptsTokens && tokenIssuer !== undefined ? [...this.cas, tokenIssuer] : this.cas;
  }

  /** Returns a refusal if a scheduler is pinned, and `identity` is not its identity. */
  refusalAsScheduler(identity: string, name: string): Refused | undefined {
    if ((this.joining.schedulerIdentity ?? identity) === identity) return undefined;
    return {
      kind: "unauthorized",
      reason: `its certificate "${name}" does not have the names of the scheduler that the join token is for`,
    };
  }

  /**
   * Checks the certificate chain of a new peer.
   *
   * @param acceptsTokens Whether the peer has connected to a listener for tokens.
   */
  admit(
    chain: readonly Certificate[],
    demands: Required<PathRequirements>,
    acceptsTokens: boolean = false,
  ): Admitted | Refused {
    const verdict = this.#judge(chain, this.anchors(acceptsTokens), demands, "");
    if ("kind" in verdict) return verdict;
    const stale = this.revocation.staleness(verdict.path, demands.now);
    return stale === undefined
      ? verdict
      : { kind: "revoked", reason: `its certificate ${quoted(chain)} ${stale}` };
  }

  /**
   * Checks the peer of an open connection again after a reload. Expiry is ignored: it never closes a
   * connection.
   */
  keep(chain: readonly Certificate[]): Admitted | Refused {
    return this.#judge(chain, this.anchors(true), {}, " any more");
  }

  #judge(
    chain: readonly Certificate[],
    cas: readonly Certificate[],
    demands: PathRequirements,
    since: string,
  ): Admitted | Refused {
    const [leaf] = chain;
    if (leaf === undefined) return { kind: "handshake", reason: "it showed no certificate" };
    const path = this.#path(chain, cas, demands);
    if (path === undefined) {
      return {
        kind: "handshake",
        reason: `its certificate ${quoted(chain)} does not lead to the CA in "tlsCaFile"${since}`,
      };
    }
    const revoked = this.revocation.refusal(path);
    if (revoked !== undefined) {
      const whose = revoked.certificate === leaf
        ? ""
        : ` (of the CA ${quoted([revoked.certificate])} above it)`;
      return { kind: "revoked", reason: `its certificate ${quoted(chain)}${whose} ${revoked.reason}` };
    }
    return path.some(isJoinIssuer) ? this.#byIssuer(path) : this.#byRules(leaf, path);
  }

  /** Judges a certificate below one of the issuers for joining. Rules don't apply to it. */
  #byIssuer(path: readonly Certificate[]): Admitted | Refused {
    const joined = joinedOf(path);
    if (joined === undefined) {
      return {
        kind: "unauthorized",
        reason: `its certificate ${
          quoted(path)
        } is from an issuer for joining, which may not sign such a certificate`,
      };
    }
    const revoked = this.revocation.refusalOfId(joined);
    if (revoked !== undefined) {
      return { kind: "revoked", reason: `its certificate ${quoted(path)} ${revoked}` };
    }
    return { grant: JOINED_GRANTS[joined.kind], joined, path };
  }

  #byRules(leaf: Certificate, path: readonly Certificate[]): Admitted | Refused {
    if (this.rules === undefined) return { grant: undefined, path };
    const grant = this.rules.grant(leaf);
    if (grant === undefined) {
      return {
        kind: "unauthorized",
        reason: `no rule of "authorization" fits its certificate ${quoted(path)}`,
      };
    }
    if (grant.role !== "scheduler") return { grant, path };
    return this.refusalAsScheduler(identityOf(leaf), certificateName(leaf)) ?? { grant, path };
  }

  /**
   * Finds a path to a trusted CA, preferring one without revoked CAs, because a renewed CA may be listed next
   * to its revoked predecessor.
   */
  #path(
    chain: readonly Certificate[],
    cas: readonly Certificate[],
    demands: PathRequirements,
  ): readonly Certificate[] | undefined {
    const [leaf, ...rest] = chain;
    if (leaf === undefined) return undefined;
    const isFit = (certificate: Certificate): boolean => !this.revocation.names(certificate);
    const [fit, fitCas] = [rest.filter(isFit), cas.filter(isFit)];
    const path = findPath([leaf, ...fit], fitCas, demands);
    const isAll = fit.length === rest.length && fitCas.length === cas.length;
    return path !== undefined || isAll ? path : findPath(chain, cas, demands);
  }
}

function quoted([leaf]: readonly Certificate[]): string {
  return leaf === undefined ? "" : `"${certificateName(leaf)}"`;
}
