/**
 * Parses the parts of an X.509 certificate (RFC 5280, 4.1) that this package uses. The parser is lenient:
 * the TLS layer checks the encoding, and `path_validation.ts` validates the chain.
 */

import { createHash } from "node:crypto";
import { hasSameBytes } from "../../internal/bytes.ts";
import { printable } from "../../internal/escape_for_display.ts";
import { DerReader, oidText, Tag } from "./der.ts";
import { type Extensions, readExtensions } from "./extensions.ts";
import { readPem } from "./pem.ts";
import type { TrustSettings } from "./trust_settings.ts";

/** One attribute of a name, such as `["CN", "worker-1"]`. */
export type NameAttribute = readonly [type: string, value: string];

/** The parsed fields of a certificate. */
export interface Certificate {
  /** The whole certificate, DER. */
  readonly raw: Uint8Array<ArrayBuffer>;
  /** X.509 version: 1, 2 or 3. */
  readonly version: number;
  /** Serial number, upper-case hexadecimal without leading zeros. */
  readonly serial: string;
  /** Attributes of the subject, in the order of the certificate. */
  readonly subject: readonly NameAttribute[];
  /** Distinguished name of the issuer. */
  readonly issuer: readonly NameAttribute[];
  /** Start of the validity period. */
  readonly validFrom: Date;
  /** End of the validity period. */
  readonly validTo: Date;
  /** The public key (SubjectPublicKeyInfo), DER. */
  readonly publicKey: Uint8Array;
  /** Extensions. */
  readonly extensions: Extensions;
  /** Purposes for which the certificate is trusted, if its PEM block has OpenSSL trust settings. */
  readonly trust?: TrustSettings | undefined;
}

/** Short names of attribute types by OID: those of RFC 4514, and other common ones. */
const ATTRIBUTES: Readonly<Record<string, string>> = {
  "2.5.4.3": "CN",
  "2.5.4.5": "SERIALNUMBER",
  "2.5.4.6": "C",
  "2.5.4.7": "L",
  "2.5.4.8": "ST",
  "2.5.4.10": "O",
  "2.5.4.11": "OU",
  "0.9.2342.19200300.100.1.1": "UID",
  "0.9.2342.19200300.100.1.25": "DC",
  "1.2.840.113549.1.9.1": "E",
};

/** Tag of the version field, a constructed `[0]`. A v1 certificate has no such field. */
const VERSION_TAG = Tag.context;

/**
 * Parses a certificate from DER, or from the first block of PEM text.
 *
 * @throws {SyntaxError} If the input is not a certificate.
 */
export function parseCertificate(source: Uint8Array | string): Certificate {
  // Copy the bytes, because the TLS layer may share its buffers.
  const raw = typeof source === "string" ? fromPem(source) : Uint8Array.from(source);
  const certificate = new DerReader(raw).enter(Tag.sequence).enter(Tag.sequence);
  const version = certificate.peek() === VERSION_TAG
    ? (certificate.enter(VERSION_TAG).next(Tag.integer).content.at(-1) ?? 0) + 1
    : 1;
  const serial = serialText(certificate.next(Tag.integer).content);
  certificate.next(Tag.sequence); // signature algorithm
  const issuer = readName(certificate.enter(Tag.sequence));
  const validity = certificate.enter(Tag.sequence);
  const validFrom = readTime(validity);
  const validTo = readTime(validity);
  const subject = readName(certificate.enter(Tag.sequence));
  const publicKey = certificate.next(Tag.sequence).whole;
  const extensions = readExtensions(certificate);
  return { raw, version, serial, subject, issuer, validFrom, validTo, publicKey, extensions };
}

/** A serial number as `openssl x509 -serial` prints it, without leading zeros. */
export function serialText(content: Uint8Array): string {
  return content.toHex().toUpperCase().replace(/^0+(?=.)/, "");
}

/** Formats a distinguished name as in RFC 4514, last attribute first: `CN=worker-1,O=acme`. */
export function nameText(name: readonly NameAttribute[]): string {
  return name.map(([type, value]) => `${type}=${escaped(value)}`).reverse().join(",");
}

