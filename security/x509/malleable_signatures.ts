/**
 * Keeps a certificate from getting a new fingerprint, with which its owner could evade a revocation or a
 * rule. Anybody can change two things without breaking the signature: the encoding of the bytes around the
 * signed part, and an ECDSA signature (r, s), whose "twin" (r, n − s) is valid too. No other trusted
 * algorithm has twins.
 */

import { hasSameBytes } from "../../internal/bytes.ts";
import { der, derBitString, derInteger, DerReader, oidText, Tag } from "./der.ts";
import { type Certificate, fingerprint256, hexOf } from "./certificate.ts";

/**
 * Group orders (n) of P-256, P-384 and P-521. All are tried, because the issuer's curve is not known here.
 */
const ORDERS = [
  0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n,
  0xffffffffffffffffffffffffffffffffffffffffffffffffc7634d81f4372ddf581a0db248b0a77aecec196accc52973n,
  0x01fffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffa51868783bf2f966b7fcc0148f709a5d03bb5c9b8899c47aebb6fb71e91386409n,
] as const;

/** OID prefix of the ECDSA signature algorithms. */
const ECDSA = "1.2.840.10045.4.";

/** Whether the bytes around a certificate's signed part are the only ones that DER and RFC 5280 allow. */
export function isCanonical({ raw }: Certificate): boolean {
  try {
    const outer = new DerReader(raw).enter(Tag.sequence);
    const body = outer.next(Tag.sequence);
    outer.next(Tag.sequence); // must repeat the algorithm in the signed part
    const signature = outer.next(Tag.bitString).content.subarray(1);
    const fields = new DerReader(body.content);
    while (fields.peek() !== Tag.sequence) fields.next(); // version and serial number
    return hasSameBytes(raw, der(Tag.sequence, body.whole, fields.next().whole, derBitString(0, signature)));
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof RangeError) return false;
    throw error;
  }
}

/**
 * Returns the SHA-256 fingerprints of a certificate and of its {@linkcode twins}: copies that differ only in
 * having the other valid form of its ECDSA signature.
 */
export function fingerprints(certificate: Uint8Array): string[] {
  return [certificate, ...twins(certificate)].map(fingerprint256);
}

/**
 * Caches each certificate's fingerprints, because every authorization rule with a `fingerprint` needs them at
 * every handshake.
 */
const byCertificate = new WeakMap<Certificate, readonly string[]>();

/** Returns the {@linkcode fingerprints} of a certificate as {@linkcode hexOf} writes them. */
export function hexFingerprints(certificate: Certificate): readonly string[] {
  let found = byCertificate.get(certificate);
  if (found === undefined) byCertificate.set(certificate, found = fingerprints(certificate.raw).map(hexOf));
  return found;
}

/**
 * Returns copies of a certificate in which the ECDSA signature (r, s) is replaced by (r, n − s), one for each
 * curve. Only the copy for the issuer's curve has a valid signature. Returns an empty list if the certificate
 * is not signed with ECDSA.
 */
export function twins(certificate: Uint8Array): Uint8Array[] {
  try {
    const outer = new DerReader(certificate).enter(Tag.sequence);
    const body = outer.next(Tag.sequence).whole;
    const algorithm = outer.next(Tag.sequence);
    if (!oidText(new DerReader(algorithm.content).next(Tag.oid).content).startsWith(ECDSA)) return [];
    const numbers = new DerReader(outer.next(Tag.bitString).content.subarray(1)).enter(Tag.sequence);
    const r = numbers.next(Tag.integer).whole;
    const s = BigInt(`0x${numbers.next(Tag.integer).content.toHex()}`);
    return ORDERS.filter((order) => s < order).map((order) => {
      const hex = (order - s).toString(16);
      const other = derInteger(Uint8Array.fromHex(hex.padStart(hex.length + hex.length % 2, "0")));
      return der(Tag.sequence, body, algorithm.whole, derBitString(0, der(Tag.sequence, r, other)));
    });
  } catch (error) {
    // Return no copies for a malformed certificate, because it is refused anyway.
    if (error instanceof SyntaxError || error instanceof RangeError) return [];
    throw error;
  }
}
