/** Test clusters: what a test can do to them, and that time, chance and waits are theirs. */

import {
  assert,
  assertEquals,
  assertMatch,
  assertNotEquals,
  assertRejects,
  assertStringIncludes,
  assertThrows,
} from "@std/assert";
import {
  CancelledError,
  type Client,
  currentTask,
  delayed,
  DistributedError,
  KilledWorker,
  progressOf,
  SchedulerClosed,
  TaskTimeoutError,
  TimeoutError,
  wait,
  workerClient,
} from "../mod.ts";
import { TestCluster } from "../testing.ts";

const square = (x: number) => x * x;
const sum = (xs: number[]) => xs.reduce((a, b) => a + b, 0);
const never = () => new Promise(() => {});
const range = (count: number) => Array.from({ length: count }, (_, i) => i);

Deno.test("TestCluster.killWorker loses results, which are computed again", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 3 });
  const squares = cluster.client.map(square, range(20));
  await cluster.client.gather(squares);
  cluster.killWorker("w1");
  cluster.killWorker("w2", { silently: true });
  assertEquals(await cluster.client.submit(sum, squares).result(), 2470);
  assertEquals([...cluster.workers.keys()], ["w3"]);
  const error = await assertRejects(() => cluster.restartWorker("w1"), DistributedError);
  assertStringIncludes(error.message, "there are: w3");
});

Deno.test("TestCluster ends long waits at once, by the cluster's time", async () => {
  await using cluster = await TestCluster.start({ realWait: 0, patience: "6m" });
  const task = cluster.client.submit(never);
  const before = cluster.now;
  await assertRejects(() => task.result({ timeout: "5m" }), TimeoutError);
  assertEquals(Math.round((cluster.now - before) / 60_000), 5);
  await cluster.advance("8m"); // also beyond the patience with a program that waits
  assertEquals(task.status, "pending");
  await assertRejects(() => cluster.advance(Infinity), RangeError, "milliseconds from 0 up");
  const limited = cluster.client.with({ timeout: "5m", pure: false }).submit(never);
  await assertRejects(() => limited.result(), TaskTimeoutError);
});

Deno.test("TestCluster.start gives the same run for the same seed", async () => {
  const logOf = async (seed: number) => {
    await using cluster = await TestCluster.start({ seed, nWorkers: 3, faults: { every: "200ms" } });
    await cluster.run(async () => {
      const numbers = cluster.client.map((_: number) => Math.random(), range(10));
      await cluster.client.submit(sum, numbers).result();
    });
    return cluster.log.join("\n");
  };
  const log = await logOf(7);
  // Often, because the process remembers some things about functions that it has sent.
  for (let i = 0; i < 10; i++) assertEquals(await logOf(7), log);
  assertNotEquals(await logOf(8), log);
});

Deno.test("TestCluster.partition keeps messages until it is healed", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 2 });
  const { client } = cluster;
  const results = client.map(square, range(6));
  await client.gather(results);
  cluster.partition("client", ["w1", "w2"]);
  assertEquals(await client.gather(results), [0, 1, 4, 9, 16, 25], "by way of the scheduler");
  cluster.partition("client");
  const late = client.submit(square, 9);
  await cluster.advance("2s");
  assertEquals(late.status, "pending");
  cluster.heal();
  assertEquals(await late.result(), 81);
  const error = assertThrows(() => cluster.partition("w9"), DistributedError);
  assertStringIncludes(error.message, 'no "w9"');
});

Deno.test("TestCluster.partition for long makes the scheduler give a worker up, and it comes back", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 2 });
  const { client } = cluster;
  const task = client.with({ workers: ["w1"] }).submit(square, 3);
  cluster.partition("w1");
  await cluster.advance("2m");
  assertEquals(Object.keys(await client.nthreads()).length, 1);
  cluster.heal();
  assertEquals(await task.result(), 9);
});

Deno.test("TestCluster.slowDown delays messages by latency and by size", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1, taskDuration: 0 });
  const { client } = cluster;
  using held = new DisposableStack(); // a Future that is collected sends a message, which changes the run
  const timeOf = async () => {
    const before = cluster.now;
    await held.use(client.with({ pure: false }).submit(() => new Uint8Array(1_000_000))).result();
    return cluster.now - before;
  };
  assert(await timeOf() < 100);
  cluster.slowDown("w1", { bandwidth: "100 kB" });
  assert(await timeOf() > 10_000);
  cluster.heal();
  assert(await timeOf() < 100);
  cluster.slowDown("client", { latency: "500ms" }, "scheduler");
  assert(await timeOf() > 100);
});

