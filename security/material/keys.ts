/** Parses private keys, and checks that a key is supported and matches its certificate. */

import { createPrivateKey, type KeyObject, sign, verify, X509Certificate } from "node:crypto";
import type { Certificate } from "../x509/certificate.ts";
import { DerReader, Tag } from "../x509/der.ts";
import { pem, type PemBlock } from "../x509/pem.ts";
import { VerificationCache } from "../x509/verification_cache.ts";
import { SecurityError } from "./errors.ts";
import { blockError, type Source } from "./pem.ts";
import { withoutPool } from "../../internal/buffer_pool.ts";
import { asBuffer } from "../../internal/bytes.ts";

/** Lists the supported keys, for error messages. */
const USABLE = "RSA (2048 to 4096 bits), EC (P-256, P-384, P-521) and Ed25519 keys can be used";

/** The `type` values to try with `createPrivateKey`, by PEM label. */
const FORMS: Readonly<Record<string, readonly ("pkcs8" | "pkcs1" | "sec1")[]>> = {
  "PRIVATE KEY": ["pkcs8"],
  "RSA PRIVATE KEY": ["pkcs1", "pkcs8"],
  "EC PRIVATE KEY": ["sec1", "pkcs8"],
};

/**
 * Returns the first private key of a source as PKCS#8 PEM, converting from PKCS#1 or SEC 1 if needed. As in
 * OpenSSL, other PEM blocks are ignored.
 *
 * @param hint Appended to the error message if there is no key. Default: says what a key file must contain.
 * @throws {SecurityError} If there is no usable key. The error has no `cause`, which might quote the key.
 */
export function privateKeyOf(
  source: Source,
  hint: string = `: it must contain a private key in PEM format${source.hint}`,
): string {
  const blocks = source.blocks.filter(({ kind }) => kind.endsWith("PRIVATE KEY"));
  for (const block of blocks) {
    if (block.isEncrypted || block.kind === "ENCRYPTED PRIVATE KEY") {
      throw new SecurityError(
        `${source.label} holds an encrypted private key: decrypt it with "openssl pkey -in KEY -out PLAIN-KEY", ` +
          "and let nobody else read the result",
      );
    }
    const key = withoutPool(() => normalKey(block));
    if (key !== undefined) return key;
  }
  const [first] = blocks;
  if (first === undefined) throw new SecurityError(`${source.label} holds no private key${hint}`);
  throw blockError(source.label, first, first.fault ?? `is a private key that can't be read: ${USABLE}`);
}

function normalKey({ kind, content }: PemBlock): string | undefined {
  for (const type of FORMS[kind] ?? []) {
    try {
      const key = createPrivateKey({ key: asBuffer(firstElement(content)), format: "der", type });
      if (kind !== "PRIVATE KEY" && !kind.startsWith(key.asymmetricKeyType?.toUpperCase() ?? "")) continue;
      return pem("PRIVATE KEY", key.export({ type: "pkcs8", format: "der" }));
    } catch {
      // Not in this format; try the next one.
    }
  }
  return undefined;
}

/** Returns the first DER element. Like OpenSSL, we ignore bytes that follow a key. */
function firstElement(content: Uint8Array): Uint8Array {
  return new DerReader(content).next(Tag.sequence).whole;
}

/** Curves that Deno's TLS supports. */
const CURVES: readonly unknown[] = ["prime256v1", "secp384r1", "secp521r1"];
/** RSA key sizes: the minimum that Deno's TLS accepts, and the maximum that `node:crypto` can parse. */
const RSA_BITS = { least: 2048, most: 4096 } as const;

/**
 * Describes the public key of `certificate` if it is unusable for TLS; otherwise returns undefined. Without
 * this check, a listener would start and then refuse every peer.
 */
export function keyProblem(certificate: Certificate): string | undefined {
  let key: KeyObject;
  try {
    key = new X509Certificate(certificate.raw).publicKey;
  } catch {
    return `a key that can't be read; ${USABLE}`; // such as an oversized RSA key
  }
  const { asymmetricKeyType: type = "unknown", asymmetricKeyDetails: details = {} } = key;
  if (type === "ed25519") return undefined;
  if (type === "ec") {
    const { namedCurve: curve = "unknown" } = details;
    return CURVES.includes(curve) ? undefined : `an EC key on the curve ${curve}; ${USABLE}`;
  }
  if (type !== "rsa") return `a key of type ${type}; ${USABLE}`;
  const { modulusLength: bits = 0 } = details;
  return bits >= RSA_BITS.least && bits <= RSA_BITS.most
    ? undefined
    : `an RSA key of ${bits} bits; ${USABLE}`;
}

/** All workers of a local cluster load the same pair, and each test takes 3 ms. */
const matchingPairs = new VerificationCache();

/**
 * Whether `key` is the private key of `certificate`, tested by signing and verifying. Comparing public keys
 * is not enough, because the public key stored in a key file may belong to another private key.
 */
export function keyBelongsTo(key: string, certificate: Certificate): boolean {
  const pair = [new TextEncoder().encode(key), certificate.raw];
  return matchingPairs.passes(pair, () => withoutPool(() => signsFor(key, certificate)));
}

function signsFor(key: string, certificate: Certificate): boolean {
  const { publicKey } = new X509Certificate(certificate.raw);
  const digest = publicKey.asymmetricKeyType === "ed25519" ? null : "sha512"; // P-521 requires SHA-512
  const probe = crypto.getRandomValues(new Uint8Array(32));
  try {
    return verify(digest, probe, publicKey, sign(digest, probe, key));
  } catch {
    return false; // the keys are of different types
  }
}

/** Whether the public key of `certificate` is an RSA key. */
export function isRsa(certificate: Certificate): boolean {
  return new X509Certificate(certificate.raw).publicKey.asymmetricKeyType === "rsa";
}
