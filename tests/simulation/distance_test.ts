/** Clients that are far from their cluster, or reach only its scheduler. Round trips are counted. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import {
  ActorLostError,
  Config,
  type ScatterOptions,
  SchedulerClosed,
  TimeoutError,
  wait,
} from "../../mod.ts";
import { TestCluster } from "../../testing.ts";
import { simulateActors } from "../support/simulation/actors.ts";
import { Traffic } from "./traffic.ts";

/** Milliseconds of a round trip of a distant client, and of a dial that nobody answers. */
const TRIP_MS = 100;
const DIAL_MS = 2000;
const WORKERS = ["w1", "w2", "w3", "w4", "w5"];
const LARGE = 9 * 2 ** 20;
const VERIFY = "distributed.scheduler.verify-contact-address";

const configWith = (settings: Record<string, unknown>) => new Config().with(settings, "the test");

/** Has round trips take a fixed time: one for clients, and one within the cluster. */
function wayOf(roundTripMs: number, withinMs = 0): Traffic {
  return new Traffic((from, to) =>
    (from.kind === "client" || to?.kind === "client" ? roundTripMs : withinMs) / 2000
  );
}

/** Starts a cluster whose client has a link for requests to its scheduler. */
async function start(config = new Config()): Promise<TestCluster> {
  const cluster = await TestCluster.start({ nWorkers: WORKERS.length, taskDuration: 0, config });
  await cluster.client.nthreads();
  return cluster;
}

/** Returns the round trips that something takes. */
async function tripsOf(cluster: TestCluster, act: () => Promise<unknown>): Promise<number> {
  const began = cluster.now;
  await act();
  return Math.round((cluster.now - began) / TRIP_MS);
}

const bytesOf = (length: number) => new Uint8Array(length).fill(7);
const copiesOn = async ({ client }: TestCluster) => Object.values(await client.hasWhat()).flat().length;

Deno.test("A high-latency client scatters a small value in one round trip, and gets it back in another", async () => {
  using way = wayOf(TRIP_MS);
  await using cluster = await start();
  for (const [i, broadcast] of [false, false, true].entries()) {
    const value = bytesOf(20_000 + i);
    const scattering = cluster.client.scatter(value, { broadcast });
    assertEquals(await tripsOf(cluster, () => scattering), 1);
    using future = await scattering;
    assertEquals(future.status, "finished");
    assertEquals(await tripsOf(cluster, async () => assertEquals(await future.result(), value)), 1);
    assertEquals(await copiesOn(cluster), broadcast ? WORKERS.length : 1);
  }
  assertEquals(way.between("client", "worker"), 0);
});

Deno.test("A low-latency client sends no values through its scheduler", async () => {
  using way = wayOf(1);
  await using cluster = await start();
  await (await cluster.client.scatter(bytesOf(20_000))).result();
  assert(way.between("client", "scheduler") < 20_000);
});

Deno.test("A high-latency client sends no large values through its scheduler, except one copy of a broadcast", async () => {
  using way = wayOf(TRIP_MS);
  await using cluster = await start();
  const megabytes = () =>
    (["scheduler", "worker"] as const).map((kind) => Math.round(way.between("client", kind) / 2 ** 20));
  await cluster.client.scatter(bytesOf(LARGE - 1)); // meanwhile it finds out that it reaches workers
  await cluster.advance("1s");
  assertEquals(megabytes(), [9, 0]);
  await (await cluster.client.scatter(bytesOf(LARGE))).result();
  assertEquals(megabytes(), [9, 18]);
  await cluster.client.scatter(bytesOf(LARGE + 1), { broadcast: true });
  assertEquals([megabytes(), await copiesOn(cluster)], [[18, 18], 2 + WORKERS.length]);
});

Deno.test("A high-latency client that can't reach any worker does not wait for its dials to fail", async () => {
  using _way = wayOf(TRIP_MS);
  await using cluster = await start();
  cluster.partition("client", WORKERS);
  for (let i = 0; i < 3; i++) {
    const trips = await tripsOf(cluster, async () => {
      using value = await cluster.client.scatter(bytesOf(LARGE + i));
      await value.result();
    });
    assert(trips < DIAL_MS / TRIP_MS / 2, `${trips} round trips`);
    await cluster.advance("2s");
  }
});

Deno.test("A high-latency client that can't dial its scheduler quickly falls back to the worker for a small result", async () => {
  using _way = wayOf(TRIP_MS);
  await using cluster = await TestCluster.start({ nWorkers: 1, taskDuration: 0 });
  const client = await cluster.connectClient();
  const future = client.submit(bytesOf, 20_000);
  await wait([future]);
  cluster.partition("client-2", "scheduler");
  const trips = await tripsOf(cluster, () => future.result());
  assert(trips < 1.5 * DIAL_MS / TRIP_MS, `${trips} round trips`);
  cluster.heal();
});

Deno.test("A high-latency client does not rely on a scheduler that may be outside the workers' network", async () => {
  using way = wayOf(TRIP_MS);
  const config = configWith({ [VERIFY]: false });
  await using cluster = await TestCluster.start({ config });
  await (await cluster.client.scatter(bytesOf(20_000))).result();
  assert(way.between("client", "scheduler") < 20_000);
});

