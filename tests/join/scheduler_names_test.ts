/** A scheduler from the files of `dask certs`: its port, and its renewal with more names. */

import { assertEquals } from "@std/assert";
import { Client, Scheduler, Worker } from "../../mod.ts";
import { Folder } from "../support/files/files.ts";
import { dask } from "../support/stored.ts";

Deno.test("Scheduler listens at the port in its file, and its tokens and workers outlast new names", async () => {
  using folder = new Folder();
  const config = `${folder.path}/scheduler.yaml`;
  let port: number;
  {
    using taken = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    port = taken.addr.port;
    await dask("certs", folder.path, "--address", `127.0.0.1:${port}`);
  }
  await using scheduler = await Scheduler.start({ config, host: "127.0.0.1" });
  assertEquals(scheduler.address, `tls://127.0.0.1:${port}`);
  const join = await dask("token", "--config", config);
  await using _early = await Worker.start(undefined, { join, nthreads: 1, name: "early" });
  for (const names of [["--dns", "a.example"], ["--ip", "192.0.2.1", "--uri", "spiffe://acme/scheduler"]]) {
    await dask("certs", folder.path, "--pair", "scheduler", "--force", ...names);
  }
  await scheduler.reloadSecurity();
  await using _late = await Worker.start(undefined, { join, nthreads: 1, name: "late" });
  await using client = await Client.connect(undefined, {
    config: `${folder.path}/client.yaml`,
    directToWorkers: false, // so that the scheduler dials the worker
  });
  const large = client.with({ workers: ["early"] }).submit(() => new Uint8Array(5e6));
  assertEquals((await large.result()).length, 5e6);
});
