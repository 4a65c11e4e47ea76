import { assertEquals, assertRejects, assertStrictEquals, assertThrows } from "@std/assert";
import { TestCa } from "../tests/support/pki/pki.ts";
import { SecurityError } from "./material/errors.ts";
import { der, Tag } from "./x509/der.ts";
import { pem } from "./x509/pem.ts";
import { checkLists, checkRevoked, parseLists, readLists, Revocation } from "./revocation.ts";
import { type Certificate, fingerprint256, parseCertificate } from "./x509/certificate.ts";

const DAY_MS = 86_400_000;
const later = (days: number) => new Date(Date.now() + days * DAY_MS);

Deno.test("parseLists reads PEM and DER, one and several, with text around", async () => {
  const ca = await TestCa.make();
  const other = await TestCa.make("other-ca");
  const victim = await ca.issue("victim");
  const one = await ca.crl([victim.cert]);
  const two = await other.crl([]);
  const texts = `Made today\r\n${pem("X509 CRL", one).replaceAll("\n", "\r\n")}# and\n${
    pem("X509 CRL", two)
  }`;
  const serials = [new Set([parseCertificate(victim.cert).serial]), new Set<string>()];
  assertEquals(parseLists(new TextEncoder().encode(texts), "x").map((list) => list.serials), serials);
  const ders = new Uint8Array([...one, ...two]);
  assertEquals(parseLists(ders, "x").map((list) => list.serials), serials);
});

Deno.test("parseLists rejects input that is truncated or not a revocation list", async () => {
  const cut = (await (await TestCa.make()).crl([])).subarray(0, 40);
  const ca = await TestCa.make();
  assertThrows(() => parseLists(new Uint8Array(), "FILE"), SecurityError, "FILE holds no revocation list");
  assertThrows(
    () => parseLists(new TextEncoder().encode(ca.pem), "FILE"),
    SecurityError,
    'FILE holds no revocation list: it must be PEM ("-----BEGIN X509 CRL-----") or DER; it holds a CERTIFICATE',
  );
  const whole = pem("X509 CRL", await (await TestCa.make()).crl([]));
  const [cutOff, misspelt] = [whole.slice(0, -10), whole.replace("BEGIN X509 CRL", "BEGIN X509 CLR")];
  for (const [damaged, kind] of [[cutOff, "CRL"], [misspelt, "CLR"]]) {
    assertThrows(
      () => parseLists(new TextEncoder().encode(whole + damaged), "FILE"),
      SecurityError,
      `FILE: block 2 (X509 ${kind}, line ${
        whole.split("\n").length
      }) does not end with "-----END X509 ${kind}-----"`,
    );
  }
  assertThrows(() => parseLists(cut, "FILE"), SecurityError, "can't be read");
});

Deno.test("readLists names a file that is not there", async () => {
  await assertRejects(
    () => readLists("/nowhere/crl.pem"),
    SecurityError,
    'Cannot read "tlsCrlFile" file "/nowhere/crl.pem": there is no such file',
  );
});

Deno.test("checkLists takes a list of a trusted CA, and refuses others, wrong signatures and wrong times", async () => {
  const ca = await TestCa.make();
  const impostor = await TestCa.make(); // the same name, another key
  const stranger = await TestCa.make("stranger");
  const cas = [parseCertificate(ca.pem)];
  const check = (der: Uint8Array) => checkLists(parseLists(der, "x"), cas, new Date());
  check(await ca.crl([]));
  const wrong = await Promise.all([
    stranger.crl([]),
    impostor.crl([]),
    ca.crl([], { thisUpdate: later(1), nextUpdate: later(2) }),
    ca.crl([], { thisUpdate: later(-9), nextUpdate: later(-1) }),
  ]);
  const reasons = ["is not from any CA", "wrong signature", "not valid before", "has expired"];
  for (const [at, der] of wrong.entries()) assertThrows(() => check(der), SecurityError, reasons[at]);
});

Deno.test("checkLists refuses a list from a CA whose key usage does not allow signing lists", async () => {
  const ca = await TestCa.make();
  const leaf = await ca.intermediate("leaf", { ca: false });
  const list = parseLists(await leaf.crl([]), "x");
  assertThrows(
    () => checkLists(list, [parseCertificate(leaf.pem)], new Date()),
    SecurityError,
    "wrong signature",
  );
});

