import { assert, assertEquals, assertMatch, assertNotEquals, assertRejects } from "@std/assert";
import { createPrivateKey } from "node:crypto";
import { certificatePem, leafExtensions, OddCa } from "../../tests/support/pki/odd_certificates.ts";
import { expired, forgedKey, notYetValid, TestCa } from "../../tests/support/pki/pki.ts";
import { LogWatch } from "../../tests/support/logs.ts";
import { loadTlsContext, TlsContext } from "./tls_context.ts";
import { SecurityError } from "../material/errors.ts";
import { fingerprint256, parseCertificate } from "../x509/certificate.ts";
import { der, Tag } from "../x509/der.ts";
import { derExtension, keyPem } from "../x509/issue_certificate.ts";
import { checkSecurity } from "../security.ts";
import { Security } from "../security.ts";

async function refusal(
  security: Security,
  role: "client" | "scheduler" | "worker" = "client",
): Promise<string> {
  return (await assertRejects(() => loadTlsContext(security, role), SecurityError)).message;
}

/** What a context read from its files. */
function loaded(context: TlsContext): unknown {
  return [TlsContext.material(context), context.chain, context.trust.cas];
}

async function clientOf(
  ca: TestCa,
): Promise<{ tlsCaFile: string; tlsClientCert: string; tlsClientKey: string }> {
  const { cert, key } = await ca.issue("client");
  return { tlsCaFile: ca.pem, tlsClientCert: cert, tlsClientKey: key };
}

Deno.test("loadTlsContext shows each role's own certificate", async () => {
  const security = await Security.temporary();
  for (const role of ["client", "scheduler", "worker"] as const) {
    const context = await loadTlsContext(security, role);
    assertEquals(context.certificate.subject.at(-1), ["CN", role]);
    assertEquals([context.role, context.requireEncryption], [role, true]);
    assertEquals([context.minVersion, context.maxVersion], ["1.2", "1.3"]);
  }
});

