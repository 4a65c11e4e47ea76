/** Broadcasts to many workers: the client sends a few copies of a large value, and workers pass it on. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { TimeoutError } from "../../mod.ts";
import { TestCluster } from "../../testing.ts";
import { Traffic } from "./traffic.ts";

const WORKERS = 30;
const LARGE = 2 ** 20 + 1000;
/** Workers of a smaller cluster. */
const NAMES = Array.from({ length: 12 }, (_, i) => `w${i + 1}`);

/** @param seconds Time that bytes take from one worker to another. */
function watch(seconds: (from: string, to: string) => number = () => 0.001): Traffic {
  return new Traffic((from, to) =>
    from.kind === "worker" && to?.kind === "worker" ? seconds(from.name, to.name) : 0.001
  );
}

const copiesOn = async ({ client }: TestCluster) => Object.values(await client.hasWhat()).flat().length;

Deno.test("A client sends four copies of a large broadcast, and every copy of a small one", async () => {
  const cases = [[LARGE, true, 4], [LARGE, 9, 4], [LARGE, 8, 8], [LARGE - 2000, true, WORKERS]] as const;
  for (const [length, broadcast, sent] of cases) {
    using traffic = watch();
    await using cluster = await TestCluster.start({ nWorkers: WORKERS });
    await cluster.client.scatter(new Uint8Array(length), { broadcast });
    assertEquals(Math.round(traffic.bytes("client") / length), sent);
    assertEquals(await copiesOn(cluster), broadcast === true ? WORKERS : broadcast);
  }
});

Deno.test("A broadcast is relayed only among the named workers", async () => {
  await using cluster = await TestCluster.start({ nWorkers: WORKERS });
  const workers = Array.from({ length: 12 }, (_, i) => `w${i + 3}`);
  await cluster.client.scatter(new Uint8Array(LARGE), { broadcast: true, workers });
  const { workers: all } = await cluster.client.schedulerInfo();
  const held = await cluster.client.hasWhat();
  const holders = Object.entries(held).flatMap(([at, keys]) => keys.length > 0 ? [all[at]?.name] : []);
  assertEquals(new Set(holders), new Set(workers));
});

Deno.test("The memory manager drops no copy of a broadcast that is still being relayed", async () => {
  using _traffic = watch((_, to) => Number(to.slice(1)) / 40);
  await using cluster = await TestCluster.start({ nWorkers: WORKERS });
  const began = cluster.now;
  await cluster.client.scatter(new Uint8Array(LARGE), { broadcast: true });
  assert(cluster.now - began > 2000, "the manager has looked meanwhile");
  assertEquals(await copiesOn(cluster), WORKERS);
  await cluster.advance("3s");
  assertEquals(await copiesOn(cluster), 1);
});

Deno.test("A broadcast that is aborted while it is being relayed leaves no copies", async () => {
  using _traffic = watch(() => 0.3);
  await using cluster = await TestCluster.start({ nWorkers: WORKERS });
  const options = { broadcast: true, timeout: 500 };
  await assertRejects(() => cluster.client.scatter(new Uint8Array(LARGE), options), TimeoutError);
  await cluster.advance("60s");
  assertEquals(await copiesOn(cluster), 0);
  const { workers } = await cluster.client.schedulerInfo();
  assertEquals(Object.values(workers).flatMap(({ metrics }) => Object.entries(metrics.taskCounts)), []);
});

Deno.test("A relayed broadcast skips a frozen worker", async () => {
  await using cluster = await TestCluster.start({ nWorkers: WORKERS });
  cluster.freezeWorker("w2");
  const scattering = cluster.client.scatter(new Uint8Array(LARGE), { broadcast: true, timeout: "40s" });
  await cluster.advance("20s");
  assertEquals(await copiesOn(cluster), WORKERS - 1);
  assertEquals((await scattering).status, "finished");
  cluster.thawWorker("w2");
});

Deno.test("A broadcast succeeds even if a worker dies while it is being relayed", async () => {
  using _traffic = watch(() => 0.3);
  await using cluster = await TestCluster.start({ nWorkers: WORKERS });
  const scattering = cluster.client.scatter(new Uint8Array(LARGE), { broadcast: true });
  await cluster.advance("500ms");
  for (const name of ["w1", "w11", "w21"]) cluster.killWorker(name);
  using future = await scattering;
  assertEquals(await cluster.client.submit((bytes: Uint8Array) => bytes.length, future).result(), LARGE);
});

Deno.test("A broadcast is relayed even if a worker leaves while the first copies are sent", async () => {
  await using cluster = await TestCluster.start({ nWorkers: NAMES.length });
  await cluster.client.memoryManager("stop");
  cluster.slowDown("client", { latency: 100 }, NAMES);
  const scattering = cluster.client.scatter(new Uint8Array(LARGE), { broadcast: true });
  await cluster.advance("100ms");
  await cluster.client.retireWorkers({ names: ["w7"] });
  await scattering;
  assertEquals(await copiesOn(cluster), NAMES.length - 1);
});

Deno.test("A client sends a broadcast directly to workers that can't reach the others", async () => {
  for (const [broadcast, copies] of [[true, NAMES.length], [9, 9]] as const) {
    using traffic = watch();
    await using cluster = await TestCluster.start({ nWorkers: NAMES.length });
    for (const name of NAMES) cluster.partition(name, NAMES.filter((other) => other !== name));
    await cluster.client.scatter(new Uint8Array(LARGE), { broadcast });
    assertEquals(await copiesOn(cluster), copies);
    assertEquals(Math.round(traffic.bytes("client") / LARGE), copies);
  }
});

Deno.test("A broadcast is sent again if its first holders die before they relay it", async () => {
  for (let seed = 1; seed <= 8; seed++) { // the answer to the request may overtake the report of the loss
    await using cluster = await TestCluster.start({ nWorkers: NAMES.length, seed });
    const { client } = cluster;
    for (const name of NAMES) {
      cluster.slowDown(
        name,
        { latency: 300 },
        NAMES.filter((other) => other !== name),
      );
    }
    const scattering = client.scatter(new Uint8Array(LARGE), { broadcast: true });
    await cluster.advance("100ms");
    const { workers } = await client.schedulerInfo();
    for (const [at, keys] of Object.entries(await client.hasWhat())) {
      if (keys.length > 0) cluster.killWorker(String(workers[at]?.name));
    }
    using future = await scattering;
    assertEquals((await future.result()).length, LARGE);
  }
});
