/** Options that a local cluster passes on to its workers and clients. */

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { setTimeout as delay } from "node:timers/promises";
import { ConfigError, LocalCluster } from "../../mod.ts";
import { runToEnd } from "../support/processes.ts";

Deno.test("LocalCluster takes tasksPerThread, and settings as a plain object", async () => {
  const config = { "distributed.worker.resources": { GPU: 1 } };
  await using cluster = await LocalCluster.start({ nWorkers: 1, security: false, tasksPerThread: 3, config });
  await using client = await cluster.connectClient({
    config: { distributed: { client: { heartbeat: "1s" } } },
  });
  const [worker] = Object.values((await client.schedulerInfo()).workers);
  assertEquals([worker?.nthreads, worker?.resources], [3, { GPU: 1 }]);
  await assertRejects(() => LocalCluster.start({ config: new Map() as never }), TypeError, "plain object");
  const typo = { "distributed.comm.tls.ca-fiel": "ca.pem" };
  await assertRejects(() => LocalCluster.start({ config: typo }), ConfigError, "ca-fiel");
});

Deno.test("Workers that share a process do not each report all of its memory", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 4, threadsPerWorker: 1, security: false });
  await using client = await cluster.connectClient();
  const reported = async () => {
    const workers = Object.values((await client.schedulerInfo()).workers);
    return workers.reduce((sum, { metrics }) => sum + (metrics?.memory ?? NaN), 0) / Deno.memoryUsage().rss;
  };
  // A worker that registers before the others have started corrects its share in its next heartbeat.
  const signal = AbortSignal.timeout(30_000);
  while (Math.abs(await reported() - 1) > 0.5) await delay(50, undefined, { signal });
});

Deno.test("A task that lacks a permission on a local cluster names the flag for the user's own command", async () => {
  const script = new URL("../support/fixtures/local_permission.ts", import.meta.url).href;
  const { stdout, stderr } = await runToEnd({
    command: [Deno.execPath(), "run", "--no-prompt", "--allow-net", "--allow-read", "--no-check", script],
  });
  assertMatch(stdout, /"SOME_NAME", which your program lacks: add --allow-env to your deno command$/m);
  assertEquals(stderr.match(/Compute Failed/g)?.length, 1, stderr);
  assertMatch(stderr, /Further tasks of lambda failed: 19,/);
});
