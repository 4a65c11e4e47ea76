/** One identity directory that is used with the tokens of two clusters. */

import { assertEquals, assertNotEquals } from "@std/assert";
import type { WorkerOptions } from "../../mod.ts";
import { TokenCluster, workerIdIn } from "../support/clusters/token_cluster.ts";
import { LogWatch } from "../support/logs.ts";
import { parseCertificate } from "../../security/x509/certificate.ts";

Deno.test("Worker keeps its identity in one cluster when it joins another, and returns to it by a token", async () => {
  using _log = new LogWatch();
  await using a = await TokenCluster.start();
  await using b = await TokenCluster.start();
  const identityDirectory = `${a.folder.path}/identity`;
  const idIn = async (cluster: TokenCluster, options: WorkerOptions) => {
    await using worker = await cluster.worker({ identityDirectory, ...options });
    assertEquals(Object.keys(await cluster.client.nthreads()).includes(worker.address), true);
    const { workerCert } = JSON.parse(Deno.readTextFileSync(`${identityDirectory}/worker-0.json`));
    return workerIdIn(parseCertificate(workerCert).extensions.uris.join());
  };
  const inA = await idIn(a, { join: await a.token() });
  const inB = await idIn(b, { join: await b.token() });
  assertNotEquals(inA, inB);
  assertEquals(await idIn(b, {}), inB);
  assertEquals(await idIn(a, { join: await a.token({ ttlMs: -1000 }) }), inA);
  assertEquals(await idIn(b, { join: await b.token() }), inB);
});
