/**
 * A worker's request for a certificate: a new public key, and a proof that the worker has the private key.
 * Unlike PKCS #10, it has no place for names, because the scheduler chooses them.
 */

import { CLOCK_SKEW_MS } from "../material/certificate_authority.ts";
import { SecurityError } from "../material/errors.ts";
import type { Certificate } from "../x509/certificate.ts";
import { ECDSA, keyPem, makeKeys } from "../x509/issue_certificate.ts";

/** What a worker sends to get a certificate. */
export interface CertificateRequest {
  /** A P-256 public key (SubjectPublicKeyInfo), DER. */
  readonly publicKey: Uint8Array;
  /** Signature by that key over the requester's id, so that nobody else can use the request. */
  readonly proof: Uint8Array;
}

const SIGNATURE = { name: "ECDSA", hash: "SHA-256" } as const;

/**
 * Creates a private key, as PEM, and the request for its certificate.
 *
 * @param requesterId Id of the token, or of the worker that renews.
 */
export async function makeRequest(
  requesterId: string,
): Promise<{ readonly key: string; readonly request: CertificateRequest }> {
  const keys = await makeKeys();
  const publicKey = new Uint8Array(await crypto.subtle.exportKey("spki", keys.publicKey));
  const proof = new Uint8Array(await crypto.subtle.sign(SIGNATURE, keys.privateKey, statement(requesterId)));
  return { key: await keyPem(keys), request: { publicKey, proof } };
}

/**
 * Returns the public key of a request.
 *
 * @throws {SecurityError} If the key is not P-256, or the proof is not from that key for this requester.
 */
export async function provenKey(
  { publicKey, proof }: CertificateRequest,
  requesterId: string,
): Promise<CryptoKey> {
  let key: CryptoKey;
  let isProven: boolean;
  try {
    key = await crypto.subtle.importKey("spki", Uint8Array.from(publicKey), ECDSA, true, ["verify"]);
    isProven = await crypto.subtle.verify(SIGNATURE, key, Uint8Array.from(proof), statement(requesterId));
  } catch (cause) {
    throw new SecurityError("The certificate request has no valid EC P-256 public key", { cause });
  }
  if (isProven) return key;
  throw new SecurityError(`The certificate request does not prove that ${requesterId} has the private key`);
}

function statement(requesterId: string): Uint8Array<ArrayBuffer> {
  return new TextEncoder().encode(`dask certificate request of ${requesterId}`);
}

/**
 * Returns when a joined worker's certificate is due for renewal, in milliseconds since the epoch: after two
 * thirds of its lifetime, not counting the minutes by which it was backdated.
 */
export function renewalTime({ validFrom, validTo }: Certificate): number {
  const issued = validFrom.getTime() + CLOCK_SKEW_MS;
  return issued + (validTo.getTime() - issued) * 2 / 3;
}
