/** Clients act on the scheduler's reports of a loss when they come. All times are virtual. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { ActorLostError, CancelledError, Config, type Future } from "../../mod.ts";
import { TestCluster } from "../../testing.ts";

/** Nothing but a report ends a wait within an hour. */
const config = new Config().with({
  "distributed.comm.timeouts.tcp": "10h",
  "distributed.scheduler.active-memory-manager.start": false, // it would drop a copy
}, "a test");
const OPTIONS = { nWorkers: 1, seed: 1, latency: 0.1, taskDuration: 0, config };

/** More milliseconds than a few messages take, and fewer than any pause. */
const AT_ONCE = 40;

async function assertAtOnce(cluster: TestCluster, act: () => Promise<unknown>): Promise<void> {
  const begin = cluster.now;
  await act();
  assert(cluster.now - begin < AT_ONCE, `It took ${cluster.now - begin} ms`);
}

function counter(count: number) {
  return { add: (by: number) => count += by, never: () => new Promise<void>(() => {}) };
}

Deno.test("An actor is made again as soon as the scheduler reports its loss", async () => {
  await using cluster = await TestCluster.start(OPTIONS);
  using actor = await cluster.client.with({ retries: 1 }).actor(counter, 1);
  await cluster.addWorker();
  cluster.slowDown("client", { latency: 0.5 }, "scheduler"); // the client notices the loss first
  const failed = assertRejects(() => actor.never(), ActorLostError, '"never"');
  await cluster.advance("1s");
  cluster.killWorker("w1");
  await failed;
  await assertAtOnce(cluster, async () => assertEquals(await actor.add(1), 2));
});

Deno.test("A call of an actor that is out of reach fails when the scheduler reports its loss", async () => {
  await using cluster = await TestCluster.start(OPTIONS);
  using actor = await cluster.client.actor(counter, 1);
  await actor.add(1);
  cluster.partition("client", "w1");
  const failed = assertRejects(() => actor.add(1), ActorLostError, '"add"');
  await cluster.advance("1s");
  cluster.killWorker("w1");
  await failed;
});

Deno.test("An actor's answer counts although the report of its loss overtakes it", async () => {
  await using cluster = await TestCluster.start(OPTIONS);
  using actor = await cluster.client.actor(counter, 1);
  await actor.add(1);
  cluster.slowDown("client", { latency: 20 }, "w1");
  const answer = actor.add(1);
  await cluster.advance(25);
  await cluster.client.restart();
  assertEquals(await answer, 3);
});

const large = (fill: number) => new Uint8Array(5000).fill(fill);

/** Returns a result that a request to "w1" will not bring. There is a second worker. */
async function outOfReach(cluster: TestCluster): Promise<Future<Uint8Array>> {
  const future = cluster.client.submit(large, 7);
  await future.result(); // opens a link
  await cluster.addWorker();
  cluster.partition("client", "w1");
  return future;
}

for (const copies of [1, 2]) {
  Deno.test(`A fetch turns elsewhere as soon as the scheduler loses the holder, one of ${copies}`, async () => {
    await using cluster = await TestCluster.start(OPTIONS);
    const future = await outOfReach(cluster);
    await cluster.client.replicate([future], { n: copies });
    const result = future.result();
    await cluster.advance("4.5s");
    cluster.killWorker("w1");
    await assertAtOnce(cluster, async () => assertEquals(await result, large(7)));
  });
}

Deno.test("A fetch from a silent holder ends as soon as its task is cancelled", async () => {
  await using cluster = await TestCluster.start(OPTIONS);
  const future = await outOfReach(cluster);
  const failed = assertRejects(() => future.result(), CancelledError);
  await cluster.advance("4.5s");
  await assertAtOnce(cluster, () => Promise.all([future.cancel(), failed]));
});
