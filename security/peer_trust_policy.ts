/**
 * Decides which peers a role accepts after the TLS layer has verified them, by revocation and authorization,
 * for both new and open connections. A `PeerTrustPolicy` is immutable: a reload creates a new one.
 */

import type { Grant } from "../protocol/messages/types/access_grant.ts";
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
  /** The peer's role and rights; undefined if there are no authorization rules. */
  readonly grant: Grant | undefined;
  /** The certificates from the peer's own up to the trusted CA. */
  readonly path: readonly Certificate[];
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

  /** Combines parts that were already validated. */
  constructor(cas: readonly Certificate[], revocation: Revocation, rules: AuthorizationRules | undefined) {
    this.cas = cas;
    this.revocation = revocation;
    this.rules = rules;
  }

  /** Checks the certificate chain of a new peer. */
  admit(chain: readonly Certificate[], demands: Required<PathRequirements>): Admitted | Refused {
    const verdict = this.#judge(chain, demands, "");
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
    return this.#judge(chain, {}, " any more");
  }

  #judge(chain: readonly Certificate[], demands: PathRequirements, since: string): Admitted | Refused {
    const [leaf] = chain;
    if (leaf === undefined) return { kind: "handshake", reason: "it showed no certificate" };
    const path = this.#path(chain, demands);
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
    if (this.rules === undefined) return { grant: undefined, path };
    const grant = this.rules.grant(leaf);
    if (grant !== undefined) return { grant, path };
    return {
      kind: "unauthorized",
      reason: `no rule of "authorization" fits its certificate ${quoted(chain)}`,
    };
  }

  /**
   * Finds a path to a trusted CA, preferring one without revoked CAs, because a renewed CA may be listed next
   * to its revoked predecessor.
   */
  #path(chain: readonly Certificate[], demands: PathRequirements): readonly Certificate[] | undefined {
    const [leaf, ...rest] = chain;
    if (leaf === undefined) return undefined;
    const isFit = (certificate: Certificate): boolean => !this.revocation.names(certificate);
    const [fit, fitCas] = [rest.filter(isFit), this.cas.filter(isFit)];
    const path = findPath([leaf, ...fit], fitCas, demands);
    const isAll = fit.length === rest.length && fitCas.length === this.cas.length;
    return path !== undefined || isAll ? path : findPath(chain, this.cas, demands);
  }
}

function quoted([leaf]: readonly Certificate[]): string {
  return leaf === undefined ? "" : `"${certificateName(leaf)}"`;
}
