/**
 * Key usages and extended key usages of certificates and their CAs, judged by `openssl verify -purpose` and
 * by this package. Where OpenSSL is milder, RFC 8446 or RFC 5280 is stricter, and the case says so.
 */

import { assertEquals } from "@std/assert";
import { findPath, type Purpose } from "../../security/x509/path_validation.ts";
import { parseCertificate } from "../../security/x509/certificate.ts";
import { der, derBitString, Tag } from "../../security/x509/der.ts";
import { derExtension } from "../../security/x509/issue_certificate.ts";
import {
  basicConstraints,
  certificatePem,
  CLIENT_AUTH,
  extendedKeyUsage,
  keyUsage,
  OddCa,
  SERVER_AUTH,
} from "../support/pki/odd_certificates.ts";
import { runToEnd } from "../support/processes.ts";

/** Extensions, and whether OpenSSL takes them where this package may not: the reason. */
type Usage = readonly [extensions: readonly Uint8Array[] | null, stricter?: string];

const BOTH = extendedKeyUsage(SERVER_AUTH, CLIENT_AUTH);
const ANY = "2.5.29.37.0";
const EMAIL = "1.3.6.1.5.5.7.3.4";
const SIGNING = "RFC 8446, 4.4.2.2: a certificate with a key usage must have digitalSignature";
const NO_CONSTRAINTS = "RFC 5280, 4.2.1.9: without basic constraints no key may verify certificates";

/** Names of bits, from the left. */
const BITS = [
  "digitalSignature",
  "nonRepudiation",
  "keyEncipherment",
  "dataEncipherment",
  "keyAgreement",
  "keyCertSign",
  "cRLSign",
  "encipherOnly",
] as const;

function bits(...names: readonly (typeof BITS[number])[]): Uint8Array {
  return keyUsage(names.reduce((sum, name) => sum | 0x80 >> BITS.indexOf(name), 0), 0);
}

/** The same key usage, and its holder may pass over it. */
function notCritical(names: number): Uint8Array {
  return derExtension("2.5.29.15", false, derBitString(0, Uint8Array.of(names)));
}

const leaf = (...extensions: readonly Uint8Array[]) => [basicConstraints(false), ...extensions];
const ca = (...extensions: readonly Uint8Array[]) => [basicConstraints(true), ...extensions];

const LEAVES: Readonly<Record<string, Usage>> = {
  "no extensions": [null],
  "no key usage": [leaf(BOTH)],
  "a key usage without a bit": [leaf(keyUsage(0, 7), BOTH)],
  "digitalSignature": [leaf(bits("digitalSignature"), BOTH)],
  "digitalSignature, not critical": [leaf(notCritical(0x80), BOTH)],
  "digitalSignature and keyEncipherment": [leaf(bits("digitalSignature", "keyEncipherment"), BOTH)],
  "nonRepudiation": [leaf(bits("nonRepudiation"), BOTH)],
  "nonRepudiation, not critical": [leaf(notCritical(0x40), BOTH)],
  "keyEncipherment": [leaf(bits("keyEncipherment"), BOTH), SIGNING],
  "keyEncipherment, not critical": [leaf(notCritical(0x20), BOTH), SIGNING],
  "dataEncipherment": [leaf(bits("dataEncipherment"), BOTH)],
  "keyAgreement": [leaf(bits("keyAgreement"), BOTH), SIGNING],
  "keyAgreement and decipherOnly": [
    leaf(derExtension("2.5.29.15", true, derBitString(7, Uint8Array.of(8, 0x80))), BOTH),
    SIGNING,
  ],
  "keyCertSign": [leaf(bits("keyCertSign"), BOTH)],
  "cRLSign": [leaf(bits("cRLSign"), BOTH)],
  "cRLSign, not critical": [leaf(notCritical(0x02), BOTH)],
  "no extended key usage": [leaf(bits("digitalSignature"))],
  "serverAuth": [leaf(extendedKeyUsage(SERVER_AUTH))],
  "clientAuth": [leaf(extendedKeyUsage(CLIENT_AUTH))],
  "clientAuth, critical": [
    leaf(
      derExtension(
        "2.5.29.37",
        true,
        der(Tag.sequence, der(Tag.oid, Uint8Array.fromHex("2b06010505070302"))),
      ),
    ),
  ],
  "anyExtendedKeyUsage": [leaf(extendedKeyUsage(ANY))],
  "anyExtendedKeyUsage and serverAuth": [leaf(extendedKeyUsage(ANY, SERVER_AUTH))],
  "emailProtection": [leaf(extendedKeyUsage(EMAIL))],
  "emailProtection and clientAuth": [leaf(extendedKeyUsage(EMAIL, CLIENT_AUTH))],
  "clientAuth, and nonRepudiation": [leaf(bits("nonRepudiation"), extendedKeyUsage(CLIENT_AUTH))],
};