Deno.test("TestCluster.freezeWorker halts a worker until it is thawed", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1 });
  const task = cluster.client.submit(square, 5);
  await cluster.until(() => cluster.running.get(task.key) === "w1");
  cluster.freezeWorker("w1");
  await cluster.advance("10s");
  assertEquals(task.status, "pending");
  cluster.thawWorker("w1");
  assertEquals(await task.result(), 25);
});

Deno.test("TestCluster.restartScheduler loses Futures, and the cluster is usable again", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 2, realWait: 0 });
  const task = cluster.client.submit(never);
  await cluster.until(() => cluster.running.size === 1);
  await cluster.restartScheduler();
  const error = await task.result().catch((reason: unknown) => reason);
  assert(error instanceof CancelledError || error instanceof SchedulerClosed, String(error));
  const client = await cluster.connectClient();
  assertEquals(await client.submit(square, 4).result(), 16);
  await client.waitForWorkers(2);
});

Deno.test("TestCluster.restartWorker keeps the name, and addWorker takes options", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1 });
  const [before] = cluster.workers.values();
  await cluster.restartWorker("w1");
  const [after] = cluster.workers.values();
  assertNotEquals(after, before);
  assertEquals(await cluster.addWorker({ nthreads: 4, resources: { GPU: 1 } }), "w2");
  await assertRejects(() => cluster.addWorker({ name: "w2" }), TypeError, "taken");
  using task = cluster.client.with({ resources: { GPU: 1 } }).submit(never);
  await cluster.until(() => cluster.running.get(task.key) === "w2");
});

Deno.test("TestCluster reports what a program waits for when the cluster stalls", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1, patience: "1m" });
  const task = cluster.client.with({ key: "lonely", resources: { GPU: 1 } }).submit(square, 1);
  const error = await assertRejects(() => task.result(), CancelledError);
  assertStringIncludes(error.message, '"lonely" is no-worker');
  await using other = await TestCluster.start({ nWorkers: 0, patience: "1m" });
  await assertRejects(
    () => other.run(() => other.client.submit(square, 1).result()),
    DistributedError,
    "Workers: none",
  );
});

Deno.test("TestCluster gives tasks virtual time, task info, clients and actors", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 2 });
  const { client } = cluster;
  const slept = client.with({ key: "sleeper", pure: false }).submit(async () => {
    const start = Date.now();
    await new Promise((resolve) => setTimeout(resolve, 90_000));
    return [currentTask().key, Math.round((Date.now() - start) / 1000), new Date().getFullYear()];
  });
  assertEquals(await slept.result(), ["sleeper", 90, 2026]);
  const total = client.submit(async (count: number) => {
    await using inner = await workerClient();
    const parts = inner.map((x: number) => x + 1, Array.from({ length: count }, (_, i) => i));
    return (await inner.gather(parts)).reduce((a, b) => a + b, 0);
  }, 5);
  assertEquals(await total.result(), 15);
  using first = await client.actor((start: number) => ({ add: (by: number) => start += by }), 1);
  using second = await client.actor((start: number) => ({ add: (by: number) => start += by }), 100);
  assertEquals([await first.add(1), await second.add(1), await first.add(1)], [2, 101, 3]);
});

Deno.test("TestCluster fails what a stopped task waits for with its client, as a real worker does", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1 });
  const stopped = cluster.client.with({ timeout: "1s" }).submit(async () => {
    await (await workerClient()).event("never").wait().catch((why) => Object.assign(globalThis, { why }));
  });
  await stopped.exception();
  const why = String(Reflect.get(globalThis, "why"));
  Reflect.deleteProperty(globalThis, "why");
  assertMatch(why, /because its task was stopped/);
});

Deno.test("TestCluster gives tasks values of their own, though they run in the program", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1 });
  const { client } = cluster;
  const bytes = client.submit(() => new Uint8Array(2000)); // too large to come with its report
  const changed = client.submit((given: Uint8Array) => given.fill(9), bytes);
  assertEquals(await client.gather([changed, bytes]), [new Uint8Array(2000).fill(9), new Uint8Array(2000)]);
});

