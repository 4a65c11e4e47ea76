import { assert, assertEquals } from "@std/assert";
import { parseLists } from "../../../security/revocation.ts";
import { parseCertificate } from "../../../security/x509/certificate.ts";
import { DerReader, Tag } from "../../../security/x509/der.ts";
import { makeCertificate, makeKeys } from "../../../security/x509/issue_certificate.ts";
import { isSignedBy } from "../../../security/x509/signatures.ts";
import { makeRevocationList } from "./revocation_list.ts";

Deno.test("makeRevocationList writes lists that say who is revoked, and empty ones", async () => {
  const keys = await makeKeys();
  const issuer = { name: [["CN", "x"]], keys } as const;
  const dates = {
    thisUpdate: new Date("2024-01-01T00:00:00Z"),
    nextUpdate: new Date("2055-01-01T00:00:00Z"),
  };
  const signer = parseCertificate(
    await makeCertificate({
      subject: issuer.name,
      publicKey: keys.publicKey,
      issuer,
      validFrom: dates.thisUpdate,
      validTo: dates.nextUpdate,
      ca: true,
    }),
  );
  for (const serials of [["ABC", "80", "1234"], []]) {
    const raw = await makeRevocationList({ issuer, ...dates, serials });
    const [list] = parseLists(raw, "x.crl");
    assertEquals([...list?.serials ?? ["none"]], serials);
    assertEquals([list?.thisUpdate, list?.nextUpdate], [dates.thisUpdate, dates.nextUpdate]);
    assert(isSignedBy(raw, signer));
    const parts = new DerReader(raw).enter(Tag.sequence).enter(Tag.sequence);
    let count = 0;
    for (; !parts.done; count++) parts.next();
    assertEquals(count, serials.length > 0 ? 6 : 5);
  }
});
