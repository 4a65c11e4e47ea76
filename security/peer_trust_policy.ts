/**
 * Decides which peers a role accepts after the TLS layer has verified them, by revocation and authorization,
 * for both new and open connections. A `PeerTrustPolicy` is immutable: a reload creates a new one.
 */

import { type Grant, grantText, type JoinedPeer, narrower } from "../protocol/messages/types/access_grant.ts";
import { levelIn } from "./access_level.ts";
import { isJoinIssuer, JOINED_GRANTS, joinedOf, workerIssuerOf } from "./join_ids.ts";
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
  /** The peer's role and rights; undefined if neither rules nor its certificate limit them. */
  readonly grant: Grant | undefined;
  /** The ids of a token or joined worker. */
  readonly joined?: JoinedPeer;
  /** The certificates from the peer's own up to the trusted CA. */
  readonly path: readonly Certificate[];
}

/** The parts of a policy that come with joining by token. */
export interface JoiningTrust {
  /** The worker issuers, which are trusted beside the CAs. */
  readonly roots?: readonly Certificate[] | undefined;
  /** The CA of tokens, if this role is a scheduler that accepts them. */
  readonly tokenIssuer?: Certificate | undefined;
  /** The `identity` of the only certificate that may be the scheduler's. */
  readonly schedulerIdentity?: string | undefined;
}

/** What a role has from its scheduler, and so does not apply to that scheduler. */
export interface SchedulerTerms {
  /** The scheduler's rules. */
  readonly rules: AuthorizationRules | undefined;
  /** The role's revocations without the scheduler's. */
  readonly ownRevocation: Revocation;
}

/** How a peer is connected. */
export interface PeerPlace {
  /** Whether the peer has connected to a listener for tokens. @default {false} */
  readonly acceptsTokens?: boolean | undefined;
  /**
   * Whether it was dialled as the scheduler. What an earlier scheduler sent may be out of date, so neither
   * those rules nor the expiry of those revocation lists may keep a role from getting new ones.
   */
  readonly isScheduler?: boolean | undefined;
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
  /** The role's own authorization rules; undefined if it has none. */
  readonly rules: AuthorizationRules | undefined;
  /** The issuers and the pinned scheduler. */
  readonly joining: JoiningTrust;
  readonly #received: SchedulerTerms | undefined;

  /** Combines parts that were already validated. */
  constructor(
    cas: readonly Certificate[],
    revocation: Revocation,
    rules: AuthorizationRules | undefined,
    joining: JoiningTrust = {},
    received?: SchedulerTerms,
  ) {
    this.#received = received;
    this.cas = cas;
    this.revocation = revocation;
    this.rules = rules;
    this.joining = joining;
  }

  /** Whether there are rules, the role's own or its scheduler's. */
  get hasRules(): boolean {
    return (this.rules ?? this.#received?.rules) !== undefined;
  }

  /** Returns the trusted CAs and worker issuers, with the token issuer if `acceptsTokens`. */
  anchors(acceptsTokens: boolean = false): readonly Certificate[] {
    const { roots = [], tokenIssuer } = this.joining;
    return [...this.cas, ...roots, ...acceptsTokens && tokenIssuer !== undefined ? [tokenIssuer] : []];
  }

  /** Returns a refusal if a scheduler is pinned, and `identity` is not its identity. */
  refusalAsScheduler(identity: string, name: string): Refused | undefined {
    if ((this.joining.schedulerIdentity ?? identity) === identity) return undefined;
    return {
      kind: "unauthorized",
      reason: `its certificate "${name}" does not have the names of the scheduler that the join token is for`,
    };
  }

  /** Checks the certificate chain of a new peer. */
  admit(
    chain: readonly Certificate[],
    demands: Required<PathRequirements>,
    place: PeerPlace = {},
  ): Admitted | Refused {
    const verdict = this.#judge(chain, place, demands, "");
    if ("kind" in verdict) return verdict;
    const dated = (place.isScheduler === true ? this.#received?.ownRevocation : undefined) ?? this.revocation;
    const stale = dated.staleness(verdict.path, demands.now);
    return stale === undefined
      ? verdict
      : { kind: "revoked", reason: `its certificate ${quoted(chain)} ${stale}` };
  }

  /**
   * Checks the peer of an open connection again after a reload. Expiry is ignored: it never closes a
   * connection.
   */
  keep(chain: readonly Certificate[], { isScheduler }: PeerPlace = {}): Admitted | Refused {
    return this.#judge(chain, { acceptsTokens: true, isScheduler }, {}, " any more");
  }

  /**
   * Returns the narrowest of the rights that a certificate has by its own level, by this role's rules, and by
   * the scheduler's. Returns undefined if none of them applies: it may then do everything, as in Dask.
   */
  rightsOf(leaf: Certificate, { isScheduler }: PeerPlace = {}): Grant | Refused | undefined {
    const access = levelIn(leaf.extensions.uris);
    let rights: Grant | undefined = access && { role: "client", access };
    const sources = [
      [this.rules, '"authorization"'],
      [isScheduler === true ? undefined : this.#received?.rules, `the scheduler's "authorization"`],
    ] as const;
    for (const [rules, source] of sources) {
      if (rules === undefined) continue;
      const grant = rules.grant(leaf);
      if (grant === undefined) {
        return {
          kind: "unauthorized",
          reason: `no rule of ${source} fits its certificate ${quoted([leaf])}`,
        };
      }
      const other = rights ?? grant;
      rights = narrower(other, grant);
      if (rights !== undefined) continue;
      const roles = `is ${grantText(other)}, but ${grantText(grant)} by ${source}`;
      return { kind: "unauthorized", reason: `its certificate ${quoted([leaf])} ${roles}` };
    }
    return rights;
  }

  #judge(
    chain: readonly Certificate[],
    place: PeerPlace,
    demands: PathRequirements,
    since: string,
  ): Admitted | Refused {
    const [leaf] = chain;
    if (leaf === undefined) return { kind: "handshake", reason: "it showed no certificate" };
    const path = this.#path(chain, this.anchors(place.acceptsTokens), demands);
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
    return path.some(isJoinIssuer) ? this.#byIssuer(leaf, path, place) : this.#byRules(leaf, path, place);
  }

  /** Judges a certificate below one of the issuers for joining. Rules apply only to an observer's. */
  #byIssuer(leaf: Certificate, path: readonly Certificate[], place: PeerPlace): Admitted | Refused {
    const joined = joinedOf(path);
    if (joined === undefined) {
      const issuer = levelIn(leaf.extensions.uris) === "observe" ? workerIssuerOf(path) : undefined;
      if (issuer === undefined) {
        const why = "is from an issuer for joining, which may not sign such a certificate";
        return { kind: "unauthorized", reason: `its certificate ${quoted(path)} ${why}` };
      }
      return this.revocation.entries.has(issuer)
        ? { kind: "revoked", reason: `its certificate ${quoted(path)} is revoked (${issuer})` }
        : this.#byRules(leaf, path, place);
    }
    const revoked = this.revocation.refusalOfId(joined);
    if (revoked !== undefined) {
      return { kind: "revoked", reason: `its certificate ${quoted(path)} ${revoked}` };
    }
    return { grant: JOINED_GRANTS[joined.kind], joined, path };
  }

  #byRules(leaf: Certificate, path: readonly Certificate[], place: PeerPlace): Admitted | Refused {
    const grant = this.rightsOf(leaf, place);
    if (grant !== undefined && "kind" in grant) return grant;
    if (grant?.role !== "scheduler") return { grant, path };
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
