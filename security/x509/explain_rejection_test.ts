import { assertEquals, assertMatch } from "@std/assert";
import { runToEnd } from "../../tests/support/processes.ts";
import { caExtensions, commonName, OddCa } from "../../tests/support/pki/odd_certificates.ts";
import { expired, notYetValid, TestCa } from "../../tests/support/pki/pki.ts";
import { diagnose } from "./explain_rejection.ts";
import type { Purpose } from "./path_validation.ts";
import { type Certificate, parseCertificate } from "./certificate.ts";

const ca = await TestCa.make("root");
const root = parseCertificate(ca.pem);
const middleCa = await ca.intermediate("middle");
const middle = parseCertificate(middleCa.pem);
const below = parseCertificate((await middleCa.issue("role")).cert);
const good = parseCertificate((await ca.issue("role")).cert);

async function role(options: Parameters<TestCa["issue"]>[1]): Promise<Certificate> {
  return parseCertificate((await ca.issue("role", options)).cert);
}

function of(chain: readonly Certificate[], purpose: Purpose = "server"): string {
  return diagnose(chain, [root], new Date(), purpose) ?? "nothing";
}

function withExtensions(
  certificate: Certificate,
  extensions: Partial<Certificate["extensions"]>,
): Certificate {
  return { ...certificate, extensions: { ...certificate.extensions, ...extensions } };
}

/** `body`, signature algorithm `hex` in place of ECDSA with SHA-256. */
function signedWith(certificate: Certificate, hex: string): Certificate {
  const raw = Uint8Array.fromHex(certificate.raw.toHex().replaceAll("06082a8648ce3d040302", hex));
  return { ...certificate, raw };
}

Deno.test("diagnose finds no problem in a valid chain, with or without intermediates", () => {
  for (const purpose of ["server", "client"] as const) {
    assertEquals(of([good], purpose), "nothing");
    assertEquals(of([below, middle], purpose), "nothing");
    assertEquals(of([below, middle, root], purpose), "nothing");
    assertEquals(of([below, withExtensions(middle, { pathLength: 0 })], purpose), "nothing");
  }
  assertEquals(of([]), "nothing");
});

Deno.test("diagnose says what is wrong, with the names that matter", async () => {
  const stranger = await TestCa.make("stranger");
  const namesake = await TestCa.make("root");
  const noCa = await ca.intermediate("no-ca", { ca: false });
  const oldCa = await ca.intermediate("old-ca", expired());
  const v1 = await ca.intermediate("v1-ca", { version: 1 });
  const sub = await middleCa.intermediate("sub");
  const chained = async (issuer: TestCa): Promise<Certificate[]> =>
    [(await issuer.issue("role")).cert, issuer.pem].map(parseCertificate);
  const table: readonly (readonly [chain: readonly Certificate[], purpose: Purpose, message: RegExp])[] = [
    [
      [parseCertificate((await stranger.issue("role")).cert)],
      "server",
      /^certificate "CN=role,O=test" is signed by "CN=stranger", which is not in "tlsCaFile" and was not sent along/,
    ],
    [
      [parseCertificate((await namesake.issue("role")).cert)],
      "server",
      /names "CN=root" as its issuer, but the CA in "tlsCaFile" did not sign it: it comes from another CA with the same name/,
    ],
    [[middle], "server", /is a CA certificate \(CA:TRUE\)/],
    [
      [parseCertificate(stranger.pem)],
      "server",
      /"CN=stranger" is self-signed, and not in "tlsCaFile"/,
    ],
    [[below], "server", /is signed by "CN=middle", which is not in "tlsCaFile" and was not sent along/],
    [await chained(noCa), "server", /is signed by "CN=no-ca", which is not a CA \(CA:FALSE\)/],
    [await chained(oldCa), "client", /is signed by "CN=old-ca", which has expired on /],
    [
      await chained(v1),
      "client",
      /is signed by "CN=v1-ca", which is X\.509 v1, which cannot be marked as a CA/,
    ],
    [
      [...await chained(sub), withExtensions(middle, { pathLength: 0 })],
      "client",
      /has "CN=sub" above it, which is signed by "CN=middle", which may have no CA below it \(path length\)/,
    ],
    [
      [below, withExtensions(middle, { signsCertificates: false })],
      "client",
      /"CN=middle", which may not sign certificates by its key usage/,
    ],
    [
      [below, withExtensions(middle, { unknownCritical: ["1.2.3"] })],
      "client",
      /"CN=middle", which has a critical extension that is not understood \(1\.2\.3\)/,
    ],
    [
      [withExtensions(good, { unknownCritical: ["1.2.3"] })],
      "client",
      /has a critical extension that is not understood \(1\.2\.3\)/,
    ],
    [[{ ...below, raw: good.raw }, middle], "client", /has a signature that "CN=middle" did not make/],
    [
      [signedWith(good, "06082a8648ce3d040301")],
      "client",
      /is signed with algorithm 1\.2\.840\.10045\.4\.3\.1, which is not accepted/,
    ],
    [[await role({ version: 1 })], "client", /is X\.509 v1, which is refused: make a v3 one/],
    [[await role(expired())], "client", /has expired on \d{4}-.*Z, and now is \d{4}-/],
    [[await role(notYetValid())], "client", /is not valid before .*: compare the clocks$/],
    [
      [await role({ usages: ["serverAuth"] })],
      "client",
      /may not be used as a client's: its extended key usage is a server's only/,
    ],
    [
      [await role({ usages: ["clientAuth"] })],
      "server",
      /may not be used as a server's: its extended key usage is a client's only/,
    ],
  ];
  for (const [chain, purpose, message] of table) assertMatch(of(chain, purpose), message);
});

