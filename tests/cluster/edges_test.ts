import { assertEquals, assertRejects, assertStringIncludes, assertThrows } from "@std/assert";
import { listen } from "../../comm/core/listen.ts";
import {
  asCompleted,
  CancelledError,
  Client,
  type Future,
  SchedulerClosed,
  TimeoutError,
} from "../../mod.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";

const sum = (a: Float64Array) => a.reduce((x, y) => x + y, 0);

Deno.test("Client.submit and scatter snapshot buffers at call time, so the caller may reuse them", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const buffer = new Float64Array(10_000);
  const sums = [1, 2, 3].map((value) => client.submit(sum, buffer.fill(value)));
  const scattering = client.scatter(buffer.fill(4));
  buffer.fill(5);
  assertEquals(await client.gather(sums), [10_000, 20_000, 30_000]);
  assertEquals(await client.submit(sum, await scattering).result(), 40_000);
  assertEquals(await client.submit(sum, new Float64Array(10_000).fill(1)).result(), 10_000);
});

Deno.test("Future.result rejects if the Future is released before a large result was fetched", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const future = cluster.client.submit((n: number) => new Uint8Array(n), 100_000);
  await future.exception();
  const waiting = future.result();
  future.release();
  await assertRejects(() => waiting, CancelledError);
});

Deno.test("Client.gather returns a separate value for each occurrence of a Future, and resolves Sets and iterators", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const large = client.submit(() => new Uint8Array(100_000));
  const [x, y] = await client.gather([large, large]);
  x.fill(9);
  assertEquals(y[0], 0);
  const futures = client.map((n: number) => 2 * n, [1, 2]);
  assertEquals(await client.gather(new Set(futures)), new Set([2, 4]));
  assertEquals(await client.gather(futures.values()), [2, 4]);
  class Box {
    readonly inside = large;
  }
  await assertRejects(() => client.gather([new Box()]), TypeError, `"value[0].inside"`);
});

Deno.test("Client.submit rejects a released Future, and one from another scheduler, which gather accepts", async () => {
  await using here = await startCluster({ nWorkers: 1, protocol: "tcp" });
  await using there = await startCluster({ nWorkers: 1, protocol: "tcp" });
  const released = here.client.submit(() => 1);
  released.release();
  const double = (n: number) => 2 * n;
  assertThrows(() => here.client.submit(double, released), TypeError, `at "args[0]": it was released`);
  const foreign = there.client.submit(() => 2);
  const address = there.scheduler.address;
  assertThrows(() => here.client.submit(double, foreign), TypeError, address);
  await assertRejects(() => here.client.variable<Future<number>>("v").set(foreign), TypeError, address);
  await using queue = await here.client.queue<Future<number>>("q");
  await assertRejects(() => queue.put(foreign), TypeError, address);
  await assertRejects(() => here.client.dataset("d").publish(foreign), TypeError, address);
  assertEquals(await here.client.gather([foreign, here.client.submit(() => 3), foreign]), [2, 3, 2]);
});

Deno.test("Future.addDoneCallback survives an async callback that rejects", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const future = cluster.client.submit(() => 1);
  const called = Promise.withResolvers<void>();
  future.addDoneCallback(async (done) => {
    await done.result();
    called.resolve();
    throw new Error("in a callback");
  });
  await called.promise;
  assertEquals(await future.result(), 1);
});

Deno.test("asCompleted ends when it is closed before its first iteration", async () => {
  await using cluster = await startCluster({ nWorkers: 0, protocol: "tcp" });
  const futures = asCompleted([cluster.client.submit(() => 1)]);
  assertEquals(await futures.return?.(), { done: true, value: undefined });
  assertEquals(await futures.next(), { done: true, value: undefined });
});

Deno.test("A dependent that is submitted again right after a cancellation is computed", async () => {
  await using cluster = await startCluster({ nWorkers: 0, protocol: "tcp" });
  const { client } = cluster;
  const one = () => 1;
  const increment = (n: number) => n + 1;
  const pure = client.with({ pure: true });
  const first = pure.submit(one);
  const dependent = pure.submit(increment, first);
  await client.processing(); // the graph is there
  await first.cancel();
  const again = pure.submit(increment, pure.submit(one));
  await cluster.addWorker();
  assertEquals(await again.result(), 2);
  await assertRejects(() => dependent.result(), CancelledError);
});

Deno.test("Client.connect times out if its registration gets no reply", async () => {
  const silent = await listen("tcp://127.0.0.1:0", {
    onComm: async (comm) => {
      await comm.read().catch(() => {});
      await comm.read().catch(() => {});
    },
  });
  // On a slow machine the time can be over before there is a link to register on.
  let message = "";
  for (const timeout of [200, 2000, 10_000, 60_000]) {
    ({ message } = await assertRejects(
      () => Client.connect(silent.contactAddress, { timeout }),
      TimeoutError,
    ));
    if (!message.startsWith("No scheduler answered")) break;
  }
  assertStringIncludes(message, "accepted the connection, but did not answer within");
  await silent.close();
});

Deno.test("A closed client reports that it is closed, and cancels its pending fetches", async () => {
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  const client = await cluster.connect();
  const large = client.submit(() => new Uint8Array(20_000_000));
  await large.exception();
  const fetching = large.result();
  await Promise.all([assertRejects(() => fetching, CancelledError, "the client was closed"), client.close()]);
  await assertRejects(() => client.schedulerInfo(), SchedulerClosed, "This client is closed");
});
