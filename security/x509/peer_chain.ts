/** Parses the certificate chain that a peer sent in the TLS handshake. */

import { type Certificate, isSame, parseCertificate } from "./certificate.ts";

/** Maximum number of certificates that a peer may send. */
const LONGEST_CHAIN = 10;

/** A peer's certificates, as the TLS layer provides them. */
export interface PresentedCertificates {
  /** All certificates that the peer sent, DER, leaf first; undefined if the TLS layer has no such list. */
  readonly sent: readonly Uint8Array[] | undefined;
  /**
   * The result of `getPeerCertificate(true)`: the peer's certificate, linked to its issuers. It omits any
   * certificate whose subject is not the issuer of the previous one.
   */
  readonly linked: unknown;
}

/** Returns the number of bytes of a peer's certificates; 0 if the TLS layer has no list of them. */
export function presentedBytes({ sent = [] }: PresentedCertificates): number {
  return sent.reduce((sum, { length }) => sum + length, 0);
}

/**
 * Returns the parsed chain, leaf first; empty if the peer presented no certificate.
 *
 * @throws {SyntaxError} If a certificate is malformed, or there are too many.
 */
export function peerChain({ sent, linked }: PresentedCertificates): Certificate[] {
  const chain: Certificate[] = [];
  for (const raw of sent ?? linkedCertificates(linked)) {
    const certificate = parseCertificate(raw);
    // Skip duplicates, because a peer that uses OpenSSL may send its own certificate twice.
    if (!chain.some((one) => isSame(one, certificate))) chain.push(certificate);
    if (chain.length > LONGEST_CHAIN) {
      throw new SyntaxError(`there are more than ${LONGEST_CHAIN} certificates`);
    }
  }
  return chain;
}

function* linkedCertificates(first: unknown): Iterable<Uint8Array> {
  const seen = new Set<unknown>(); // a root is its own issuer
  for (let at = first; isObject(at) && !seen.has(at); at = at["issuerCertificate"]) {
    seen.add(at);
    const { raw } = at;
    if (!(raw instanceof Uint8Array)) return;
    yield raw;
  }
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null;
}
