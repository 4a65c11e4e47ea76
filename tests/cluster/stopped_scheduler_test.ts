/** A scheduler whose process is stopped while its machine still accepts connections, in virtual time. */

import { assertEquals, assertRejects } from "@std/assert";
import { SchedulerClosed } from "../../mod.ts";
import { Config } from "../../runtime/config/config.ts";
import { silenceLogs } from "../../runtime/config/logging.ts";
import { Engine } from "../../testing/test_cluster_internals.ts";
import { watchGlobals } from "../../testing/virtual_timers.ts";

const sleep = (seconds: number) => new Promise((resolve) => setTimeout(resolve, 1000 * seconds));

Deno.test("Workers and clients wait five minutes for a stopped scheduler and lose nothing, then give up", async () => {
  using _quiet = silenceLogs("critical");
  using _timers = watchGlobals();
  const way = { latency: 0.001, bandwidth: 1e9 };
  const engine = new Engine({ seed: 1, config: new Config(), way, taskMs: 100, outsideMs: 0, limit: 3600 });
  try {
    await engine.startScheduler();
    await engine.startWorker({ name: "w", nthreads: 1, resources: {} });
    const client = await engine.connect({});
    await engine.run(async () => {
      const data = await client.scatter(new Float64Array(1000));
      const queue = await client.queue<string>("q");
      const item = queue.get();
      await sleep(1);
      engine.setSchedulerHalted(true);
      await sleep(300);
      engine.setSchedulerHalted(false);
      await queue.put("late");
      assertEquals(await item, "late");
      await sleep(60);
      assertEquals(await client.submit((array: Float64Array) => array.length, data).result(), 1000);

      engine.setSchedulerHalted(true);
      await assertRejects(() => client.submit(() => 1).result({ timeout: "10m" }), SchedulerClosed);
    });
  } finally {
    await engine.close();
  }
});