Deno.test("diagnose ends on certificates that sign each other in a circle", async () => {
  const other = await TestCa.make("b");
  const [a, b] = [parseCertificate((await other.intermediate("a")).pem), parseCertificate(other.pem)];
  const circle = [
    withExtensions(a, { isCa: false }),
    { ...b, issuer: a.subject },
    { ...a, issuer: b.subject },
  ];
  assertMatch(of(circle), /is signed by|above it/);
});

Deno.test("diagnose checks few signatures for a chain that names trusted CAs repeatedly", async () => {
  const [a, b, stranger] = [await OddCa.make("a"), await OddCa.make("b"), await OddCa.make("stranger")];
  // Each names the other of the two as its issuer, and none is signed by it.
  const fakes = await Promise.all(
    Array.from({ length: 9 }, (_, at) => {
      const [own, above] = at % 2 === 0 ? [a, b] : [b, a];
      return stranger.sign({ subject: own.name, issuer: above.name, extensions: caExtensions() }, b.keys);
    }),
  );
  const leaf = await stranger.sign({ issuer: a.name, subject: commonName("leaf") }, b.keys);
  const cas = [a, a, a, a, b, b, b, b].map(({ cert }) => parseCertificate(cert));
  assertEquals(
    diagnose([leaf, ...fakes].map((one) => parseCertificate(one)), cas, new Date(), "client"),
    'certificate "CN=leaf" has issuers in its chain that name trusted CAs, but were not signed by them',
  );
});

