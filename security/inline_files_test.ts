import { assert, assertEquals, assertRejects } from "@std/assert";
import { Certificates } from "../tests/support/clusters/certificates.ts";
import { SecurityError } from "./material/errors.ts";
import { portable } from "./inline_files.ts";
import { readPem } from "./x509/pem.ts";

Deno.test("portable puts the contents of files in a record, and leaves out the keys of other roles", async () => {
  await using certificates = await Certificates.make();
  const { folder } = certificates;
  const text = (name: string) => Deno.readTextFileSync(`${folder}/${name}`);
  const record = {
    tlsCaFile: `${folder}/ca.pem`,
    tlsWorkerCert: `${folder}/worker.pem`,
    tlsWorkerKey: text("worker.key"),
    tlsClientCert: `${folder}/client.pem`,
    tlsClientKey: `${folder}/client.key`,
    tlsSchedulerKey: "/no/such/file",
    tlsMinVersion: "1.3",
  } as const;
  assertEquals(await portable(record, "worker"), {
    tlsCaFile: text("ca.pem"),
    tlsWorkerCert: text("worker.pem"),
    tlsWorkerKey: text("worker.key"),
    tlsMinVersion: "1.3",
  });
  const hidden = await portable(certificates.security, "client"); // a record that hides its keys
  const sent = JSON.stringify(hidden);
  assert(sent.includes("PRIVATE KEY") && !sent.includes("tlsWorkerKey"));
});

Deno.test("portable makes PEM of a revocation list in DER, and refuses a certificate in DER", async () => {
  const folder = await Deno.makeTempDir({ prefix: "dask-der-" });
  try {
    const der = Uint8Array.of(0x30, 3, 2, 1, 5);
    await Deno.writeFile(`${folder}/file.der`, der);
    const { tlsCrlFile = "" } = await portable({ tlsCrlFile: `${folder}/file.der` }, "worker");
    const [block] = readPem(tlsCrlFile);
    assertEquals([block?.kind, block?.content], ["X509 CRL", der]);
    await assertRejects(() => portable({ tlsCaFile: `${folder}/file.der` }, "worker"), SecurityError, "DER");
    await Deno.writeFile(`${folder}/store.p12`, Uint8Array.of(0x30, 0x81, 4, 2, 1, 3, 0x30));
    await assertRejects(
      () => portable({ tlsCaFile: `${folder}/store.p12` }, "worker"),
      SecurityError,
      "pkcs12",
    );
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
