/**
 * A certificate authority (CA) that issues certificates with their keys. It is created in memory, or loaded
 * from PEM files.
 */

import { DerReader, Tag } from "../x509/der.ts";
import { SecurityError } from "./errors.ts";
import {
  type CertificateContent,
  type Issuer,
  keyIdOf,
  keyPem,
  makeCertificate,
  makeKeys,
} from "../x509/issue_certificate.ts";
import { pem, readPem } from "../x509/pem.ts";
import { keyBelongsTo, privateKeyOf } from "./keys.ts";
import { certificatesOf, sourceOf } from "./pem.ts";
import type { Certificate } from "../x509/certificate.ts";
import { extensionList } from "../x509/extensions.ts";

/** Milliseconds by which new certificates are backdated, because other machines' clocks may be behind. */
export const CLOCK_SKEW_MS: number = 5 * 60_000;
const DAY_MS = 86_400_000;
/** A new CA is valid this many times as long as the certificates that it issues at its creation. */
export const CA_LIFETIMES = 10;
const SUBJECT_KEY_IDENTIFIER = "2.5.29.14";

/** Attributes of a distinguished name, ordered from the least specific (`O`) to the most specific (`CN`). */
export type NameAttributes = readonly (readonly [type: "O" | "OU" | "CN", value: string])[];

/** A certificate and its private key, PEM. */
export interface Pair {
  /** Certificate. */
  readonly cert: string;
  /** Private key, PKCS#8. */
  readonly key: string;
}

/** A CA that issues certificates. */
export class CertificateAuthority {
  /** The CA's certificate, PEM. */
  readonly cert: string;
  /** Expiry time of the certificates that this CA issues. */
  readonly validTo: Date;
  readonly #issuer: Issuer;
  readonly #validFrom: Date;

  private constructor(cert: string, issuer: Issuer, validFrom: Date, validTo: Date) {
    this.cert = cert;
    this.validTo = validTo;
    this.#issuer = issuer;
    this.#validFrom = validFrom;
  }

  /**
   * Creates a CA whose certificates are valid for `days`. The CA itself is valid ten times as long, to allow
   * renewals. It can't sign other CAs.
   *
   * @param earlyMs Milliseconds by which the CA and its certificates are backdated.
   */
  static async make(
    name: NameAttributes,
    days: number,
    earlyMs: number = CLOCK_SKEW_MS,
  ): Promise<CertificateAuthority> {
    const keys = await makeKeys();
    const issuer: Issuer = { name, keys };
    const now = Date.now();
    const after = (count: number): Date => new Date(now + count * DAY_MS);
    const validFrom = new Date(now - earlyMs);
    const cert = await makeCertificate({
      validFrom,
      validTo: after(days * CA_LIFETIMES),
      subject: name,
      publicKey: keys.publicKey,
      issuer,
      ca: true,
      pathLength: 0,
    });
    return new CertificateAuthority(cert, issuer, validFrom, after(days));
  }

  /**
   * Loads an existing CA. Its certificates are valid for `days`, but expire at least one day before the CA.
   *
   * @param cert The CA's certificate, PEM.
   * @param key The CA's private key, PEM; it must be EC P-256.
   * @throws {SecurityError} If the certificate or key is unusable.
   */
  static async load(cert: string, key: string, days: number): Promise<CertificateAuthority> {
    const { certificate, issuer } = await loadSigner({ cert, key });
    const now = Date.now();
    const last = certificate.validTo.getTime() - DAY_MS;
    if (last <= now) {
      const end = certificate.validTo.toISOString();
      throw new SecurityError(
        last + DAY_MS <= now
          ? `The CA has expired on ${end}: make a new one`
          : `The CA expires on ${end}, too soon to sign another certificate: make a new CA`,
      );
    }
    const validFrom = new Date(Math.max(now - CLOCK_SKEW_MS, certificate.validFrom.getTime()));
    const validTo = new Date(Math.min(now + days * DAY_MS, last));
    return new CertificateAuthority(pem("CERTIFICATE", certificate.raw), issuer, validFrom, validTo);
  }