Deno.test("Equal values from high-latency clients are stored once", async () => {
  using _way = wayOf(TRIP_MS);
  await using cluster = await start();
  await cluster.client.scatter("same");
  const other = await cluster.connectClient();
  assertEquals([await (await other.scatter("same")).result(), await copiesOn(cluster)], ["same", 1]);
});

Deno.test("A value that is scattered again is not lost if it overtakes its earlier release", async () => {
  for (let seed = 1; seed <= 40; seed++) {
    await using cluster = await TestCluster.start({ seed, latency: TRIP_MS });
    for (let round = 0; round < 6; round++) {
      const futures = await Promise.all(
        (round % 3 === 2 ? [1, 1] : [1]).map((x) => cluster.client.scatter(x)),
      );
      using count = cluster.client.submit((ones: number[]) => ones.length, futures);
      assertEquals(await count.result(), futures.length);
      for (const future of futures) future.release();
    }
  }
});

Deno.test("A high-latency client opens more connections for many concurrent calls", async () => {
  using _way = wayOf(TRIP_MS);
  await using cluster = await start();
  await using queue = await cluster.client.queue<number>("numbers");
  const trips = await tripsOf(
    cluster,
    () => Promise.all(Array.from({ length: 400 }, (_, i) => queue.put(i))),
  );
  assert(trips <= 6, `${trips} round trips`);
});

Deno.test("A client stops dialling workers after two are unreachable, and notices when they are reachable again", async () => {
  using way = wayOf(1);
  await using cluster = await start();
  const { client } = cluster;
  cluster.partition("client", WORKERS);
  const useAll = async () => {
    for (const name of WORKERS) {
      using value = await client.scatter(bytesOf(20_000), { hash: false, workers: [name] });
      assertEquals((await value.result()).length, 20_000);
    }
  };
  assertEquals(await tripsOf(cluster, useAll), 2 * DIAL_MS / TRIP_MS);
  await cluster.advance("2m");
  assertEquals(await tripsOf(cluster, useAll), 0);
  assertEquals(way.between("client", "worker"), 0);
  cluster.heal();
  await cluster.advance("2m");
  await useAll();
  assert(way.between("client", "worker") > 100_000);
});

Deno.test("Workers that fail one by one do not cut a client off from the others", async () => {
  using way = wayOf(1);
  await using cluster = await start();
  const futures = WORKERS.map((name, i) =>
    cluster.client.with({ workers: [name] }).submit(bytesOf, 20_000 + i)
  );
  await wait(futures);
  cluster.partition("client", ["w2", "w3", "w4"]);
  for (const future of futures) await future.result();
  assertEquals(Math.floor(way.between("client", "worker") / 20_000), 2);
});

Deno.test("A client that can't reach any worker calls actors through the scheduler", async () => {
  using _way = wayOf(1);
  await using cluster = await TestCluster.start({ nWorkers: 1 });
  cluster.partition("client", "w1");
  using actor = await cluster.client.actor((count: number) => ({
    add: (by: number) => count += by,
    nap: () => new Promise((resolve) => setTimeout(() => resolve(count), 5000)),
    fail: () => Promise.reject(new RangeError("no")),
  }), 0);
  assertEquals(await Promise.all([actor.add(1), actor.add(2), actor.nap(), actor.add(3)]), [1, 3, 3, 6]);
  await assertRejects(() => actor.fail(), Error, "no");
  const [first, second, third] = [actor.add(1), actor.add(1), actor.nap()];
  assertEquals([await first, await second], [7, 8]); // before the end of the third
  cluster.killWorker("w1");
  await assertRejects(() => third, ActorLostError, '"nap"');
});

Deno.test("Actors that are called through the scheduler answer in order, or fail with a specific error", async () => {
  const config = configWith({ "distributed.client.direct-to-workers": false });
  await simulateActors({ runs: 40, config });
});

Deno.test("An actor call through the scheduler may take minutes, even after a first reply", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1 });
  const client = await cluster.connectClient({ directToWorkers: false });
  using actor = await client.actor(() => ({
    one: () => 1,
    nap: () => new Promise((resolve) => setTimeout(() => resolve(2), 300_000)),
  }));
  assertEquals(await Promise.all([actor.one(), actor.one(), actor.nap()]), [1, 1, 2]);
});

Deno.test("A high-latency client's broadcast skips a frozen worker without losing the value", async () => {
  using _way = wayOf(TRIP_MS);
  await using cluster = await start();
  const value = bytesOf(2e6);
  const held = await cluster.client.scatter(value, { workers: ["w1"] });
  cluster.freezeWorker("w2");
  const trips = await tripsOf(cluster, () => cluster.client.scatter(value, { broadcast: true }));
  assert(trips < 1.5 * DIAL_MS / TRIP_MS, `${trips} round trips`);
  assertEquals(await copiesOn(cluster), WORKERS.length - 1);
  cluster.thawWorker("w2");
  await cluster.advance("1m");
  assertEquals((await held.result()).length, value.length);
});

