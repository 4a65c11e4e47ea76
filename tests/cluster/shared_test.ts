/** Locks, events, variables and queues that two clients of a cluster share. */

import { assert, assertEquals, assertRejects, assertThrows } from "@std/assert";
import {
  DistributedError,
  type Future,
  type Metadata,
  RpcError,
  SchedulerClosed,
  SerializationError,
  TaskError,
  TimeoutError,
} from "../../mod.ts";
import { startCluster } from "../support/clusters/cluster.ts";

Deno.test("Client.lock: one client holds a lock at a time, and the next gets it on release or when the holder leaves", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const { client } = cluster;
  await using other = await cluster.connect();
  const lease = await client.lock("l").acquire();
  await assertRejects(() => other.lock("l").acquire({ timeout: 50 }), TimeoutError, `"l" after 50 ms`);
  const waiting = other.lock("l").acquire();
  await lease.release();
  await lease.release();
  await using _second = await waiting;
  assertEquals(await client.lock("l").count(), 1);
  await assertRejects(
    () => client.semaphore("l", 2).acquire(),
    RpcError,
    "Inconsistent max leases: 2, expected: 1",
  );
  assertThrows(() => client.semaphore("l", 0), RangeError, "maxLeases");
  const controller = new AbortController();
  const given = client.lock("l").acquire({ signal: controller.signal });
  controller.abort(new Error("enough"));
  await assertRejects(() => given, Error, "enough");
});

Deno.test("Client.semaphore serves callers in order, even if one client has more callers than its connection limit", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const { client } = cluster;
  const numbers = Array.from({ length: 700 }, (_, i) => i);
  const served: number[] = [];
  const first = await client.lock("l").acquire();
  const all = Promise.all(numbers.map(async (i) => {
    await using _lease = await client.lock("l").acquire();
    served.push(i);
  }));
  await assertRejects(() => client.lock("l").acquire({ timeout: 100 }), TimeoutError, `"l" after 100 ms`);
  await first.release();
  await all;
  assertEquals(served, numbers);
  assert((await client.links()).length < 10);
});

Deno.test("Client.lock with a timeout of 0 acquires a lock only if it is free", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  await using _lease = await cluster.client.lock("l").acquire({ timeout: 0 });
  await assertRejects(() => cluster.client.lock("l").acquire({ timeout: 0 }), TimeoutError, `"l" after 0 ms`);
});

Deno.test("Client.queue accepts items from a client that has more pending gets than its connection limit", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  await using queue = await cluster.client.queue<number>("q");
  const numbers = Array.from({ length: 600 }, (_, i) => i);
  const got = Promise.all(numbers.map(() => queue.get()));
  for (const i of numbers) await queue.put(i);
  assertEquals((await got).toSorted((a, b) => a - b), numbers);
});

Deno.test("Client.event wakes its waiters", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  await using other = await cluster.connect();
  const event = cluster.client.event("e");
  await assertRejects(() => event.wait({ timeout: 20 }), TimeoutError);
  const waiting = event.wait();
  await other.event("e").set();
  await waiting;
  await event.clear();
  assertEquals(await other.event("e").isSet(), false);
});

Deno.test("Client.variable and Client.queue pass plain data and Futures, and keep the Futures alive", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const { client } = cluster;
  await using other = await cluster.connect();
  const variable = client.variable<Future<number>>("v");
  const waiting = other.variable<Future<number>>("v").get();
  const future = client.submit((x: number) => x + 1, 1);
  await variable.set(future);
  future.release();
  const taken = await waiting;
  assertEquals(await taken.result(), 2);
  variable.delete();
  assertEquals(await taken.result(), 2);

  await using queue = await client.queue<Future<number> | number[]>("q", 1);
  await using same = await other.queue<Future<number> | number[]>("q");
  await queue.put([1, 2]);
  await assertRejects(() => queue.put([3], { timeout: 20 }), TimeoutError);
  assertEquals([await same.size(), await same.get()], [1, [1, 2]]);
  const task = client.submit((x: number) => x * 3, 2);
  await queue.put(task);
  task.release();
  const item = await same.get();
  assert(!Array.isArray(item));
  assertEquals(await item.result(), 6);
  await assertRejects(
    () => queue.put([new Date()] as unknown as number[]),
    SerializationError,
    "Cannot share value[0]",
  );
});

Deno.test("Client.multiLock acquires several locks together, or a given number of them", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const { client } = cluster;
  await using other = await cluster.connect();
  const both = await client.multiLock(["a", "b"]).acquire();
  const gaveUp = "Gave up waiting for 2 of 2 locks after 50 ms";
  await assertRejects(() => other.multiLock(["b", "c"]).acquire({ timeout: 50 }), TimeoutError, gaveUp);
  await using _one = await other.multiLock(["b", "c"]).acquire({ count: 1 });
  const waiting = other.multiLock(["a"]).acquire();
  await both.release();
  await using _two = await waiting;
  await assertRejects(() => client.multiLock(["a"]).acquire({ count: 2 }), RangeError, "has only 1");
  assertThrows(() => client.multiLock([]), TypeError, "names");
});

