/**
 * Subtly malformed certificates of one role, each with its expected outcome. They are made by a CA that signs
 * anything, or by an attacker who has the certificate but neither key.
 */

import { der, derBitString, derOid, Tag } from "../../../security/x509/der.ts";
import { derExtension, type KeyPair } from "../../../security/x509/issue_certificate.ts";
import {
  alternativeNames,
  basicConstraints,
  certificateParts,
  CLIENT_AUTH,
  ECDSA_SHA256,
  extendedKeyUsage,
  keyUsage,
  leafExtensions,
  NULL,
  type OddCa,
  type OddParts,
  publicKeyOf,
  SERVER_AUTH,
  validity,
} from "./odd_certificates.ts";
import { concat } from "../tls/raw_tls.ts";

const U = (...bytes: readonly number[]): Uint8Array => Uint8Array.of(...bytes);
const version = (...content: readonly Uint8Array[]): OddParts => ({ version: der(Tag.context, ...content) });
const integer = (...bytes: readonly number[]): Uint8Array => der(Tag.integer, U(...bytes));
const utc = (text: string): Uint8Array => der(Tag.utcTime, new TextEncoder().encode(text));
const generalized = (text: string): Uint8Array => der(Tag.generalizedTime, new TextEncoder().encode(text));
const times = (...parts: readonly Uint8Array[]): OddParts => ({ validity: der(Tag.sequence, ...parts) });
const P256 = der(Tag.sequence, derOid("1.2.840.10045.2.1"), derOid("1.2.840.10045.3.1.7"));

/** The expected outcome when its owner presents a certificate. */
interface OddVerdict {
  /** The reason for its refusal; undefined if it is accepted. */
  readonly refused?: RegExp;
  /** Set if it is harmless, but the TLS layer accepts it only from a server, or only from a client. */
  readonly isBorderline?: true;
}

