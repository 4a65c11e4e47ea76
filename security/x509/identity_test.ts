import { assertEquals, assertNotEquals } from "@std/assert";
import {
  alternativeNames,
  basicConstraints,
  generalName,
  OddCa,
  printableName,
} from "../../tests/support/pki/odd_certificates.ts";
import { TestCa, type TestCertificateOptions } from "../../tests/support/pki/pki.ts";
import { parseCertificate } from "./certificate.ts";
import { identityOf } from "./identity.ts";
import { derName } from "./issue_certificate.ts";

const ca = await TestCa.make("one CA");
const next = await TestCa.make("the next CA");

async function identity(options: TestCertificateOptions, by = ca): Promise<string> {
  return identityOf(parseCertificate((await by.issue("x", options)).cert));
}

Deno.test("identityOf is the same for a certificate and its renewal, by another CA too", async () => {
  const kinds: readonly TestCertificateOptions[] = [
    { subject: [["O", "acme"], ["CN", "worker-1"]] },
    { subject: [["O", "SPIRE"]], uris: ["spiffe://acme/worker/1"] },
    { subject: [], dnsNames: ["worker-1.acme.example", "10-0-0-1.pod"] },
  ];
  for (const options of kinds) {
    const first = await identity(options);
    assertEquals(await identity({ ...options, validTo: new Date(Date.now() + 1e9) }), first);
    assertEquals(await identity(options, next), first);
  }
  const names = ["a.example", "b.example"];
  assertEquals(
    await identity({ subject: [], dnsNames: names }),
    await identity({ subject: [], dnsNames: names.toReversed() }),
    "the order of names is the CA's business",
  );
});

Deno.test("identityOf differs where any name differs", async () => {
  const subject = [["O", "SPIRE"]] as const;
  const all: readonly TestCertificateOptions[] = [
    { subject },
    { subject: [["O", "SPIRE"], ["CN", "worker-1"]] },
    { subject: [["O", "SPIRE"], ["CN", "worker-1"]], dnsNames: ["worker-1"] },
    { subject: [["O", "SPIRE"], ["CN", "worker-1"]], dnsNames: ["worker-2"] },
    { subject: [["OU", "SPIRE"], ["CN", "worker-1"]] },
    { subject, uris: ["spiffe://acme/worker/1"] },
    { subject, uris: ["spiffe://acme/worker/2"] },
    { subject, dnsNames: ["spiffe://acme/worker/1"] },
    { subject, uris: ["spiffe://acme/worker/1"], dnsNames: ["pod-1"] },
    { subject, uris: ["spiffe://acme/worker/1"], dnsNames: ["pod-2"] },
    { subject: [], uris: ["spiffe://acme/worker/1"] },
    { subject: [], uris: ["spiffe://acme/worker/1,URI:spiffe://acme/worker/2"] },
    { subject: [], uris: ["spiffe://acme/worker/1", "spiffe://acme/worker/2"] },
    { subject: [] },
    { subject: [] }, // another key
  ];
  const identities = await Promise.all(all.map((options) => identity(options)));
  for (const [at, one] of identities.entries()) assertEquals(identities.indexOf(one), at, `number ${at}`);
});

Deno.test("identityOf looks at alternative names of every kind", async () => {
  const odd = await OddCa.make("odd");
  const of = async (tag: number, content: string | Uint8Array) => {
    const extensions = [basicConstraints(false), alternativeNames(generalName(tag, content))];
    return identityOf(parseCertificate((await odd.issue({ extensions })).cert));
  };
  assertNotEquals(await of(0x87, Uint8Array.of(10, 0, 0, 1)), await of(0x87, Uint8Array.of(10, 0, 0, 2)));
  assertNotEquals(await of(0x81, "a@acme.example"), await of(0x81, "b@acme.example"));
  assertNotEquals(await of(0xa4, derName([["CN", "a"]])), await of(0xa4, derName([["CN", "b"]])));
});

Deno.test("identityOf does not depend on the string encoding of the subject", async () => {
  const odd = await OddCa.make("odd");
  const subject = printableName("worker-1");
  assertEquals(
    identityOf(parseCertificate((await odd.issue({ subject })).cert)),
    await identity({ subject: [["CN", "worker-1"]] }),
  );
});
