import { assert } from "@std/assert";
import { certificatesOf, sourceOf } from "./pem.ts";
import { temporaryPems } from "./temporary.ts";

Deno.test("temporaryPems makes certificates that hold after a clock of the wrong time zone is set back", async () => {
  const { tlsCaFile, tlsWorkerCert } = await temporaryPems({});
  for (const text of [tlsCaFile, tlsWorkerCert]) {
    const [certificate] = certificatesOf(sourceOf("a test", text));
    assert(certificate !== undefined && certificate.validFrom.getTime() < Date.now() - 14 * 3_600_000);
  }
});