Deno.test("Client.dataset keeps Futures on the cluster under a name, for other clients to get", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const { client } = cluster;
  await using other = await cluster.connect();
  const futures = client.map((x: number) => x * x, [1, 2, 3]);
  const value = { squares: futures, about: "squares", sizes: new Map([[3, "three"]]) };
  await client.dataset<typeof value>("d").publish(value);
  for (const future of futures) future.release();
  assertEquals(await other.datasets(), ["d"]);
  const { squares, ...rest } = await other.dataset<typeof value>("d").get();
  assertEquals(rest, { about: "squares", sizes: new Map([[3, "three"]]) });
  assertEquals(await other.gather(squares), [1, 4, 9]);
  const again = client.dataset<number>("d");
  await assertRejects(() => again.publish(1), RpcError, "Dataset d already exists");
  await again.publish(1, { override: true });
  assertEquals(await again.get(), 1);
  await again.unpublish();
  await assertRejects(() => again.get(), DistributedError, `No dataset "d" is published`);
  await assertRejects(() => client.dataset("d").publish([() => 1]), SerializationError, "value[0]");
});

Deno.test("Client.metadata stores plain data under a key path", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  await using other = await cluster.connect();
  const loss = cluster.client.metadata<number>("model", "loss");
  assertEquals(await loss.get(), undefined);
  await loss.set(0.5);
  assertEquals(await other.metadata("model").get(), { loss: 0.5 });
  const deeper = cluster.client.metadata("model", "loss", "deeper");
  await assertRejects(() => deeper.get(), RpcError, "Cannot look up deeper");
  for (const [name, text] of [["status", "uncaught-error"], ["op", "keep-alive"]] as const) {
    await other.metadata(name).set({ [name]: text });
    assertEquals(await other.metadata(name).get(), { [name]: text });
  }
  const odd = cluster.client.metadata("x") as Metadata<never>;
  await assertRejects(() => odd.set(new Date() as never), SerializationError, "Cannot share value");
});

Deno.test("Client.topic delivers events to subscribers until they exit the loop", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  await using other = await cluster.connect();
  const topic = cluster.client.topic<number>("t");
  await topic.log(1);
  const [news, more] = [await topic.subscribe(), await topic.subscribe()];
  for (const message of [2, 3, 4]) await other.topic<number>("t").log(message);
  const heard: number[] = [];
  for await (const { time, message } of news) {
    assert(Math.abs(time.getTime() - Date.now()) < 60_000);
    heard.push(message);
    if (message === 3) break;
  }
  assertEquals(heard, [2, 3]);
  assertEquals(await news.next(), { value: undefined, done: true });
  assertEquals((await topic.events()).map(({ message }) => message), [1, 2, 3, 4]);
  await more.next();
  const last = [more.next(), more.next(), more.next()];
  await other.topic<number>("t").log(5);
  assertEquals((await Promise.all(last)).map(({ value }) => value?.message), [3, 4, 5]);
  const waiting = assertRejects(() => more.next(), SchedulerClosed, "This client is closed");
  await cluster.client.close();
  await waiting;
});

Deno.test("Client.replicate, rebalance, nbytes and story", async () => {
  await using cluster = await startCluster({ nWorkers: 2 });
  const { client, workers } = cluster;
  await client.memoryManager("stop"); // it would drop the copies that are counted
  const future = client.submit((n: number) => new Uint8Array(n), 5000);
  const all = workers.map(({ address }) => address).sort();
  await client.replicate([future]);
  assertEquals((await client.whoHas([future]))[future.key]?.toSorted(), all);
  await client.replicate([future], { n: 1 });
  assertEquals((await client.whoHas([future]))[future.key]?.length, 1);
  await client.rebalance();
  await client.rebalance([future], { workers: all });
  const [bytes] = Object.values(await client.nbytes());
  assert(bytes !== undefined && bytes >= 5000, String(bytes));
  const story = await client.story(future);
  assertEquals(story.map(({ start, finish }) => `${start} → ${finish}`), [
    "released → waiting",
    "waiting → processing",
    "processing → memory",
  ]);
  assertEquals(await client.story(story[2]?.cause ?? ""), story.slice(2));
  const failed = client.submit(() => {
    throw new Error("no");
  });
  await assertRejects(() => client.replicate([failed]), TaskError, "no");
});

Deno.test("Errors of Client.lock mention a lock, and those of Client.semaphore a semaphore", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const { client } = cluster;
  for (const [one, kind] of [[client.lock("a"), "Lock"], [client.semaphore("b", 1), "Semaphore"]] as const) {
    await assertRejects(() => one.acquire({ timout: 1 } as never), TypeError, `${kind}.acquire`);
    await assertRejects(() => one.count({ timout: 1 } as never), TypeError, `${kind}.count`);
    await using _lease = await one.acquire();
    const text = `waiting for ${kind.toLowerCase()} "${one.name}"`;
    await assertRejects(() => one.acquire({ timeout: 20 }), TimeoutError, text);
  }
});
