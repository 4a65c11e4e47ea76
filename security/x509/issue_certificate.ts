/**
 * Creates certificates, for {@linkcode Security.temporary} and for tests. It is written here because the
 * existing libraries bring twenty packages and a polyfill. It signs with Web Crypto, and does not validate
 * the contents.
 */

import { der, derBitString, derInteger, derOid, Tag } from "./der.ts";
import { pem } from "./pem.ts";

/** A key pair whose private key can be exported. */
export type KeyPair = CryptoKeyPair;

/** The CA that signs a certificate. */
export interface Issuer {
  /** The issuer's name: attributes, or the DER subject of an existing CA certificate. */
  readonly name: readonly (readonly [type: string, value: string])[] | Uint8Array;
  /** The issuer's key pair. */
  readonly keys: KeyPair;
  /** Key identifier in the issuer's certificate. @default {SHA-1 of the key} */
  readonly keyId?: Uint8Array;
}

/** Contents of a certificate. */
export interface CertificateContent {
  /** The subject's name, in the same forms as an issuer's. */
  readonly subject: Issuer["name"];
  /** The subject's public key. */
  readonly publicKey: CryptoKey;
  /** The signer; for a self-signed certificate, the subject itself. */
  readonly issuer: Issuer;
  /** Start of the validity period. */
  readonly validFrom: Date;
  /** End of the validity period. */
  readonly validTo: Date;
  /** Whether this is a CA certificate. @default {false} */
  readonly ca?: boolean;
  /** Maximum number of intermediate CAs below this CA. @default No limit */
  readonly pathLength?: number;
  /** X.509 version. A v1 certificate has no version field and no extensions. @default {3} */
  readonly version?: 1 | 3;
  /** DNS names. */
  readonly dnsNames?: readonly string[];
  /** IP addresses. */
  readonly ipAddresses?: readonly string[];
  /** URIs, such as SPIFFE ids. */
  readonly uris?: readonly string[];
  /** Extended key usages. @default Both usages, or none for a CA */
  readonly usages?: readonly ("serverAuth" | "clientAuth")[];
}

/** The Web Crypto algorithm of all keys that this module creates. */
export const ECDSA = { name: "ECDSA", namedCurve: "P-256" } as const;

/** ECDSA with SHA-256, the only signature algorithm that this module uses. */
export const SIGNATURE_ALGORITHM: Uint8Array = der(Tag.sequence, derOid("1.2.840.10045.4.3.2"));

const OID = {
  basicConstraints: "2.5.29.19",
  keyUsage: "2.5.29.15",
  subjectAltName: "2.5.29.17",
  extendedKeyUsage: "2.5.29.37",
  subjectKeyIdentifier: "2.5.29.14",
  authorityKeyIdentifier: "2.5.29.35",
  serverAuth: "1.3.6.1.5.5.7.3.1",
  clientAuth: "1.3.6.1.5.5.7.3.2",
} as const;

const NAME_OIDS: Readonly<Record<string, string>> = { CN: "2.5.4.3", O: "2.5.4.10", OU: "2.5.4.11" };

/** DER tag (`[0]`) of the key id inside an authority key identifier. */
const KEY_ID = 0x80;
/** DER tags (`[2]`, `[6]` and `[7]`) of the kinds of subject alternative name. */
const DNS_NAME = 0x82;
const URI = 0x86;
const IP_ADDRESS = 0x87;

const encoder = new TextEncoder();

/** Generates a P-256 key pair. */
export async function makeKeys(): Promise<KeyPair> {
  return await crypto.subtle.generateKey(ECDSA, true, ["sign", "verify"]);
}

/** Exports a private key as PKCS#8 PEM. */
export async function keyPem(keys: KeyPair): Promise<string> {
  return pem("PRIVATE KEY", new Uint8Array(await crypto.subtle.exportKey("pkcs8", keys.privateKey)));
}

/** Creates and signs a certificate, and returns it as PEM. */
export async function makeCertificate(content: CertificateContent): Promise<string> {
  const publicKey = await spki(content.publicKey);
  const v3 = (content.version ?? 3) === 3;
  const tbs = der(
    Tag.sequence,
    ...v3 ? [der(Tag.context, derInteger(Uint8Array.of(2)))] : [],
    derInteger(serialNumber()),
    SIGNATURE_ALGORITHM,
    derName(content.issuer.name),
    der(Tag.sequence, derTime(content.validFrom), derTime(content.validTo)),
    derName(content.subject),
    publicKey,
    ...v3 ? [der(Tag.context | 3, der(Tag.sequence, ...await extensions(content, publicKey)))] : [],
  );
  return pem("CERTIFICATE", await signed(tbs, content.issuer));
}

/**
 * Signs the to-be-signed part of a certificate or revocation list, and returns the complete DER structure.
 */
export async function signed(tbs: Uint8Array<ArrayBuffer>, issuer: Issuer): Promise<Uint8Array<ArrayBuffer>> {
  const signature = await crypto.subtle.sign({ name: "ECDSA", hash: "SHA-256" }, issuer.keys.privateKey, tbs);
  return der(
    Tag.sequence,
    tbs,
    SIGNATURE_ALGORITHM,
    derBitString(0, ecdsaSignature(new Uint8Array(signature))),
  );
}