Deno.test("loadTlsContext reads files, and the key from the certificate's file in either order", async () => {
  const ca = await TestCa.make();
  const { cert, key } = await ca.issue("client");
  const { cert: otherCert, key: otherKey } = await ca.issue("client");
  const directory = await Deno.makeTempDir();
  try {
    await Deno.writeTextFile(`${directory}/ca.pem`, `some words before\n${ca.pem}`);
    for (const both of [cert + key, key + cert]) {
      await Deno.writeTextFile(`${directory}/both.pem`, both);
      const security = { tlsCaFile: `${directory}/ca.pem`, tlsClientCert: `${directory}/both.pem` };
      const context = await loadTlsContext(security, "client");
      assertEquals(TlsContext.material(context).key, key);
      assertEquals(
        loaded(await loadTlsContext({ ...security, tlsClientCert: both }, "client")),
        loaded(context),
      );
      const other = await loadTlsContext({ ...security, tlsClientCert: otherCert + otherKey }, "client");
      assertNotEquals(loaded(other), loaded(context));
    }
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
});

Deno.test("loadTlsContext takes keys in SEC 1 form", async () => {
  const security = await clientOf(await TestCa.make());
  const key = createPrivateKey(security.tlsClientKey);
  const sec1 = key.export({ type: "sec1", format: "pem" }).toString();
  assertMatch(sec1, /BEGIN EC PRIVATE KEY/);
  const context = await loadTlsContext({ ...security, tlsClientKey: sec1 }, "client");
  assertEquals(TlsContext.material(context).key, security.tlsClientKey);
});

Deno.test("loadTlsContext hides key material from inspection and JSON", async () => {
  const security = await clientOf(await TestCa.make());
  const context = await loadTlsContext(security, "client");
  const line = security.tlsClientKey.split("\n")[1] ?? "";
  assert(line.length > 40);
  for (const text of [Deno.inspect(context, { depth: 10, showHidden: true }), JSON.stringify(context)]) {
    assert(!text.includes(line));
    assert(!text.includes("PRIVATE"));
  }
});

Deno.test("loadTlsContext says which option a role lacks", async () => {
  const ca = await TestCa.make();
  assertEquals(
    await refusal({ tlsCaFile: ca.pem }, "worker"),
    'Security for a worker has no "tlsWorkerCert", only tlsCaFile: a worker needs "tlsCaFile" and "tlsWorkerCert"',
  );
  const { tlsCaFile: _, ...noCa } = await clientOf(ca);
  assertMatch(
    await refusal(noCa),
    /^Security for a client has no "tlsCaFile", only tlsClientCert, tlsClientKey: /,
  );
  assertMatch(await refusal({ requireEncryption: true }), /has no "tlsCaFile": a client needs/);
});

Deno.test("loadTlsContext names the file and the reason when it can't be read", async () => {
  const security = await clientOf(await TestCa.make());
  assertEquals(
    await refusal({ ...security, tlsClientKey: "/nowhere/key.pem" }),
    'Cannot read "tlsClientKey" file "/nowhere/key.pem": there is no such file',
  );
  assertMatch(
    await refusal({ ...security, tlsCaFile: Deno.cwd() }),
    /^Cannot read "tlsCaFile" file ".*": .*[Dd]irectory/,
  );
});

Deno.test({
  name: "loadTlsContext names the flag when Deno may not read the file",
  permissions: { read: false },
  fn: async () => {
    assertEquals(
      await refusal({ tlsCaFile: "ca.pem", tlsClientCert: "client.pem" }),
      'Cannot read "tlsCaFile" file "ca.pem": Deno lacks the permission; run it with --allow-read="ca.pem"',
    );
  },
});

Deno.test("loadTlsContext refuses an own v1 certificate with the command that makes v3", async () => {
  const ca = await TestCa.make();
  const { cert, key } = await ca.issue("client", { version: 1 });
  const message = await refusal({ tlsCaFile: ca.pem, tlsClientCert: cert, tlsClientKey: key });
  assertMatch(message, /^"tlsClientCert" \(PEM text\) is an X\.509 v1 certificate, which is refused/);
  assertMatch(message, /openssl x509 -req .* -extfile /);
});

Deno.test("loadTlsContext refuses an own certificate with a critical extension that Deno does not know", async () => {
  const ca = await OddCa.make("our-ca");
  const policies = derExtension("2.5.29.32", true, der(Tag.sequence));
  const { cert, keys } = await ca.issue({ extensions: [...leafExtensions(), policies] });
  const security = { tlsCaFile: certificatePem(ca.cert), tlsClientCert: certificatePem(cert) };
  const message = await refusal({ ...security, tlsClientKey: await keyPem(keys) });
  assertMatch(
    message,
    /^"tlsClientCert" \(PEM text\) has a critical extension that Deno .* \(2\.5\.29\.32\)/,
  );
});

Deno.test("loadTlsContext refuses an own certificate outside its validity period", async () => {
  const ca = await TestCa.make();
  for (const time of [expired(), notYetValid()]) {
    const { cert, key } = await ca.issue("client", time);
    assertMatch(
      await refusal({ tlsCaFile: ca.pem, tlsClientCert: cert, tlsClientKey: key }),
      /^"tlsClientCert" \(PEM text\) is not valid now: it is valid from .*Z to .*Z, and now is .*Z$/,
    );
  }
  const old = await TestCa.make("old", expired());
  assertMatch(
    await refusal({ ...await clientOf(ca), tlsCaFile: old.pem }),
    /^"tlsCaFile" \(PEM text\) holds no CA that is still valid/,
  );
});

Deno.test("loadTlsContext refuses a key of another certificate", async () => {
  const ca = await TestCa.make();
  const security = await clientOf(ca);
  const { key } = await ca.issue("other");
  assertEquals(
    await refusal({ ...security, tlsClientKey: key }),
    'The private key of "tlsClientKey" (PEM text) does not belong to the certificate "CN=client,O=test" of ' +
      '"tlsClientCert" (PEM text)',
  );
  // The public half of the right key beside another private one.
  assertMatch(
    await refusal({ ...security, tlsClientKey: await forgedKey(security.tlsClientCert) }),
    /^"tlsClientKey" \(PEM text\): block 1 \(EC PRIVATE KEY, line 1\) is a private key that can't be read/,
  );
});

Deno.test("loadTlsContext refuses files that lack the required certificate or key", async () => {
  const security = await clientOf(await TestCa.make());
  const { tlsClientKey: _, ...noKey } = security;
  assertEquals(
    await refusal(noKey),
    '"tlsClientCert" (PEM text) holds no private key: set "tlsClientKey", or add the key to that file',
  );
  assertMatch(
    await refusal({ ...security, tlsClientCert: "a\nb" }),
    /^"tlsClientCert" .* holds no certificate: /,
  );
  assertMatch(await refusal({ ...security, tlsCaFile: "a\nb" }), /^"tlsCaFile" .* holds no certificate: /);
  const garbage = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
  assertMatch(
    await refusal({ ...security, tlsCaFile: garbage }),
    /: block 1 \(CERTIFICATE, line 1\) is a certificate that can't be read: DER: expected tag 48 at byte 0, found 0$/,
  );
  assertMatch(
    await refusal({ ...security, tlsCaFile: security.tlsClientKey }),
    /^"tlsCaFile" \(PEM text\) holds no certificate: .*; it holds a PRIVATE KEY$/,
  );
});

Deno.test("loadTlsContext treats PEM that lost its line breaks as text, and never prints it", async () => {
  const security = await clientOf(await TestCa.make());
  for (const lost of ["", " "]) {
    const tlsClientKey = security.tlsClientKey.replaceAll("\n", lost);
    const given = { ...security, tlsClientKey };
    const error = await assertRejects(() => loadTlsContext(given, "client"), SecurityError);
    assertEquals(error.message.split("; ")[1], "it has no line breaks, which PEM needs");
    const secret = security.tlsClientKey.split("\n")[1] ?? "";
    for (
      const shown of [
        Deno.inspect(error),
        Deno.inspect(checkSecurity(given)),
        JSON.stringify(checkSecurity(given)),
      ]
    ) {
      assert(!shown.includes(secret), shown);
    }
  }
});

Deno.test("loadTlsContext refuses truncated files", async () => {
  const ca = await TestCa.make();
  const security = await clientOf(ca);
  const cut = ca.pem + (await TestCa.make("next")).pem.slice(0, -12);
  assertMatch(
    await refusal({ ...security, tlsCaFile: cut }),
    /^"tlsCaFile" \(PEM text\): block 2 \(CERTIFICATE, line \d+\) does not end with "-----END CERTIFICATE-----", alone on/,
  );
});

Deno.test("TlsContext.reload neither turns requireEncryption on nor off", async () => {
  const security = await clientOf(await TestCa.make());
  const plain = await loadTlsContext({ ...security, requireEncryption: false }, "client");
  await assertRejects(() => plain.reload(security), SecurityError, "can't be turned on");
  const strict = await loadTlsContext(security, "client");
  await assertRejects(
    () => strict.reload({ ...security, requireEncryption: false }),
    SecurityError,
    "can't be turned off",
  );
});

Deno.test("TlsContext.reload refuses to remove the authorization rules, which would let everybody in", async () => {
  const security = await clientOf(await TestCa.make());
  const authorization = { rules: [{ cn: "*", role: "client" }] } as const;
  const context = await loadTlsContext({ ...security, authorization }, "client");
  await assertRejects(() => context.reload(security), SecurityError, `"authorization" can't be removed`);
  await context.reload({ ...security, authorization: { rules: [{ cn: "ann", role: "client" }] } });
});

Deno.test("TlsContext.reload keeps the old certificate if peers would refuse the new one, and reloads the rest", async () => {
  const ca = await TestCa.make();
  const security = await clientOf(ca);
  const context = await loadTlsContext(security, "client");
  const { cert, key } = TlsContext.material(context);
  const useless = await ca.issue("client", { ca: true });
  const leaked = parseCertificate((await ca.issue("leaked")).cert);
  const renewed = { ...security, tlsClientCert: useless.cert, tlsClientKey: useless.key };
  using log = new LogWatch();
  await context.reload({ ...renewed, tlsRevoked: [fingerprint256(leaked.raw)] });
  assertMatch(log.lines.join("\n"), /will refuse this client: .*\n.* keeps its old certificate/);
  assertEquals([TlsContext.material(context).cert, TlsContext.material(context).key], [cert, key]);
  assert("kind" in context.trust.keep([leaked]), "a revocation counts at once");
  await context.reload({ ...renewed, tlsRevoked: [fingerprint256(context.certificate.raw)] });
  assertNotEquals(TlsContext.material(context).cert, cert, "both are refused");
});

Deno.test("loadTlsContext refuses encrypted keys with the command that decrypts, and shows none", async () => {
  const security = await clientOf(await TestCa.make());
  const encrypted = createPrivateKey(security.tlsClientKey)
    .export({ type: "pkcs8", format: "pem", cipher: "aes-256-cbc", passphrase: "secret" }).toString();
  assertMatch(
    await refusal({ ...security, tlsClientKey: encrypted }),
    /encrypted private key: decrypt it with "openssl pkey/,
  );
  const broken = "-----BEGIN PRIVATE KEY-----\nc2VjcmV0\n-----END PRIVATE KEY-----\n";
  const error = await assertRejects(
    () => loadTlsContext({ ...security, tlsClientKey: broken }, "client"),
    SecurityError,
  );
  assertMatch(error.message, /is a private key that can't be read/);
  assert(!Deno.inspect(error).includes("c2VjcmV0"));
});

Deno.test("TlsContext.receive applies a revocation list that this machine's clock puts in the future", async () => {
  const ca = await TestCa.make();
  const [context, { cert }] = [await loadTlsContext(await ca.security(), "worker"), await ca.issue("leaked")];
  context.receive({
    revoked: [],
    crls: [await ca.crl([cert], { thisUpdate: new Date(Date.now() + 600_000) })],
  });
  await context.reload();
  const verdict = context.trust.keep([parseCertificate(cert)]);
  assertEquals("kind" in verdict && verdict.kind, "revoked");
});
