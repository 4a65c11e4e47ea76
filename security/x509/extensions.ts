/**
 * Parses the extensions of certificates and revocation lists that path validation, authorization and
 * revocation use.
 */

import { DerReader, oidText, Tag } from "./der.ts";
import {
  DNS_NAME,
  type GeneralName,
  type NameConstraints,
  readGeneralNames,
  readNameConstraints,
  URI,
} from "./general_names.ts";

/** Parsed extensions of a certificate. */
export interface Extensions {
  /** URIs of the subject alternative names, such as SPIFFE ids. */
  readonly uris: readonly string[];
  /** DNS names of the subject alternative names. */
  readonly dnsNames: readonly string[];
  /** All subject alternative names. */
  readonly names: readonly GeneralName[];
  /** Whether this is a CA certificate (basic constraints). */
  readonly isCa: boolean;
  /** Maximum number of intermediate CAs below this one; undefined for no limit. */
  readonly pathLength: number | undefined;
  /** Extended key usages as dotted OIDs; undefined if any usage is allowed. */
  readonly usages: readonly string[] | undefined;
  /**
   * Whether the key usage allows signing TLS handshakes (digitalSignature); true if there is no key usage.
   */
  readonly signsHandshakes: boolean;
  /** Whether the key usage allows signing certificates; true if there is no key usage. */
  readonly signsCertificates: boolean;
  /** Whether the key usage allows signing revocation lists; true if there is no key usage. */
  readonly signsCrls: boolean;
  /** Constraints on the names in certificates below this CA; undefined if there are none. */
  readonly nameConstraints: NameConstraints | undefined;
  /** Dotted OIDs of the critical extensions that the TLS layer does not know, and must therefore refuse. */
  readonly unknownCritical: readonly string[];
}

/** One extension with its value unparsed. */
export interface Extension {
  /** Dotted object identifier. */
  readonly oid: string;
  /** Whether a parser that does not know the extension must refuse the certificate. */
  readonly critical: boolean;
  /** Value, DER. */
  readonly value: Uint8Array;
}

const SUBJECT_ALT_NAME = "2.5.29.17";
const BASIC_CONSTRAINTS = "2.5.29.19";
const KEY_USAGE = "2.5.29.15";
const EXTENDED_KEY_USAGE = "2.5.29.37";
const NAME_CONSTRAINTS = "2.5.29.30";
/**
 * OID of the CRL distribution points extension. This package does not use it, but rustls knows it, so a
 * certificate may mark it as critical.
 */
const REVOCATION_LIST_POINTS = "2.5.29.31";

/** DER tag (constructed `[3]`) of a certificate's list of extensions. */
const CERTIFICATE_EXTENSIONS = Tag.context | 3;
/** Masks for the first byte of the key usage extension: bits 0, 5 and 6, counted from the left. */
const DIGITAL_SIGNATURE = 0x80;
const KEY_CERT_SIGN = 0x04;
const CRL_SIGN = 0x02;

const ascii = new TextDecoder("utf-8", { ignoreBOM: true });

/** Parses the extensions. `rest` is positioned after the certificate's public key. */
export function readExtensions(rest: DerReader): Extensions {
  const names: GeneralName[] = [];
  const unknownCritical: string[] = [];
  let isCa = false;
  let pathLength: number | undefined;
  let usages: string[] | undefined;
  let nameConstraints: NameConstraints | undefined;
  let keyUsage = DIGITAL_SIGNATURE | KEY_CERT_SIGN | CRL_SIGN;
  while (!rest.done && rest.peek() !== CERTIFICATE_EXTENSIONS) rest.next(); // unique identifiers
  const all = rest.done ? [] : extensionList(rest.enter(CERTIFICATE_EXTENSIONS).enter(Tag.sequence));
  for (const { oid, critical, value } of all) {
    if (oid === SUBJECT_ALT_NAME) {
      for (const name of readGeneralNames(new DerReader(value).enter(Tag.sequence))) names.push(name);
    } else if (oid === BASIC_CONSTRAINTS) {
      const constraints = new DerReader(value).enter(Tag.sequence);
      isCa = constraints.peek() === Tag.boolean && constraints.next().content[0] !== 0;
      if (!constraints.done) pathLength = smallInteger(constraints.next(Tag.integer).content);
    } else if (oid === KEY_USAGE) {
      keyUsage = new DerReader(value).next(Tag.bitString).content[1] ?? 0;
    } else if (oid === EXTENDED_KEY_USAGE) {
      const all = new DerReader(value).enter(Tag.sequence);
      usages = [];
      while (!all.done) usages.push(oidText(all.next(Tag.oid).content));
    } else if (oid === NAME_CONSTRAINTS) {
      nameConstraints = readNameConstraints(value);
    } else if (critical && oid !== REVOCATION_LIST_POINTS) {
      unknownCritical.push(oid);
    }
  }
  const signsHandshakes = (keyUsage & DIGITAL_SIGNATURE) !== 0;
  const signsCertificates = (keyUsage & KEY_CERT_SIGN) !== 0;
  const signsCrls = (keyUsage & CRL_SIGN) !== 0;
  return {
    uris: stringsOf(names, URI),
    dnsNames: stringsOf(names, DNS_NAME),
    names,
    isCa,
    pathLength,
    usages,
    signsHandshakes,
    signsCertificates,
    signsCrls,
    nameConstraints,
    unknownCritical,
  };
}

function stringsOf(names: readonly GeneralName[], kind: number): string[] {
  return names.filter(({ tag }) => tag === kind).map(({ content }) => ascii.decode(content));
}

function smallInteger(content: Uint8Array): number {
  return content.reduce((number, byte) => number * 256 + byte, 0);
}

/** Splits a DER sequence into its extensions. */
export function extensionList(list: DerReader): Extension[] {
  const found: Extension[] = [];
  while (!list.done) {
    const extension = list.enter(Tag.sequence);
    const oid = oidText(extension.next(Tag.oid).content);
    const critical = extension.peek() === Tag.boolean && extension.next().content[0] !== 0;
    found.push({ oid, critical, value: extension.next(Tag.octetString).content });
  }
  return found;
}