/**
 * Returns the name of a certificate for messages: its subject. If that has no common name, as with
 * cert-manager and SPIFFE, the first URI or DNS name is added, or else the fingerprint.
 */
export function certificateName({ subject, extensions, raw }: Certificate): string {
  const name = nameText(subject);
  if (subject.some(([type]) => type === "CN")) return name;
  const [uri] = extensions.uris;
  const [dnsName] = extensions.dnsNames;
  const other = uri !== undefined
    ? `URI:${printed(uri)}`
    : dnsName !== undefined
    ? `DNS:${printed(dnsName)}`
    : "";
  if (name === "") return other === "" ? `SHA-256 ${fingerprint256(raw)}` : other;
  return other === "" ? name : `${name} (${other})`;
}

/**
 * SHA-256 of a certificate, upper-case hexadecimal with colons, as `openssl x509 -fingerprint -sha256` prints
 * it.
 */
export function fingerprint256(der: Uint8Array): string {
  const hex = createHash("sha256").update(der).digest("hex").toUpperCase();
  return hex.replaceAll(/(..)(?=.)/g, "$1:");
}

function fromPem(text: string): Uint8Array<ArrayBuffer> {
  const [block] = readPem(text);
  if (block === undefined) throw new SyntaxError("PEM: there is no block");
  if (block.fault !== undefined) throw new SyntaxError(`PEM: the block ${block.fault}`);
  return block.content;
}

/** Reads a name (RFC 5280, 4.1.2.4). */
export function readName(rdns: DerReader): NameAttribute[] {
  const name: NameAttribute[] = [];
  while (!rdns.done) {
    const rdn = rdns.enter(Tag.set);
    while (!rdn.done) {
      const attribute = rdn.enter(Tag.sequence);
      const oid = oidText(attribute.next(Tag.oid).content);
      name.push([ATTRIBUTES[oid] ?? oid, readText(attribute)]);
    }
  }
  return name;
}

const BMP_STRING = 0x1e;
/** Keeps a byte order mark, because dropping it would make two different names equal. */
const utf8 = new TextDecoder("utf-8", { ignoreBOM: true });

function readText(reader: DerReader): string {
  const { tag, content } = reader.next();
  return tag === BMP_STRING
    ? new TextDecoder("utf-16be", { ignoreBOM: true }).decode(content)
    : utf8.decode(content);
}

/** UTCTime `YYMMDDHHMMSSZ` (from 1950 on) or GeneralizedTime `YYYYMMDDHHMMSSZ`. */
export function readTime(reader: DerReader): Date {
  const { tag, content } = reader.next();
  const text = utf8.decode(content);
  const short = tag === Tag.utcTime;
  const full = short ? `${Number(text.slice(0, 2)) < 50 ? "20" : "19"}${text}` : text;
  const match = /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)Z$/.exec(full);
  const [, year, month, day, hours, minutes, seconds] = match ?? [];
  const date = new Date(`${year}-${month}-${day}T${hours}:${minutes}:${seconds}Z`);
  // Check by round trip, because `Date` rolls an invalid day such as 30 February over into March.
  const isTime = !Number.isNaN(date.getTime()) &&
    date.toISOString().replaceAll(/\D/g, "").startsWith(full.slice(0, 14));
  if (match === null || !isTime || (!short && tag !== Tag.generalizedTime)) {
    throw new SyntaxError(`X.509: "${printed(text)}" is not a time`);
  }
  return date;
}

function escaped(value: string): string {
  return printed(value, /[,+"\\<>;=]/g);
}

/** Escapes a name for printing, because it comes from a peer and ends up in logs. */
function printed(value: string, special: RegExp = /["\\]/g): string {
  return printable(value.replaceAll(special, "\\$&"));
}

/** Whether two certificates or revocation lists are identical, byte for byte. */
export function isSame(a: { readonly raw: Uint8Array }, b: { readonly raw: Uint8Array }): boolean {
  return hasSameBytes(a.raw, b.raw);
}

/** Hexadecimal digits of a fingerprint or serial number, upper-case, without colons. */
export function hexOf(text: string): string {
  return text.replaceAll(":", "").replace(/^0x/i, "").toUpperCase();
}
