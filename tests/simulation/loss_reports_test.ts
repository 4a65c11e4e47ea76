/** Clients act on the scheduler's reports of a loss as soon as they arrive. All times are virtual. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { ActorLostError, CancelledError, Config } from "../../mod.ts";
import { TestCluster } from "../../testing.ts";

/** Nothing but a report ends a wait within an hour. */
const config = new Config().with({ "distributed.comm.timeouts.tcp": "10h" }, "a test");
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

Deno.test("An actor is recreated as soon as the scheduler reports its loss", async () => {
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

Deno.test("A call to an unreachable actor fails when the scheduler reports the actor's loss", async () => {
  await using cluster = await TestCluster.start(OPTIONS);
  using actor = await cluster.client.actor(counter, 1);
  await actor.add(1);
  cluster.partition("client", "w1");
  const failed = assertRejects(() => actor.add(1), ActorLostError, '"add"');
  await cluster.advance("1s");
  cluster.killWorker("w1");
  await failed;
});

Deno.test("An actor call is cancelled if its client closes, even if the worker first reports that the actor is gone", async () => {
  await using cluster = await TestCluster.start(OPTIONS);
  const client = await cluster.connectClient();
  const actor = await client.actor(counter, 1);
  const failed = assertRejects(() => actor.never(), CancelledError, "the client was closed");
  await cluster.advance("1s");
  cluster.slowDown("scheduler", { latency: 10 });
  await client.close();
  await failed;
});

Deno.test("An actor's reply is accepted even if the report of the actor's loss arrives first", async () => {
  await using cluster = await TestCluster.start(OPTIONS);
  using actor = await cluster.client.actor(counter, 1);
  await actor.add(1);
  cluster.slowDown("client", { latency: 20 }, "w1");
  const answer = actor.add(1);
  await cluster.advance(25);
  await cluster.client.restart();
  assertEquals(await answer, 3);
});

Deno.test("A variable's task is not kept alive by a get that was aborted while its reply was in flight", async () => {
  await using cluster = await TestCluster.start(OPTIONS);
  const { client } = cluster;
  const variable = client.variable("v");
  {
    using future = client.submit(() => 1);
    await future.result();
    await variable.set(future);
  }
  cluster.slowDown("client", { latency: 20 }, "scheduler");
  const controller = new AbortController();
  const failed = assertRejects(() => variable.get({ signal: controller.signal }), DOMException);
  await cluster.advance(30);
  controller.abort();
  await failed;
  variable.delete();
  await cluster.advance("1s");
  assertEquals(Object.values(await client.hasWhat()), [[]]);
});

Deno.test("Variable.set fails quickly if a restart has cancelled its Future's task", async () => {
  await using cluster = await TestCluster.start(OPTIONS);
  const other = await cluster.connectClient();
  const future = cluster.client.submit(() => 1);
  await future.result();
  cluster.slowDown("client", { latency: 100 }, "scheduler"); // the restart is there first
  const begin = cluster.now;
  const failed = assertRejects(() => cluster.client.variable("v").set(future), CancelledError, "restarted");
  await Promise.all([failed.then(() => assert(cluster.now - begin < 2000)), other.restart()]);
});
