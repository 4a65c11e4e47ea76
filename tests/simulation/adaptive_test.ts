/** Adaptive clusters in virtual time: they grow under load, shrink without it, and lose nothing. */

import { assert, assertEquals } from "@std/assert";
import { AdaptiveCluster } from "../support/simulation/adaptive_cluster.ts";

const SEEDS = [1, 2];

Deno.test("An adaptive cluster goes from 0 to 4 workers and back for each burst, and loses no task", async () => {
  for (const seed of SEEDS) {
    await using cluster = await AdaptiveCluster.start(seed, { maximum: 4 });
    for (let burst = 1; burst <= 3; burst++) {
      cluster.submit(40, 1);
      await cluster.until(() => cluster.isDone);
      await cluster.fetchAll();
      await cluster.until(() => cluster.size === 1);
      await cluster.pass(10);
      assertEquals(cluster.size, 1, `seed ${seed}: somebody has to keep the results`);
      await cluster.fetchAll();
      cluster.release();
      await cluster.until(() => cluster.size === 0);
      assertEquals(
        [cluster.started, cluster.closed, cluster.most],
        [4 * burst, 4 * burst, 4],
        `seed ${seed}`,
      );
    }
  }
});

Deno.test("An adaptive cluster learns to keep its workers between closely spaced bursts", async () => {
  for (const seed of SEEDS) {
    await using cluster = await AdaptiveCluster.start(seed, { maximum: 4, targetDuration: "1s" });
    for (let burst = 0; burst < 20; burst++) {
      cluster.submit(8, 0.3);
      await cluster.pass(5); // more idle looks than `waitCount`
    }
    await cluster.until(() => cluster.isDone);
    assert(cluster.started <= 12, `seed ${seed}: ${cluster.started} workers were started for 20 bursts`);
  }
});

Deno.test("An adaptive cluster replaces workers that die, and all tasks succeed", async () => {
  for (const seed of SEEDS) {
    await using cluster = await AdaptiveCluster.start(seed, { minimum: 1, maximum: 4 });
    cluster.submit(120, 1); // enough work to need every replacement
    for (let i = 0; i < 8; i++) {
      await cluster.pass(2);
      cluster.crash();
    }
    await cluster.until(() => cluster.isDone);
    await cluster.fetchAll();
    cluster.release();
    await cluster.until(() => cluster.size === 1);
    assert(cluster.started >= 4 + 8, `seed ${seed}: ${cluster.started} workers were started`);
  }
});

Deno.test("An adaptive cluster keeps workers that are already running tasks before their start-up has finished", async () => {
  await using cluster = await AdaptiveCluster.start(1, { maximum: 4 });
  cluster.lag = 1000;
  cluster.submit(8, 10);
  await cluster.pass(10);
  assertEquals([cluster.started, cluster.closed], [4, 0]);
  // When they are spare, their results are moved first.
  await cluster.until(() => cluster.isDone && cluster.closed === 3);
  await cluster.pass(1);
  assertEquals([cluster.isDone, cluster.started, cluster.closed], [true, 4, 3]);
  await cluster.fetchAll();
});