  /** Returns the CA's private key, PEM. */
  async key(): Promise<string> {
    return await keyPem(this.#issuer.keys);
  }

  /** Issues a certificate with a new private key for `subject`. */
  async issue(
    subject: NameAttributes,
    names: Pick<CertificateContent, "dnsNames" | "ipAddresses" | "uris"> = {},
  ): Promise<Pair> {
    const keys = await makeKeys();
    const cert = await makeCertificate({
      ...names,
      validFrom: this.#validFrom,
      validTo: this.validTo,
      subject,
      publicKey: keys.publicKey,
      issuer: this.#issuer,
    });
    return { cert, key: await keyPem(keys) };
  }
}

/** An existing CA that is ready to sign. */
export interface Signer {
  /** The CA's certificate. */
  readonly certificate: Certificate;
  /** Its name and keys, as `makeCertificate` takes them. */
  readonly issuer: Issuer;
}

/**
 * Imports the certificate and the EC P-256 key of a CA.
 *
 * @throws {SecurityError} If the certificate or key is unusable.
 */
export async function loadSigner({ cert, key }: Pair): Promise<Signer> {
  const caKey = privateKeyOf(sourceOf("The CA's key file", key));
  const certificate = readCa(cert, caKey);
  const keys = await caKeys(certificate, caKey);
  return { certificate, issuer: { name: subjectOf(certificate), keys, keyId: await caKeyId(certificate) } };
}

/** Returns the CA certificate that matches `key`. During a CA rotation, the file holds two certificates. */
function readCa(text: string, key: string): Certificate {
  const certificates = certificatesOf(sourceOf("The CA's certificate file", text));
  const certificate = certificates.find((one) => keyBelongsTo(key, one));
  if (certificate === undefined) throw new SecurityError("The CA's key does not belong to its certificate");
  const { isCa, signsCertificates } = certificate.extensions;
  if (!isCa || !signsCertificates) {
    throw new SecurityError("The CA's certificate may not sign other certificates (CA:FALSE)");
  }
  return certificate;
}

async function caKeys(certificate: Certificate, key: string): Promise<CryptoKeyPair> {
  const algorithm = { name: "ECDSA", namedCurve: "P-256" };
  const [block] = readPem(key);
  try {
    return {
      privateKey: await crypto.subtle.importKey(
        "pkcs8",
        block?.content ?? new Uint8Array(),
        algorithm,
        true,
        ["sign"],
      ),
      publicKey: await crypto.subtle.importKey(
        "spki",
        Uint8Array.from(certificate.publicKey),
        algorithm,
        true,
        ["verify"],
      ),
    };
  } catch {
    // Omit the cause, because it might quote the key.
    throw new SecurityError(
      "The CA's key is not an EC P-256 key, the only type that this command supports: sign with the program that made the CA, such as openssl",
    );
  }
}

/** Returns the raw DER of a certificate's subject, because the issuer name must match it byte for byte. */
function subjectOf({ raw }: Certificate): Uint8Array {
  const body = new DerReader(raw).enter(Tag.sequence).enter(Tag.sequence);
  body.next(Tag.context);
  body.next(Tag.integer);
  for (let skipped = 0; skipped < 3; skipped++) body.next(Tag.sequence); // algorithm, issuer, validity
  return body.next(Tag.sequence).whole;
}

async function caKeyId(certificate: Certificate): Promise<Uint8Array> {
  const body = new DerReader(certificate.raw).enter(Tag.sequence).enter(Tag.sequence);
  while (!body.done && body.peek() !== (Tag.context | 3)) body.next();
  const all = body.done ? [] : extensionList(body.enter(Tag.context | 3).enter(Tag.sequence));
  const own = all.find(({ oid }) => oid === SUBJECT_KEY_IDENTIFIER);
  return own === undefined
    ? await keyIdOf(Uint8Array.from(certificate.publicKey))
    : new DerReader(own.value).next(Tag.octetString).content;
}