Deno.test("A high-latency client that aborts a scatter leaves no value behind", async () => {
  using _way = wayOf(TRIP_MS);
  await using cluster = await start();
  cluster.freezeWorker("w1");
  await assertRejects(() => cluster.client.scatter(1, { broadcast: true, timeout: 500 }), TimeoutError);
  await cluster.advance(500);
  cluster.thawWorker("w1");
  await cluster.advance("1m");
  assertEquals(await copiesOn(cluster), 0);
});

Deno.test("A high-latency client's scatter waits until the client has reconnected", async () => {
  using _way = wayOf(TRIP_MS);
  const config = configWith({
    "distributed.client.reconnect": "5m",
    "distributed.scheduler.client-ttl": "5m",
  });
  await using cluster = await start(config);
  cluster.partition("client");
  const scattering = cluster.client.scatter(5);
  await cluster.advance("90s");
  cluster.heal();
  assertEquals(await (await scattering).result(), 5);
});

Deno.test("A high-latency client contacts workers directly if the scheduler does not relay values", async () => {
  using _way = wayOf(TRIP_MS);
  await using cluster = await start(
    configWith({ "distributed.scheduler.blocked-handlers": ["gather", "scatter"] }),
  );
  assertEquals((await (await cluster.client.scatter(bytesOf(20_000))).result()).length, 20_000);
});

Deno.test("A client waits for an actor's worker if the scheduler may be unable to reach that worker", async () => {
  const config = configWith({ [VERIFY]: false, "distributed.scheduler.blocked-handlers": ["actor_execute"] });
  await using cluster = await TestCluster.start({ nWorkers: 1, config });
  using actor = await cluster.client.actor(() => ({ one: () => 1 }));
  cluster.freezeWorker("w1");
  const answer = actor.one();
  await cluster.advance("3s");
  cluster.thawWorker("w1");
  assertEquals(await answer, 1);
});

Deno.test("A client whose timeouts are shorter than the connect timeout still learns that workers are unreachable", async () => {
  using _way = wayOf(1);
  await using cluster = await start();
  cluster.partition("client", WORKERS);
  const future = cluster.client.submit(bytesOf, 20_000);
  let failures = 0;
  while (failures < 10 && await future.result({ timeout: 1500 }).catch(() => undefined) === undefined) {
    failures++;
  }
  assert(failures < 6, `${failures} waits in vain`);
});

Deno.test("Scatters of a value that time out do not affect later scatters of it, and leave nothing behind", async () => {
  using _way = wayOf(TRIP_MS, TRIP_MS);
  for (let ms = 50; ms <= 500; ms += 30) {
    await using cluster = await start();
    const { client } = cluster;
    const brief = (options: ScatterOptions) =>
      client.scatter("v", options).then((f) => f.release(), () => {});
    await brief({ broadcast: true, timeout: 80 });
    const again = client.scatter("v", { broadcast: true });
    await cluster.advance(ms);
    const futures = [await client.scatter("v"), await again];
    await cluster.advance("5s");
    assertEquals(await client.gather(futures), ["v", "v"]);
    for (const future of futures) future.release();
    await cluster.advance("5s");
    await Promise.all([brief({ timeout: ms }), brief({ timeout: ms })]);
    await cluster.advance("1m");
    assertEquals(await copiesOn(cluster), 0, `after ${ms} ms`);
  }
});

Deno.test("A client that closes while the scheduler stores its value leaves nothing on workers", async () => {
  using _way = wayOf(TRIP_MS, TRIP_MS);
  await using cluster = await start();
  const client = await cluster.connectClient();
  await client.nthreads();
  const scattering = client.scatter(bytesOf(500_000), { broadcast: true }).catch(() => {});
  await cluster.advance(80);
  await client.close();
  await scattering;
  await cluster.advance("1m");
  const { workers } = await cluster.client.schedulerInfo();
  assertEquals(Object.values(workers).map(({ metrics }) => metrics.managedBytes), WORKERS.map(() => 0));
});

Deno.test("Values that a disconnected client had sent to workers are freed, and no other values", async () => {
  using _way = wayOf(1);
  await using cluster = await start();
  const held = await cluster.client.scatter(bytesOf(1000), { workers: ["w2"] });
  const client = await cluster.connectClient();
  await client.scatter(bytesOf(1000), { workers: ["w2"] });
  cluster.freezeWorker("w1");
  const scattering = assertRejects(
    () => client.scatter(bytesOf(500_000), { broadcast: true }),
    SchedulerClosed,
  );
  await cluster.advance(500);
  await client.close();
  await scattering;
  cluster.thawWorker("w1");
  await cluster.advance("3m");
  const { workers } = await cluster.client.schedulerInfo();
  assertEquals(Object.values(workers).flatMap(({ metrics }) => metrics.managedBytes || []), [1000]);
  assertEquals((await held.result()).length, 1000);
});

Deno.test("A client that does not connect to workers stores a large value even if one worker is frozen", async () => {
  await using cluster = await start();
  const client = await cluster.connectClient({ directToWorkers: false });
  cluster.freezeWorker("w1");
  assertEquals((await client.scatter(bytesOf(2e6))).status, "finished");
});
