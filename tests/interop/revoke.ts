/** `dask revoke` in a cluster with a Python worker. Run by `deno task test interop`. */

import { assertEquals } from "@std/assert";
import { newJoinId } from "../../security/join_ids.ts";
import { Certificates } from "../support/clusters/certificates.ts";
import { TokenCluster } from "../support/clusters/token_cluster.ts";
import { startDaskWorker } from "../support/python/python.ts";
import { dask } from "../support/stored.ts";

Deno.test("dask revoke succeeds in a cluster with a Python worker, which stays", async () => {
  await using cluster = await TokenCluster.start({ journal: true });
  const { address, scheduler, pki } = cluster;
  await using certificates = await Certificates.make(pki.security);
  await using python = await startDaskWorker(address, certificates.flags("worker"));
  await dask(
    "revoke",
    "--token",
    newJoinId("token"),
    address,
    "--timeout=2m",
    ...certificates.flags("client"),
  );
  assertEquals(scheduler.identity().nWorkers, 1, python.stderr);
});