/** Of CAs, between or trusted. */
const CAS: Readonly<Record<string, Usage>> = {
  "no key usage": [ca()],
  "keyCertSign": [ca(bits("keyCertSign"))],
  "keyCertSign, not critical": [ca(notCritical(0x04))],
  "keyCertSign and cRLSign": [ca(bits("keyCertSign", "cRLSign"))],
  "cRLSign": [ca(bits("cRLSign"))],
  "cRLSign, not critical": [ca(notCritical(0x02))],
  "digitalSignature": [ca(bits("digitalSignature"))],
  "all but keyCertSign": [ca(keyUsage(0xfb, 0))],
  "keyCertSign, and no CA": [leaf(bits("keyCertSign"))],
  "keyCertSign without basic constraints": [[bits("keyCertSign")], NO_CONSTRAINTS],
  "neither": [[BOTH]],
  "serverAuth": [ca(extendedKeyUsage(SERVER_AUTH))],
  "clientAuth": [ca(extendedKeyUsage(CLIENT_AUTH))],
  "both": [ca(BOTH)],
  "anyExtendedKeyUsage": [ca(extendedKeyUsage(ANY))],
  "emailProtection": [ca(extendedKeyUsage(EMAIL))],
};

interface Judged {
  readonly what: string;
  readonly stricter: string | undefined;
  /** The certificate, and what stands between it and the trusted CA. */
  readonly chain: readonly Uint8Array[];
  readonly trusted: Uint8Array;
}

async function cases(): Promise<Judged[]> {
  const root = await OddCa.make("root");
  const judged: Judged[] = [];
  for (const [what, [extensions, stricter]] of Object.entries(LEAVES)) {
    const { cert } = await root.issue({ extensions });
    judged.push({ what: `a role's: ${what}`, stricter, chain: [cert], trusted: root.cert });
  }
  for (const [what, [extensions, stricter]] of Object.entries(CAS)) {
    const middle = await root.intermediate(`middle, ${what}`, { extensions });
    const chain = [(await middle.issue()).cert, middle.cert];
    judged.push({ what: `a CA's between: ${what}`, stricter, chain, trusted: root.cert });
    const top = await OddCa.make(`top, ${what}`, { extensions });
    judged.push({
      what: `a trusted CA's: ${what}`,
      stricter,
      chain: [(await top.issue()).cert],
      trusted: top.cert,
    });
  }
  return judged;
}

/** What `openssl verify` says of each, in one run. */
async function opensslSays(judged: readonly Judged[], purpose: Purpose): Promise<boolean[]> {
  const folder = await Deno.makeTempDir({ prefix: "dask-usages-" });
  try {
    const write = async (name: string, certificates: readonly Uint8Array[]): Promise<string> => {
      await Deno.writeTextFile(`${folder}/${name}`, certificates.map(certificatePem).join(""));
      return `${folder}/${name}`;
    };
    const files = await Promise.all(judged.map(({ chain }, at) => write(`leaf-${at}`, chain.slice(0, 1))));
    const { stdout } = await runToEnd({
      command: [
        "openssl",
        ...["verify", "-purpose", `ssl${purpose}`],
        ...["-CAfile", await write("trusted", judged.map(({ trusted }) => trusted))],
        ...["-untrusted", await write("between", judged.flatMap(({ chain }) => chain.slice(1)))],
        ...files,
      ],
    });
    return files.map((file) => stdout.split("\n").includes(`${file}: OK`));
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

for (const purpose of ["client", "server"] as const) {
  Deno.test(`findPath checks the key usages of a ${purpose}'s certificate and its CAs as OpenSSL does, or more strictly per RFC`, async () => {
    const judged = await cases();
    const theirs = await opensslSays(judged, purpose);
    for (const [at, { what, stricter, chain, trusted }] of judged.entries()) {
      const demands = { now: new Date(), purpose };
      const ours = findPath(chain.map(parseCertificate), [parseCertificate(trusted)], demands) !== undefined;
      assertEquals(ours, theirs[at] === true && stricter === undefined, what);
    }
    assertEquals(new Set(theirs), new Set([true, false]));
  });
}