async function extensions(
  content: CertificateContent,
  publicKey: Uint8Array<ArrayBuffer>,
): Promise<Uint8Array[]> {
  const {
    ca = false,
    pathLength,
    dnsNames = [],
    ipAddresses = [],
    uris = [],
    usages = ca ? [] : ["serverAuth", "clientAuth"],
  } = content;
  const { keys, keyId: issuerKeyId = await keyIdOf(await spki(keys.publicKey)) } = content.issuer;
  // A CA gets keyCertSign and cRLSign (bits 5 and 6, counted from the left). Any other certificate gets
  // digitalSignature (bit 0).
  const keyUsage = ca ? derBitString(1, Uint8Array.of(0x06)) : derBitString(7, Uint8Array.of(0x80));
  const all = [
    derExtension(
      OID.basicConstraints,
      true,
      der(
        Tag.sequence,
        ...ca ? [der(Tag.boolean, Uint8Array.of(0xff))] : [],
        ...pathLength === undefined ? [] : [derInteger(Uint8Array.of(pathLength))],
      ),
    ),
    derExtension(OID.keyUsage, true, keyUsage),
    derExtension(OID.subjectKeyIdentifier, false, der(Tag.octetString, await keyIdOf(publicKey))),
    derExtension(OID.authorityKeyIdentifier, false, der(Tag.sequence, der(KEY_ID, issuerKeyId))),
  ];
  if (usages.length > 0) {
    all.push(
      derExtension(
        OID.extendedKeyUsage,
        false,
        der(Tag.sequence, ...usages.map((usage) => derOid(OID[usage]))),
      ),
    );
  }
  if (dnsNames.length + ipAddresses.length + uris.length > 0) {
    const names = [
      ...dnsNames.map((dnsName) => der(DNS_NAME, encoder.encode(dnsName))),
      ...ipAddresses.map((address) => der(IP_ADDRESS, ipBytes(address))),
      ...uris.map((uri) => der(URI, encoder.encode(uri))),
    ];
    all.push(derExtension(OID.subjectAltName, false, der(Tag.sequence, ...names)));
  }
  return all;
}

/**
 * Returns the 4 or 16 bytes of an IP address.
 *
 * @throws {TypeError} If `address` is not an IP address.
 */
export function ipBytes(address: string): Uint8Array {
  if (/^\d+(\.\d+){3}$/.test(address)) {
    const bytes = address.split(".").map(Number);
    if (bytes.every((byte) => byte < 256)) return Uint8Array.from(bytes);
  }
  // The URL parser accepts every IPv6 notation, and normalizes it to hexadecimal groups.
  const host = address.includes(":") ? URL.parse(`http://[${address}]`)?.hostname : undefined;
  if (host === undefined) throw new TypeError(`"${address}" is not an IP address`);
  const [head = [], tail = []] = host.slice(1, -1).split("::").map((part) =>
    part === "" ? [] : part.split(":")
  );
  const zeros = Array.from({ length: 8 - head.length - tail.length }, () => "0");
  const groups = [...head, ...zeros, ...tail].map((group) => parseInt(group, 16));
  return Uint8Array.from(groups.flatMap((group) => [group >> 8, group & 0xff]));
}

async function spki(key: CryptoKey): Promise<Uint8Array<ArrayBuffer>> {
  return new Uint8Array(await crypto.subtle.exportKey("spki", key));
}

/** Returns a key identifier. It is not a signature, so SHA-1 is sufficient (RFC 5280, 4.2.1.2). */
export async function keyIdOf(publicKey: Uint8Array<ArrayBuffer>): Promise<Uint8Array<ArrayBuffer>> {
  return new Uint8Array(await crypto.subtle.digest("SHA-1", publicKey));
}

/** Encodes one certificate extension. */
export function derExtension(oid: string, critical: boolean, value: Uint8Array): Uint8Array {
  const flag = critical ? [der(Tag.boolean, Uint8Array.of(0xff))] : [];
  return der(Tag.sequence, derOid(oid), ...flag, der(Tag.octetString, value));
}

/** Encodes a distinguished name. */
export function derName(attributes: Issuer["name"]): Uint8Array {
  if (attributes instanceof Uint8Array) return attributes;
  return der(
    Tag.sequence,
    ...attributes.map(([type, value]) => {
      const oid = NAME_OIDS[type];
      if (oid === undefined) throw new TypeError(`Cannot write the name attribute "${type}"`);
      return der(Tag.set, der(Tag.sequence, derOid(oid), der(Tag.utf8String, encoder.encode(value))));
    }),
  );
}

/** UTCTime up to 2049, GeneralizedTime after it (RFC 5280, 4.1.2.5). */
export function derTime(date: Date): Uint8Array {
  const digits = date.toISOString().replaceAll(/[-:T]/g, "").slice(0, 14);
  return date.getUTCFullYear() < 2050
    ? der(Tag.utcTime, encoder.encode(`${digits.slice(2)}Z`))
    : der(Tag.generalizedTime, encoder.encode(`${digits}Z`));
}

function serialNumber(): Uint8Array {
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  bytes[0] = ((bytes[0] ?? 0) & 0x7f) | 0x40; // positive, and always 16 bytes
  return bytes;
}

/**
 * Converts an ECDSA signature from Web Crypto's concatenated r and s to the DER sequence of X.509 and TLS.
 */
export function ecdsaSignature(raw: Uint8Array): Uint8Array {
  const half = raw.length / 2;
  return der(Tag.sequence, derInteger(raw.subarray(0, half)), derInteger(raw.subarray(half)));
}