Deno.test("TestCluster pauses virtual time while tasks wait for external I/O", async () => {
  await using cluster = await TestCluster.start({ taskDuration: 0, realWait: "5m" });
  const task = cluster.client.submit(async (text: string) => {
    const hash = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(text));
    return new Uint8Array(hash)[0];
  }, "dask");
  const before = cluster.now;
  assertEquals(typeof await task.result({ timeout: 500 }), "number");
  assert(cluster.now - before < 500);
});

Deno.test("TestCluster leaves time outside of it alone, and puts the globals back", async () => {
  const before = [setTimeout, Date, Math.random, AbortSignal.timeout];
  {
    await using cluster = await TestCluster.start({ realWait: 0 });
    await using other = await TestCluster.start({ seed: 2 });
    const year = new Date().getFullYear();
    assert(
      new Date() instanceof Date && new Date().constructor === Date && Date.now() > 1e12 && year >= 2026,
    );
    await new Promise((resolve) => setTimeout(resolve, 1));
    const [one, two] = await Promise.all(
      [cluster, other].map((each) => each.run(() => each.client.submit(square, 3).result())),
    );
    assertEquals([one, two], [9, 9]);
    const signal = await cluster.run(async () => {
      const limit = AbortSignal.timeout(60_000);
      await assertRejects(
        () => cluster.client.submit(never).result({ signal: limit }),
        DOMException,
        "timed out",
      );
      return limit;
    });
    assert(signal.aborted);
  }
  assertEquals([setTimeout, Date, Math.random, AbortSignal.timeout], before);
});

Deno.test("TestCluster lets time pass for every wait of a client", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 2 });
  const { client } = cluster;
  const some = client.map(square, range(4));
  const waits: Readonly<Record<string, (client: Client) => Promise<unknown>>> = {
    wait: () => wait(some),
    progressOf: () => Array.fromAsync(progressOf(some)),
    scatter: () => client.scatter([1, 2]),
    run: () => client.run(() => 1),
    replicate: () => client.replicate(some),
    rebalance: () => client.rebalance(),
    whoHas: () => client.whoHas(some),
    schedulerInfo: () => client.schedulerInfo(),
    cancel: () => client.cancel([client.submit(never)]),
    mapStream: () => Array.fromAsync(client.mapStream(square, range(9))),
    asyncMap: async () => await client.gather(client.map(square, ReadableStream.from([11, 12]))),
    lock: async () => await (await client.semaphore("s", 1).acquire())[Symbol.asyncDispose](),
    queue: async () => {
      await using queue = await client.queue<number>("q");
      await queue.put(1);
      await queue.get();
    },
    topic: async () => {
      const news = await client.topic<string>("t").subscribe();
      const next = news.next();
      await client.topic<string>("t").log("hello");
      await next;
    },
    waitForWorkers: () => client.waitForWorkers(2),
    restart: () => client.restart(),
    close: async () => await (await cluster.connectClient()).close(),
  };
  for (const [name, waitFor] of Object.entries(waits)) {
    const before = cluster.now;
    await waitFor(client);
    assert(cluster.now > before, name);
  }
});

Deno.test("TestCluster blames a task that its workers die of", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 5, realWait: 0 });
  const task = cluster.client.submit(never);
  for (let i = 0; i < 4; i++) {
    await cluster.until(() => cluster.running.has(task.key));
    cluster.killWorker(cluster.running.get(task.key) ?? "");
  }
  await assertRejects(() => task.result(), KilledWorker);
});

Deno.test("TestCluster runs fused chains, and no further step of one that was cancelled", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1 });
  const sleep = delayed((x: number) => new Promise<number>((done) => setTimeout(done, 500, x)));
  const note = delayed((x: number) => (globalThis as { noted?: number }).noted = x);
  assertEquals(await cluster.client.compute(note(sleep(1)), { fuse: true }).result(), 1);
  const future = cluster.client.compute(note(sleep(2)), { fuse: true });
  await cluster.advance("200ms");
  await future.cancel();
  await cluster.advance("1m");
  assertEquals(Reflect.get(globalThis, "noted"), 1);
  Reflect.deleteProperty(globalThis, "noted");
});