const HARMLESS: OddVerdict = {};
/** The TLS layer refuses it. */
const REFUSED: OddVerdict = { refused: /can't be verified/ };

type Group<T> = readonly [verdict: OddVerdict, cases: Readonly<Record<string, T>>];

/** What a CA may sign. */
function signed(publicKey: Uint8Array): readonly Group<OddParts>[] {
  const point = publicKey.subarray(26);
  const key = (...parts: readonly Uint8Array[]): OddParts => ({ publicKey: der(Tag.sequence, ...parts) });
  const leaf = (...extensions: readonly Uint8Array[]): OddParts => ({
    extensions: [...leafExtensions(), ...extensions],
  });
  const only = (...extensions: readonly Uint8Array[]): OddParts => ({ extensions });
  const usages = extendedKeyUsage(SERVER_AUTH, CLIENT_AUTH);
  const constraints = (...parts: readonly Uint8Array[]): OddParts =>
    only(derExtension("2.5.29.19", true, der(Tag.sequence, ...parts)), usages);
  return [
    [HARMLESS, {
      "as it should be": {},
      "negative serial number": { serial: integer(0x80, 1) },
      "serial number 0": { serial: integer(0) },
      "empty serial number": { serial: integer() },
      "serial number of 21 bytes": { serial: integer(1, ...new Uint8Array(20)) },
      "serial number with zeros in front": { serial: integer(0, 0, 5) },
      "v3 without extensions": { extensions: null },
      "empty list of extensions": only(),
      "unknown extension full of nonsense": leaf(derExtension("1.2.3.4", false, U(0xff))),
      "CA:FALSE in so many words": constraints(der(Tag.boolean, U(0))),
      "times of four digits, before 2050": times(
        generalized("20200101000000Z"),
        generalized("20400101000000Z"),
      ),
      "times until the end of time": times(utc("200101000000Z"), generalized("99991231235959Z")),
      "a compressed key": key(
        P256,
        derBitString(0, U(2 + (point.at(-1) ?? 0) % 2, ...point.subarray(1, 33))),
      ),
      "no name": { subject: der(Tag.sequence) },
      "key usage with nine unused bits": only(keyUsage(0x80, 9), usages),
      "no alternative name in its list": leaf(alternativeNames()),
    }],
    [
      { isBorderline: true },
      {
        "a NULL behind the version": version(integer(2), NULL),
        "two versions": version(integer(2), integer(2)),
        "an alternative name of no kind": leaf(alternativeNames(der(0x89, U(1)))),
        "an alternative name that is text": leaf(alternativeNames(der(Tag.utf8String, U(0x61)))),
      },
    ],
    [REFUSED, {
      "unknown critical extension": leaf(derExtension("1.2.3.4", true, NULL)),
      "an algorithm with a NULL": { algorithm: der(Tag.sequence, derOid("1.2.840.10045.4.3.2"), NULL) },
      "a key with a NULL for its curve": key(
        der(Tag.sequence, derOid("1.2.840.10045.2.1"), derOid("1.2.840.10045.3.1.7"), NULL),
        derBitString(0, point),
      ),
      "a key on a curve of its own": key(
        der(Tag.sequence, derOid("1.2.840.10045.2.1"), der(Tag.sequence, integer(1))),
        derBitString(0, point),
      ),
      "a key of no known kind": key(der(Tag.sequence, derOid("1.2.3.4")), derBitString(0, U(1, 2, 3))),
    }],
    [
      { refused: /does not lead to the CA in "tlsCaFile"/ },
      { "CA:TRUE": only(basicConstraints(true), usages) },
    ],
    [
      { refused: /has expired/ },
      { "times that end before they begin": times(utc("400101000000Z"), utc("200101000000Z")) },
    ],
    [
      { refused: /can't be read: DER: expected tag 49/ },
      { "a name that is none": { subject: der(Tag.sequence, NULL) } },
    ],
    [{ refused: /is X\.509 v1/ }, { "v1": { version: null, extensions: null } }],
    [
      { refused: /is X\.509 v[24]/ },
      {
        "v2": { ...version(integer(1)), extensions: null },
        "v4": version(integer(3)),
        "version 00 02": version(integer(0, 2)),
        "version 01 02": version(integer(1, 2)),
        "version ff 02": version(integer(0xff, 2)),
      },
    ],
    [REFUSED, {
      "long length of the version": { version: U(Tag.context, 0x81, 3, 2, 1, 2) },
      "long length of the key": { publicKey: U(Tag.sequence, 0x81, ...publicKey.subarray(1)) },
      "issuer's unique id": { behindKey: der(0x81, U(0, 1)) },
      "subject's unique id": { behindKey: der(0x82, U(0, 1)) },
      "unique ids, no extensions": {
        behindKey: concat(der(0x81, U(0, 1)), der(0x82, U(0, 1))),
        extensions: null,
      },
      "NULL behind the extensions": { behindExtensions: NULL },
      "[4] behind the extensions": { behindExtensions: der(0xa4, NULL) },
      "two lists of extensions": {
        extensionsField: der(Tag.context | 3, der(Tag.sequence, ...leafExtensions()), der(Tag.sequence)),
      },
      "something behind an extension": leaf(
        der(Tag.sequence, derOid("1.2.3.4"), der(Tag.octetString, NULL), NULL),
      ),
      "basic constraints twice": leaf(basicConstraints(false)),
      "extended key usage twice": leaf(extendedKeyUsage(SERVER_AUTH)),
    }],
    [
      { refused: /may not sign handshakes/ },
      { "key usage of no bits": only(derExtension("2.5.29.15", true, derBitString(0, U())), usages) },
    ],
    [REFUSED, {
      "CA:01": constraints(der(Tag.boolean, U(1))),
      "a path length of two bytes": constraints(der(Tag.boolean, U(0xff)), integer(1, 0)),
      "something behind a path length": constraints(der(Tag.boolean, U(0)), integer(1), NULL),
      "critical 01": only(
        der(
          Tag.sequence,
          derOid("2.5.29.19"),
          der(Tag.boolean, U(1)),
          der(Tag.octetString, der(Tag.sequence)),
        ),
        usages,
      ),
      "no extended key usage in its list": only(basicConstraints(false), extendedKeyUsage()),
      "extended key usage that is text": only(
        derExtension("2.5.29.37", false, der(Tag.sequence, der(Tag.utf8String))),
      ),
      "a third time": { validity: der(Tag.sequence, validity().subarray(2), NULL) },
      "another algorithm outside": { outerAlgorithm: der(Tag.sequence, derOid("1.2.840.10045.4.3.3")) },
    }],
    [
      { refused: /did not prove that it has the private key/ },
      {
        "a key with a NULL behind it": key(publicKey.subarray(2), NULL),
        "a key with an unused bit": key(P256, derBitString(1, point)),
        "a key that is bytes": key(P256, der(Tag.octetString, point)),
        "a key of no bits": key(P256, der(Tag.bitString)),
        "no key": key(),
      },
    ],
    [REFUSED, {
      "serial number that is bytes": { serial: der(Tag.octetString, U(5)) },
      "empty field of extensions": { extensionsField: der(Tag.context | 3) },
      "basic constraints that are none": only(derExtension("2.5.29.19", true, U(0xff)), usages),
      "extended key usage that is cut off": only(derExtension("2.5.29.37", false, U(Tag.sequence, 5, 1))),
      "alternative names that are cut off": leaf(derExtension("2.5.29.17", false, U(Tag.sequence, 9))),
      "times without seconds": times(utc("2001010000Z"), utc("4001010000Z")),
      "times with an offset": times(utc("200101000000+0000"), utc("400101000000+0000")),
      "times with a fraction": times(generalized("20200101000000.5Z"), generalized("20400101000000.5Z")),
      "times with 60 seconds": times(utc("200101000060Z"), utc("400101000000Z")),
      "times with a month 13": times(utc("200101000000Z"), utc("401301000000Z")),
      "times with a 30 February": times(utc("200101000000Z"), utc("400230000000Z")),
    }],
  ];
}

/** What anybody can make of somebody else's certificate, whose signature stays good. */
function retouched(cert: Uint8Array): readonly Group<Uint8Array>[] {
  const { body, algorithm, signature } = certificateParts(cert);
  const whole = (...parts: readonly Uint8Array[]): Uint8Array => der(Tag.sequence, body, ...parts);
  const content = cert.subarray(4);
  return [
    [REFUSED, {
      "NULL behind it": concat(cert, NULL),
      "itself behind it": concat(cert, cert),
      "an element more": der(Tag.sequence, content, NULL),
      "a length of three bytes": concat(U(Tag.sequence, 0x83, 0), cert.subarray(2)),
      "a long length of its signature": whole(
        ECDSA_SHA256,
        U(Tag.bitString, 0x81, signature.length + 1, 0, ...signature),
      ),
      "a length without end": concat(U(Tag.sequence, 0x80), content, U(0, 0)),
      "a NULL for its algorithm": whole(
        der(Tag.sequence, algorithm.subarray(2), NULL),
        derBitString(0, signature),
      ),
      "another algorithm": whole(
        der(Tag.sequence, derOid("1.2.840.10045.4.3.3")),
        derBitString(0, signature),
      ),
      "an unused bit of its signature": whole(ECDSA_SHA256, derBitString(1, signature)),
      "a signature that is bytes": whole(ECDSA_SHA256, der(Tag.octetString, U(0), signature)),
      "NULL behind its signature": whole(ECDSA_SHA256, derBitString(0, concat(signature, NULL))),
      "the last byte cut off": cert.subarray(0, -1),
      "three bytes in its place": U(1, 2, 3),
      "nothing in its place": U(),
    }],
  ];
}

/** One of them. */
export interface OddLeaf extends OddVerdict {
  /** What is odd about it. */
  readonly what: string;
  /** DER, or what is sent in its place. */
  readonly cert: Uint8Array;
}

/** All of them, for `keys`. */
export async function oddLeaves(ca: OddCa, keys: KeyPair): Promise<OddLeaf[]> {
  const leaves: OddLeaf[] = [];
  for (const [verdict, cases] of signed(await publicKeyOf(keys))) {
    for (const [what, parts] of Object.entries(cases)) {
      leaves.push({ ...verdict, what, cert: await ca.sign(parts, keys) });
    }
  }
  for (const [verdict, cases] of retouched(await ca.sign({}, keys))) {
    for (const [what, cert] of Object.entries(cases)) leaves.push({ ...verdict, what, cert });
  }
  return leaves;
}