Deno.test("diagnose says so where a signature can't be checked, which is OpenSSL's default of a P-521 CA", async () => {
  const folder = await Deno.makeTempDir();
  try {
    const made = async (name: string, ...more: string[]): Promise<Certificate> => {
      const key = [
        "-newkey",
        "ec",
        "-pkeyopt",
        "ec_paramgen_curve:secp521r1",
        "-nodes",
        "-keyout",
        `${folder}/${name}.key`,
      ];
      const { code, stderr } = await runToEnd({
        command: [
          "openssl",
          "req",
          "-x509",
          ...key,
          "-subj",
          `/CN=${name}`,
          "-out",
          `${folder}/${name}.pem`,
          ...more,
        ],
      });
      assertEquals(code, 0, stderr);
      return parseCertificate(await Deno.readTextFile(`${folder}/${name}.pem`));
    };
    const big = await made("big");
    const by = ["-CA", `${folder}/big.pem`, "-CAkey", `${folder}/big.key`];
    const [usual, checkable] = [
      await made("usual", ...by, "-sha256"),
      await made("checkable", ...by, "-sha512"),
    ]
      .map((one) => withExtensions(one, { isCa: false }));
    if (usual === undefined || checkable === undefined) throw new Error("none");
    assertMatch(
      diagnose([usual], [big], new Date(), "client") ?? "",
      /"CN=usual" is signed by "CN=big", which has a P-521 key: this runtime can verify P-521 signatures only if they use SHA-512$/,
    );
    assertEquals(diagnose([checkable], [big], new Date(), "client"), undefined);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("diagnose considers all trusted CAs, not only the first or the last", async () => {
  const others = await Promise.all(
    ["a", "b"].map(async (name) => parseCertificate((await TestCa.make(name)).pem)),
  );
  const namesake = parseCertificate((await TestCa.make("root")).pem);
  const message = (chain: readonly Certificate[], cas: readonly Certificate[]): string =>
    diagnose(chain, cas, new Date(), "server") ?? "nothing";
  for (const cas of [[root, ...others], [...others, root], [namesake, root], [root, namesake]]) {
    assertEquals(message([good], cas), "nothing");
    assertEquals(message([below, middle], cas), "nothing");
    assertEquals(message([below, middle, root], cas), "nothing");
    assertEquals(message([below, middle, ...others], cas), "nothing");
  }
  const old = { ...root, validTo: new Date(0) };
  assertEquals(message([good], [old, root]), "nothing");
  assertEquals(message([good], [root, old]), "nothing");
  assertMatch(message([good], [old]), /is signed by "CN=root" of "tlsCaFile", which has expired on 1970-/);
  assertEquals(message([root], [root]), "nothing", "what is trusted itself may be a CA's");
  assertMatch(message([middle], [root]), /is a CA certificate/);
});

Deno.test("diagnose names the intermediate if that is the faulty certificate", async () => {
  const sub = await middleCa.intermediate("sub");
  const chain = [parseCertificate((await sub.issue("role")).cert), parseCertificate(sub.pem)];
  assertMatch(
    of(chain),
    /^certificate "CN=role,O=test" has "CN=sub" above it, which is signed by "CN=middle", which is not in "tlsCaFile"/,
  );
  const broken = { ...middle, raw: good.raw };
  assertMatch(
    of([...chain, broken]),
    /has a signature \(of "CN=sub" above it\) that "CN=middle" did not make/,
  );
  const loose = { ...root, raw: below.raw, subject: [["CN", "loose"]], issuer: [["CN", "loose"]] } as const;
  assertMatch(
    of([{ ...good, issuer: loose.subject }, loose]),
    /is signed by "CN=loose", which is not in "tlsCaFile": it comes from another CA$/,
  );
});

Deno.test("diagnose gives up above ten certificates", async () => {
  let top = ca;
  const between: Certificate[] = [];
  for (let i = 0; i < 11; i++) {
    top = await top.intermediate(`level ${i}`);
    between.unshift(parseCertificate(top.pem));
  }
  const deep = parseCertificate((await top.issue("role")).cert);
  assertMatch(of([deep, ...between]), /has more than 10 certificates above it$/);
  const message = diagnose([deep, ...between.slice(0, 9)], between.slice(9, 10), new Date(), "server");
  assertEquals(message, undefined);
});

Deno.test("diagnose reports violated name constraints", () => {
  const name = (text: string) => ({ tag: 0x82, content: new TextEncoder().encode(text) });
  const bounds = { nameConstraints: { permitted: [name("a.example")], excluded: [] } };
  const named = withExtensions(below, { names: [name("b.example")] });
  assertMatch(
    of([named, withExtensions(middle, bounds)]),
    /has a name that "CN=middle" above it may not sign for/,
  );
  const message = diagnose(
    [withExtensions(good, { names: [name("b.example")] })],
    [withExtensions(root, bounds)],
    new Date(),
    "client",
  );
  assertMatch(message ?? "", /has a name that "CN=root" above it may not sign for/);
});

Deno.test("diagnose reports an unknown CA first, whatever its signature algorithm", () => {
  assertMatch(of([signedWith(below, "06082a8648ce3d040301")]), /"CN=middle", which is not in "tlsCaFile"/);
});
