/** `dask certs --pair NAME --access LEVEL`. */

import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { createCertificates } from "../../cli/certs/create_certificates.ts";
import { Client, Scheduler, Worker } from "../../mod.ts";
import { certificatesOf, sourceOf } from "../../security/material/pem.ts";
import { findPath } from "../../security/x509/path_validation.ts";
import { Folder } from "../support/files/files.ts";
import { LogWatch } from "../support/logs.ts";
import { dask } from "../support/stored.ts";

for (const [rules, ...flags] of [["with"], ["without", "--shared"]]) {
  Deno.test(`certs --access limits a client ${rules} rules, also after a renewal`, async () => {
    using log = new LogWatch();
    using folder = new Folder();
    const at = (name: string) => `${folder.path}/${name}`;
    await dask("certs", folder.path, ...flags);
    await dask("certs", folder.path, "--pair", "ann", "--access", "submit");
    await dask("certs", folder.path, "--pair", "eve", "--access", "observe");
    const renewal = await dask(
      "certs",
      folder.path,
      "--pair",
      "eve",
      "--force",
      "--uri",
      "spiffe://acme/eve",
    );
    assertStringIncludes(renewal, "for a client that may observe");
    const read = (name: string) => certificatesOf(sourceOf(name, Deno.readTextFileSync(at(`${name}.pem`))));
    assertEquals(["ann", "eve"].map((name) => findPath(read(name), read("ca")) !== undefined), [true, false]);

    await using scheduler = await Scheduler.start({
      host: "127.0.0.1",
      port: 0,
      config: at("scheduler.yaml"),
    });
    await using worker = await Worker.start(scheduler.address, { nthreads: 1, config: at("worker.yaml") });
    await using ann = await Client.connect(scheduler.address, { config: at("ann.yaml") });
    await using eve = await Client.connect(scheduler.address, { config: at("eve.yaml") });
    assertEquals(log.lines.filter((line) => line.includes("will refuse")), []);
    assertEquals(await ann.submit(() => 1).result(), 1);
    await assertRejects(() => ann.retireWorkers({ workers: [worker.address] }), Error, "may submit");
    await eve.links(worker.address);
    await assertRejects(() => eve.submit(() => 1).result(), Error, "may observe");
  });
}

Deno.test("certs refuses an unknown level, a level for a worker, and an observer without issuers", async () => {
  using folder = new Folder();
  await dask("certs", folder.path);
  Deno.removeSync(`${folder.path}/worker-issuer.key`);
  for (
    const [why, ...flags] of [
      ["must be observe, submit or administer", "--access", "read"],
      ["Only a client has an access level", "--access", "submit", "--role", "worker"],
      ["Add them with --issuers", "--access", "observe"],
    ] as const
  ) {
    await assertRejects(() => createCertificates([folder.path, "--pair", "ann", ...flags]), Error, why);
  }
});
