import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { madeBy } from "../../tests/support/pki/third_party_certificates.ts";
import {
  certificateParts,
  certificatePem,
  claim,
  NULL,
  OddCa,
} from "../../tests/support/pki/odd_certificates.ts";
import { concat, rawDial, RawServer } from "../../tests/support/tls/raw_tls.ts";
import { dialAs, TestListener } from "../../tests/support/tls/tls_pair.ts";
import { openssl } from "../../tests/support/matrix/openssl.ts";
import { AuthorizationRules } from "../authorization.ts";
import { TlsRefusedError } from "../tls_errors.ts";
import { der, derBitString, derOid, Tag } from "./der.ts";
import { isSignedBy } from "./signatures.ts";
import { fingerprints, twins } from "./malleable_signatures.ts";
import { fingerprint256, parseCertificate } from "./certificate.ts";

const ca = await OddCa.make("our-ca");
const leaked = await ca.issue();
const [twin = new Uint8Array()] = twins(leaked.cert);

const P521 = ["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-521", "-nodes", "-sha512"];

for (
  const [curve, make] of [
    ["P-256", () => Promise.resolve(madeBy("openssl-p256").ca)],
    ["P-384", () => Promise.resolve(madeBy("openssl-p384").ca)],
    ["P-521", () => openssl(...P521, "-subj", "/CN=ca", "-keyout", "/dev/null")],
  ] as const
) {
  Deno.test(`twins finds the other valid signature of a certificate signed with ${curve}`, async () => {
    const signed = parseCertificate(await make());
    const good = twins(signed.raw).filter((one) => isSignedBy(one, signed));
    assertEquals(good.length, 1);
    assertEquals(isSignedBy(signed.raw, signed), true);
  });
}

Deno.test("fingerprints of a certificate and of its twin name both", () => {
  const both = [fingerprint256(leaked.cert), fingerprint256(twin)];
  assertEquals(both.every((one) => fingerprints(leaked.cert).includes(one)), true);
  assertEquals(both.every((one) => fingerprints(twin).includes(one)), true);
});

Deno.test("fingerprints returns a single one for RSA, Ed25519 and malformed certificates", () => {
  for (const id of ["openssl-rsa-2048", "openssl-ed25519"]) {
    assertEquals(fingerprints(parseCertificate(madeBy(id).ca).raw).length, 1);
  }
  assertEquals(fingerprints(Uint8Array.of(1, 2, 3)).length, 1);
});

Deno.test("tlsRevoked by fingerprint holds when the certificate comes back with its other signature", async () => {
  const security = { ...await ca.security(), tlsRevoked: [fingerprint256(leaked.cert)] };
  await using listener = await TestListener.start(security);
  for (const cert of [leaked.cert, twin]) {
    await using server = new RawServer(claim([cert], leaked.keys));
    const error = await assertRejects(() => dialAs(security, server.port), TlsRefusedError);
    assertMatch(error.message, /"CN=scheduler" is revoked by "tlsRevoked"/);
    await rawDial(listener.port, claim([cert], leaked.keys));
    const { reason } = await listener.refusals.next();
    assertMatch(reason.message, /"CN=scheduler" is revoked by "tlsRevoked"/);
  }
  assertEquals(listener.streams.left, []);
});

Deno.test("tlsRevoked by fingerprint holds when a CA also comes in another encoding", async () => {
  const revoked = await ca.intermediate("revoked");
  const { cert, keys } = await revoked.issue();
  const { body, algorithm, signature } = certificateParts(revoked.cert);
  const copies = [
    concat(revoked.cert, NULL),
    concat(Uint8Array.of(Tag.sequence, 0x83, 0), revoked.cert.subarray(2)),
    der(Tag.sequence, body, algorithm, derBitString(0, signature), NULL),
    der(Tag.sequence, body, der(Tag.sequence, algorithm.subarray(2), NULL), derBitString(0, signature)),
    der(Tag.sequence, body, algorithm, derBitString(1, signature)),
  ];
  const security = { ...await ca.security(), tlsRevoked: [fingerprint256(revoked.cert)] };
  await using listener = await TestListener.start(security);
  for (const copy of copies) {
    // The TLS layer uses the original, and ignores the copy.
    const shown = claim([cert, revoked.cert, copy], keys);
    await using server = new RawServer(shown);
    const error = await assertRejects(() => dialAs(security, server.port), TlsRefusedError);
    assertMatch(error.message, /is revoked by "tlsRevoked"/);
    await rawDial(listener.port, shown);
    assertMatch((await listener.refusals.next()).reason.message, /is revoked by "tlsRevoked"/);
  }
  assertEquals(listener.streams.left, []);
});

Deno.test("a fingerprint rule can't be evaded with the other signature", () => {
  const rules = new AuthorizationRules({
    rules: [
      { fingerprint: fingerprint256(leaked.cert), role: "client", access: "observe" },
      { cn: "*", role: "client", access: "administer" },
    ],
  });
  for (const cert of [leaked.cert, twin]) {
    assertEquals(rules.grant(parseCertificate(certificatePem(cert)))?.access, "observe");
  }
});

Deno.test("twins is empty for non-ECDSA and malformed certificates", () => {
  const signed = (oid: string, ...numbers: readonly Uint8Array[]): Uint8Array =>
    der(
      Tag.sequence,
      der(Tag.sequence),
      der(Tag.sequence, derOid(oid)),
      derBitString(0, der(Tag.sequence, ...numbers)),
    );
  const number = (...bytes: readonly number[]) => der(Tag.integer, Uint8Array.from(bytes));
  const ecdsa = "1.2.840.10045.4.3.2";
  assertEquals(twins(signed(ecdsa, number(5), number(1))).length, 3);
  assertEquals(twins(signed("1.2.840.113549.1.1.11", number(5), number(1))), []);
  assertEquals(twins(signed(ecdsa, number(5))), []);
  // A number that only the largest curve has.
  assertEquals(twins(signed(ecdsa, number(5), number(1, ...new Uint8Array(50)))).length, 1);
  const [small = new Uint8Array()] = twins(signed(ecdsa, number(5), number(1)));
  const order = "ffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632550";
  assertEquals(small, signed(ecdsa, number(5), number(0, ...Uint8Array.fromHex(order))));
  assertEquals(
    twins(small).map((one) => one.toHex()).includes(signed(ecdsa, number(5), number(1)).toHex()),
    true,
  );
});

Deno.test("AuthorizationRules hash a certificate once, however many of them have a fingerprint", () => {
  const others = Array.from({ length: 100 }, (_, i) => String(i).padStart(64, "0"));
  const rules = new AuthorizationRules({
    rules: [...others, fingerprint256(twin)].map((fingerprint) => ({ role: "client", fingerprint })),
  });
  let reads = 0;
  const get = () => (reads++, leaked.cert);
  const certificate = Object.defineProperty({ ...parseCertificate(leaked.cert) }, "raw", { get });
  assertEquals([rules.grant(certificate)?.role, reads], ["client", 1]);
});