Deno.test("Revocation knows revoked certificates by list, serial and fingerprint", async () => {
  const ca = await TestCa.make();
  const other = await TestCa.make("other-ca");
  const [listed, numbered, printed, fine] = (await Promise.all([1, 2, 3, 4].map(() => ca.issue("x"))))
    .map(({ cert }) => parseCertificate(cert));
  if (!listed || !numbered || !printed || !fine) throw new Error("no certificates");
  const serial = numbered.serial.toLowerCase().replaceAll(/(..)(?=.)/g, "$1:");
  const lists = parseLists(await ca.crl([pem("CERTIFICATE", listed.raw)]), "x");
  const revocation = new Revocation(lists, [`00:${serial}`, fingerprint256(printed.raw)]);
  const root = parseCertificate(ca.pem);
  const reason = (one: Certificate, by = revocation) => by.refusal([one, root])?.reason;
  assertEquals(reason(fine), undefined);
  assertEquals(reason(listed), `is revoked by its CA (serial ${listed.serial})`);
  assertEquals(reason(numbered), `is revoked by "tlsRevoked" (serial ${numbered.serial})`);
  assertEquals(reason(printed), `is revoked by "tlsRevoked" (serial ${printed.serial})`);
  // The same serial number from another CA is another certificate.
  const foreign = parseLists(await other.crl([pem("CERTIFICATE", listed.raw)]), "x");
  assertEquals(reason(listed, new Revocation(foreign, [])), undefined);
  // That holds even if the other CA has the same name.
  const namesake = parseLists(await (await TestCa.make()).crl([pem("CERTIFICATE", listed.raw)]), "x");
  assertEquals(reason(listed, new Revocation(namesake, [])), undefined);
});

Deno.test("Revocation refuses new peers once the list has expired", async () => {
  const ca = await TestCa.make();
  const leaf = parseCertificate((await ca.issue("x")).cert);
  const path = [leaf, parseCertificate(ca.pem)];
  const overdue = parseLists(await ca.crl([], { nextUpdate: later(2) }), "x");
  const revocation = new Revocation(overdue, []);
  assertEquals(revocation.staleness(path, later(1)), undefined);
  assertEquals(revocation.staleness(path, later(3))?.includes("has expired"), true);
  assertEquals(new Revocation([], []).staleness(path, later(3)), undefined);
  // A current list from another CA with the same name does not replace the expired one.
  const namesake = parseLists(await (await TestCa.make()).crl([], { nextUpdate: later(9) }), "x");
  const both = new Revocation([...overdue, ...namesake], []);
  assertEquals(both.staleness(path, later(3))?.includes("has expired"), true);
});

for (const entry of ["", "xyz", "12 34", "A".repeat(41), "A".repeat(63), 4123, null]) {
  Deno.test(`checkRevoked refuses ${JSON.stringify(entry)}`, () => {
    checkRevoked(["0a", "0A:0B", "A".repeat(40), "a".repeat(64)]);
    assertThrows(() => checkRevoked([entry]), SecurityError, '"tlsRevoked[0]"');
  });
}

Deno.test("readLists parses a file again only if it has changed", async () => {
  const ca = await TestCa.make();
  const file = await Deno.makeTempFile();
  try {
    await Deno.writeFile(file, await ca.crl([]));
    assertStrictEquals((await readLists(file))[0], (await readLists(file))[0]);
    await Deno.writeFile(file, await ca.crl([(await ca.issue("victim")).cert]));
    assertEquals((await readLists(file))[0]?.serials.size, 1);
  } finally {
    await Deno.remove(file);
  }
});

/** A critical extension with the OID 2.5.29.`number`. */
function critical(number: number, value: Uint8Array): Uint8Array {
  const [oid, yes] = [Uint8Array.of(0x55, 0x1d, number), Uint8Array.of(0xff)];
  return der(Tag.sequence, der(Tag.oid, oid), der(Tag.boolean, yes), der(Tag.octetString, value));
}

/** An Issuing Distribution Point with a URL and a flag. step-ca sets 0x81, "only user certificates". */
function distributionPoint(url: string, flag = 0x81): Uint8Array {
  const name = der(Tag.context, der(Tag.context, der(0x86, new TextEncoder().encode(url))));
  return critical(28, der(Tag.sequence, name, der(flag, Uint8Array.of(0xff))));
}

Deno.test("Revocation honours a list in the form of step-ca, and refuses indirect and delta lists", async () => {
  const ca = await TestCa.make();
  const victim = await ca.issue("victim");
  const path = [parseCertificate(victim.cert), parseCertificate(ca.pem)];
  const listWith = async (extension: Uint8Array, nextUpdate = later(1)) =>
    parseLists(await ca.crl([victim.cert], { extensions: [extension], nextUpdate }), "x");
  const current = await listWith(distributionPoint("https://ca.example/1.0/crl"));
  assertEquals(new Revocation(current, []).refusal(path)?.certificate, path[0]);

  const isStale = async (url: string) => {
    const expired = await listWith(distributionPoint(url), later(-1));
    return new Revocation([...current, ...expired], []).staleness(path, new Date()) !== undefined;
  };
  assertEquals(
    [await isStale("https://ca.example/1.0/crl"), await isStale("https://ca.example/2")],
    [false, true],
  );

  await assertRejects(() => listWith(distributionPoint("x", 0x83)), SecurityError, "only some reasons");
  await assertRejects(() => listWith(distributionPoint("x", 0x84)), SecurityError, "is indirect");
  const delta = critical(27, der(Tag.integer, Uint8Array.of(1)));
  await assertRejects(() => listWith(delta), SecurityError, "2.5.29.27 is not known");
});
