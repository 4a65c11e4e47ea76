/**
 * Finds the revoked certificates that Python workers may accept. A revocation has neither the certificate's
 * expiry nor its issuer. So it counts forever, unless it is the fingerprint of a peer that has registered.
 */

import { joinIdKind } from "../../security/join_ids.ts";
import type { TlsContext } from "../../security/live/tls_context.ts";
import type { PeerCertificate } from "../../security/tls_session_info.ts";
import { certificateName, hexOf, nameText, parseCertificate } from "../../security/x509/certificate.ts";
import { findPath } from "../../security/x509/path_validation.ts";
import type { Threat } from "./certificates_below_ca.ts";

/** Maximum number of certificates that are remembered. The first ones are kept. */
const KNOWN_MAX = 10_000;

/** Compares a scheduler's revocations with the certificates that it has seen. */
export class RevokedCertificates {
  readonly #context: TlsContext;
  /** Chains in DER, by the fingerprint of their first certificate. */
  readonly #chains = new Map<string, readonly Uint8Array[]>();

  constructor(context: TlsContext) {
    this.#context = context;
  }

  /** Remembers the certificate of a connected peer. */
  saw(peer: PeerCertificate): void {
    const fingerprint = hexOf(peer.fingerprint256);
    if (this.#chains.size >= KNOWN_MAX || this.#chains.has(fingerprint)) return;
    const chain = this.#context.connections.chainOf(peer);
    if (chain !== undefined) this.#chains.set(fingerprint, chain);
  }

  /** Yields a threat for each revocation that may concern a certificate below the CAs. */
  *threats(): Generator<Threat, void, undefined> {
    const { cas, revocation } = this.#context.trust;
    for (const { issuer, serials } of revocation.lists) {
      if (serials.size === 0) continue;
      const what = `they can't check revocations, and would accept the certificates in the list of "${
        nameText(issuer)
      }"`;
      yield { what, until: Infinity, cure: ", and remove its list" };
    }
    for (const entry of revocation.entries) {
      if (joinIdKind(entry) !== undefined) continue; // the issuers for joining are not below the CA
      const chain = this.#chains.get(hexOf(entry))?.map((der) => parseCertificate(der)) ?? [];
      const [leaf] = chain;
      if (leaf !== undefined && findPath(chain, cas) === undefined) continue;
      const name = leaf === undefined ? "" : ` of "${certificateName(leaf)}"`;
      yield {
        what: `they can't check revocations, and would accept the certificate ${entry}${name}`,
        until: (leaf?.validTo.getTime() ?? Infinity) / 1000,
        cure: ', or wait until that certificate has expired; then remove it from "revoked"',
      };
    }
  }
}
