import { assert } from "@std/assert";
import { certificatesOf, sourceOf } from "./pem.ts";
import { temporaryAuthority, temporaryPems } from "./temporary_certificates.ts";

Deno.test("temporaryPems creates certificates that stay valid if the clock is set back by a time zone", async () => {
  const { tlsCaFile, tlsWorkerCert } = await temporaryPems(await temporaryAuthority(), {});
  for (const text of [tlsCaFile, tlsWorkerCert]) {
    const [certificate] = certificatesOf(sourceOf("a test", text));
    assert(certificate !== undefined && certificate.validFrom.getTime() < Date.now() - 14 * 3_600_000);
  }
});
