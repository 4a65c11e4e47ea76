/** A scheduler whose process is stopped while its machine still accepts connections, in virtual time. */

import { assertEquals, assertRejects } from "@std/assert";
import { type Client, DistributedError, SchedulerClosed } from "../../mod.ts";
import { Config } from "../../runtime/config/config.ts";
import { silenceLogs } from "../../runtime/config/logging.ts";
import { TestClusterEngine } from "../../testing/test_cluster_engine.ts";
import { watchGlobals } from "../../testing/virtual_timers.ts";

const sleep = (seconds: number) => new Promise((resolve) => setTimeout(resolve, 1000 * seconds));

/** Runs `act` with a client of a cluster that has one worker. `stop` stops the scheduler for some seconds. */
async function withCluster(
  act: (client: Client, stop: (seconds: number) => Promise<void>, engine: TestClusterEngine) => Promise<void>,
): Promise<void> {
  using _quiet = silenceLogs("critical");
  using _timers = watchGlobals();
  const way = { latency: 0.001, bandwidth: 1e9 };
  const engine = new TestClusterEngine({
    seed: 1,
    config: new Config(),
    way,
    taskMs: 100,
    outsideMs: 0,
    limit: 3600,
  });
  const stop = async (seconds: number) => {
    engine.setSchedulerHalted(true);
    await sleep(seconds);
    engine.setSchedulerHalted(false);
  };
  try {
    await engine.startScheduler();
    await engine.startWorker({ name: "w", nthreads: 1, resources: {} });
    const client = await engine.connect({});
    await engine.run(() => act(client, stop, engine));
  } finally {
    await engine.close(AbortSignal.abort());
  }
}

Deno.test("Workers and clients wait five minutes for a stopped scheduler and lose nothing", async () => {
  await withCluster(async (client, stop) => {
    const data = await client.scatter(new Float64Array(1000));
    const queue = await client.queue<string>("q");
    const item = queue.get();
    await sleep(1);
    await stop(300);
    await queue.put("late");
    assertEquals(await item, "late");
    await sleep(60);
    assertEquals(await client.submit((array: Float64Array) => array.length, data).result(), 1000);
  });
});

Deno.test("Requests that need a new connection wait for a stopped scheduler", async () => {
  await withCluster(async (client, stop) => {
    const large = client.submit(() => new Float64Array(100_000));
    await sleep(1);
    const [, [array], scattered, { workers }] = await Promise.all([
      stop(300),
      client.gather([large]),
      client.scatter(new Float64Array(7)),
      client.schedulerInfo(),
      client.lock("other").acquire().then((lease) => lease.release()),
    ]);
    assertEquals([array.length, (await scattered.result()).length], [100_000, 7]);
    assertEquals(Object.keys(workers).length, 1);
  });
});

Deno.test("A lock stays with its holder while the scheduler is stopped", async () => {
  await withCluster(async (client, stop, engine) => {
    const lease = await client.lock("report").acquire();
    const rival = await engine.connect({});
    let isTaken = false;
    const taking = rival.lock("report").acquire().finally(() => isTaken = true);
    await sleep(1);
    await stop(300);
    await sleep(120);
    assertEquals(isTaken, false);
    await lease.release();
    await (await taking).release();
  });
});

Deno.test("Futures and requests fail if the scheduler stays stopped", async () => {
  await withCluster(async (client, _stop, engine) => {
    engine.setSchedulerHalted(true);
    await Promise.all([
      assertRejects(() => client.submit(() => 1).result({ timeout: "10m" }), SchedulerClosed),
      assertRejects(() => client.schedulerInfo(), DistributedError),
    ]);
  });
});
