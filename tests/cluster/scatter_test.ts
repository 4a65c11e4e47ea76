import { assert, assertEquals, assertNotEquals, assertRejects } from "@std/assert";
import { Scatterer } from "../../client/fetch/scatter.ts";
import { ReusableBuffer } from "../../client/fetch/reusable_buffer.ts";
import { UPLOADS_MAX } from "../../client/fetch/upload_limit.ts";
import { Session } from "../../client/session/session.ts";
import { CancelledError, Client, CommClosed, type Future, LocalCluster, TimeoutError } from "../../mod.ts";
import { connect } from "../../comm/core/connect.ts";
import type { ClientId } from "../../protocol/messages/types/field_validators.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { TestCluster } from "../../testing.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";

async function holdersOf(client: Client, future: Future<unknown>): Promise<string[]> {
  return Object.values(await client.whoHas([future])).flat();
}

Deno.test("Client.scatter stores a value on a worker for tasks to use", async () => {
  await using cluster = await sharedCluster();
  const { client } = cluster;
  const data = await client.scatter(new Float64Array([1, 2, 3.5]));
  assertEquals([data.status, (await holdersOf(client, data)).length], ["finished", 1]);
  const sum = (xs: Float64Array, factor: number) => factor * xs.reduce((a, b) => a + b);
  assertEquals(await client.gather(client.map(sum, [data, data], [1, 2])), [6.5, 13]);
  assertEquals(await data.result(), new Float64Array([1, 2, 3.5]));
  const plain = await client.scatter({ rows: [1, "two", null] });
  assertEquals(await plain.result(), { rows: [1, "two", null] });
});

for (const protocol of ["inproc", "tls"] as const) {
  Deno.test(`Large values that are scattered one after another keep their contents, over ${protocol}`, async () => {
    await using cluster = await LocalCluster.start({ nWorkers: 2, protocol });
    const client = await cluster.connectClient();
    const give = (i: number) => client.scatter(new Uint8Array(2 ** 24).fill(i));
    const futures = [await give(1), ...await Promise.all([give(2), give(3)]), await give(4)];
    const values = await client.gather(futures);
    assertEquals(values.map((value) => [value[0], value.at(-1)]), [[1, 1], [2, 2], [3, 3], [4, 4]]);
  });

  Deno.test(`Client.scatter with copy: false lets the caller reuse the buffer afterwards, over ${protocol}`, async () => {
    await using cluster = await LocalCluster.start({ nWorkers: 1, protocol });
    const client = await cluster.connectClient();
    const bytes = new Uint8Array(new ArrayBuffer(2 ** 23, { maxByteLength: 2 ** 24 })).fill(1);
    const lent = await client.scatter(bytes, { copy: false });
    assertEquals((await client.scatter(bytes)).key, lent.key);
    const other = await client.scatter(bytes.slice().fill(2), { copy: false });
    const next = await client.scatter(new Uint8Array(2 ** 23).fill(3));
    assertEquals(bytes[0], 1);
    bytes.fill(4);
    const values = await client.gather([lent, other, next]);
    assertEquals(values.map((value) => value.at(-1)), [1, 2, 3]);
  });
}

Deno.test("Client.scatter copies only values that contain the caller's buffers", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 1, protocol: "tls" });
  const client = await cluster.connectClient();
  const { copy } = ReusableBuffer.prototype;
  using stack = new DisposableStack();
  stack.defer(() => void (ReusableBuffer.prototype.copy = copy));
  let copies = 0;
  ReusableBuffer.prototype.copy = function (payload) {
    copies++;
    return copy.call(this, payload);
  };
  const bytes = new Uint8Array(100_000);
  const values = ["a".repeat(100_000), new Set([1]), bytes, { bytes }];
  const expected = structuredClone(values);
  const futures = values.map((value) => client.scatter(value));
  bytes.fill(1);
  assertEquals(await client.gather(await Promise.all(futures)), expected);
  assertEquals(copies, 2);
});

Deno.test("Client.scatter of an equal value gives the same key, and sends it once", async () => {
  await using cluster = await sharedCluster();
  const { client } = cluster;
  const other = await cluster.connect();
  const first = await client.scatter([1, 2]);
  const second = await other.scatter([1, 2]);
  assertEquals(first.key, second.key);
  assertEquals((await holdersOf(client, first)).length, 1);
  const atOnce = await Promise.all([client.scatter([3]), client.scatter([3]), client.scatter([3])]);
  atOnce[0].release();
  assertEquals([(await holdersOf(client, atOnce[1])).length, await atOnce[2].result()], [1, [3]]);
  assertNotEquals((await client.scatter([2, 1])).key, first.key);
  assertNotEquals((await client.scatter([1, 2], { hash: false })).key, first.key);
  first.release();
  assertEquals(await second.result(), [1, 2]);
  assertNotEquals(
    (await client.scatter(new Uint8Array(4))).key,
    (await client.scatter(new Uint8Array(5))).key,
  );
  assertNotEquals(
    (await client.scatter(new Float32Array(2))).key,
    (await client.scatter(new Float64Array(1))).key,
  );
});

Deno.test("Client.scatter supports named workers, broadcast, and round-robin placement", async () => {
  await using cluster = await startCluster({ nWorkers: 3 });
  const { client, workers } = cluster;
  await client.memoryManager("stop"); // it would drop the copies that are counted
  // A worker is passed over if a new link to it takes long, so the links are made before.
  for (const { address } of workers) await client.links(address);
  const all = new Set<string>(workers.map((worker) => worker.address));
  const everywhere = await client.scatter("x", { broadcast: true });
  assertEquals(new Set(await holdersOf(client, everywhere)), all);
  const twice = await client.scatter("y", { broadcast: 2 });
  assertEquals((await holdersOf(client, twice)).length, 2);
  const there = await client.scatter("z", { workers: ["w1"] });
  assertEquals<unknown>(await holdersOf(client, there), [workers[1]?.address]);
  const parts = await Promise.all([1, 2, 3].map((i) => client.scatter(i, { hash: false })));
  const holders = await Promise.all(parts.map((part) => holdersOf(client, part)));
  assertEquals(new Set(holders.flat()), all);
  await assertRejects(() => client.scatter(1, { broadcast: 0 }), RangeError, "broadcast");
  await assertRejects(() => client.scatter(1, { workers: ["nobody"], timeout: 1 }), TimeoutError);
});

Deno.test("Client.scatter: losing a value cancels its Future and its dependents", async () => {
  await using cluster = await startCluster();
  const { client, workers } = cluster;
  await client.memoryManager("stop"); // it would drop the copies that are counted
  const data = await client.scatter("precious", { workers: ["w0"] });
  const waiting = client.with({ workers: ["nobody"] }).submit((text: string) => text.length, data);
  const before = client.with({ workers: ["w1"] }).submit((text: string) => text.length + 1, data);
  assertEquals(await before.result(), 9);
  // w1 has a copy by now, made for the task: the value lives on.
  assertEquals((await holdersOf(client, data)).length, 2);
  await workers[0]?.close();
  assertEquals(await data.result(), "precious");
  await workers[1]?.close();
  await assertRejects(() => waiting.result(), CancelledError);
  await assertRejects(() => data.result(), CancelledError, "had the only copy of this scattered value");
  const late = client.submit((n: number) => n, client.submit((text: string) => text.length, data));
  const { message } = await assertRejects(() => late.result(), CancelledError, "had the only copy");
  assertEquals(message.match(/it takes/g)?.length, 1);
});

Deno.test("Client.scatter frees the value when its last Future is released", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const data = await client.scatter(new Uint8Array(100));
  const size = client.submit((bytes: Uint8Array) => bytes.length, data);
  assertEquals(await size.result(), 100);
  data.release();
  assertEquals(await size.result(), 100);
  await client.cancel([]); // confirmed behind the release, which a question could overtake
  assertEquals(Object.values(await client.hasWhat()), [[size.key]]);
  const again = await client.scatter(new Uint8Array(100));
  assertEquals((await again.result()).length, 100);
});

Deno.test("Client.scatter goes through the scheduler if no worker is reachable", async () => {
  await using cluster = await sharedCluster();
  const { client, scheduler } = cluster;
  const session = await Session.open(
    scheduler.address,
    cluster.security ? { security: cluster.security } : {},
  );
  try {
    const call = session.pool.call.bind(session.pool);
    const refused: string[] = [];
    session.pool.call = ((address, request, signal, limit) => {
      if (address === scheduler.address) return call(address, request, signal, limit);
      refused.push(address);
      return Promise.reject(new CommClosed(address, "out of reach"));
    }) as typeof call;
    const data = await new Scatterer(session).scatter("far", {});
    assertEquals(refused.length, 2);
    assertEquals([data.status, (await holdersOf(client, data)).length], ["finished", 1]);
    const echo = client.submit((text: unknown) => text, data);
    assertEquals(await echo.result(), "far");
  } finally {
    await session.close();
  }
});

Deno.test("Client.scatter that fails on one worker leaves no copies on the other workers", async () => {
  await using cluster = await startCluster({ protocol: "tcp" });
  const { client, scheduler, workers } = cluster;
  const taker = workers[0]?.address;
  assert(taker !== undefined);
  const session = await Session.open(scheduler.address, {});
  const ask = session.pool.call.bind(session.pool);
  await ask(taker, WORKER_OPERATIONS.ping, {}); // it would be passed over if a new link took long
  const taken = Promise.withResolvers<unknown>();
  session.pool.call = (async (...request: Parameters<typeof ask>) => {
    const [address, operation] = request;
    if (operation.op !== WORKER_OPERATIONS.update_data.op) return await ask(...request);
    if (address === taker) taken.resolve(await ask(...request));
    else await taken.promise.then(() => Promise.reject(new TypeError("broken")));
    return await taken.promise;
  }) as typeof ask;
  await assertRejects(() => new Scatterer(session).scatter("x", { broadcast: true }), TypeError, "broken");
  await session.close();
  const after = client.with({ workers: [taker] }).submit(() => "after");
  await after.result();
  await using comm = await connect(taker);
  assertEquals(await call(comm, WORKER_OPERATIONS.keys, {}), [after.key]);
});

Deno.test("Client.scatter of many values keeps only a few in flight, and applies the timeout only to those", async () => {
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  await using stack = new AsyncDisposableStack();
  const session = stack.adopt(await Session.open(cluster.scheduler.address, {}), (open) => open.close());
  const ask = session.pool.call.bind(session.pool);
  const allPlaced = Promise.withResolvers<void>();
  let [placed, underWay, most] = [0, 0, 0];
  session.pool.call = (async (...request: Parameters<typeof ask>) => {
    if (request[1].op !== WORKER_OPERATIONS.update_data.op) {
      return await ask(...request).finally(() => ++placed === 40 && allPlaced.resolve());
    }
    most = Math.max(most, ++underWay);
    await allPlaced.promise;
    return await ask(...request).finally(() => underWay--);
  }) as typeof ask;
  const scatterer = new Scatterer(session);
  const { signal } = new AbortController(); // so each has a request of its own
  const futures = await Promise.all(Array.from({ length: 40 }, (_, i) => scatterer.scatter(i, { signal })));
  assertEquals([new Set(futures.map(({ status }) => status)), most], [new Set(["finished"]), UPLOADS_MAX]);
});

for (const directToWorkers of [true, false]) {
  Deno.test(`Client.scatter batches small values, and spreads them over the workers (direct: ${directToWorkers})`, async () => {
    await using cluster = await startCluster({ nWorkers: 2, protocol: "tcp" });
    await using stack = new AsyncDisposableStack();
    const session = stack.adopt(
      await Session.open(cluster.scheduler.address, { directToWorkers }),
      (open) => open.close(),
    );
    const ask = session.pool.call.bind(session.pool);
    const asked: string[] = [];
    session.pool.call =
      ((...request: Parameters<typeof ask>) => (asked.push(request[1].op), ask(...request))) as typeof ask;
    const scatterer = new Scatterer(session);
    const values = Array.from({ length: 100 }, (_, i) => i);
    const futures = await Promise.all(values.map((value) => scatterer.scatter(value, { hash: false })));
    assertEquals(asked, directToWorkers ? ["wait_for_workers", "update_data", "update_data"] : ["scatter"]);
    assertEquals(Object.values(await cluster.client.hasWhat()).map(({ length }) => length), [50, 50]);
    assertEquals(await Promise.all(futures.map((future) => future.result())), values);
  });
}

Deno.test("Client.scatter through the scheduler does not store an existing value again when it is batched with new ones", async () => {
  await using cluster = await startCluster({ nWorkers: 2, protocol: "tcp" });
  await using other = await Client.connect(cluster.scheduler.address, { directToWorkers: false });
  const old = await Promise.all([1, 2].map((x) => cluster.client.scatter(x, { workers: ["w0"] })));
  const all = await Promise.all([1, 2, 3].map((x) => other.scatter(x)));
  assertEquals(await other.gather(all), [1, 2, 3]);
  for (const future of old) assertEquals((await holdersOf(cluster.client, future)).length, 1);
});

Deno.test("Client.scatter sends an equal value once for concurrent calls with the same target workers", async () => {
  await using cluster = await startCluster({ protocol: "tcp" });
  await using stack = new AsyncDisposableStack();
  const session = stack.adopt(await Session.open(cluster.scheduler.address, {}), (open) => open.close());
  const ask = session.pool.call.bind(session.pool);
  let uploads = 0;
  session.pool.call = ((...request: Parameters<typeof ask>) => {
    if (request[1].op === WORKER_OPERATIONS.update_data.op) uploads++;
    return ask(...request);
  }) as typeof ask;
  const scatterer = new Scatterer(session);
  const places = [{ workers: ["w0"] }, { broadcast: true }];
  await Promise.all([...places, ...places, ...places].map((options) => scatterer.scatter("x", options)));
  assertEquals(uploads, 3);
});

Deno.test("Scattering many values and running tasks leaves nothing behind once everything is released", async () => {
  await using cluster = await sharedCluster();
  const { client } = cluster;
  const data = await Promise.all(Array.from({ length: 20 }, (_, i) => client.scatter({ i })));
  const sums = client.map((a: { i: number }, b: { i: number }) => a.i + b.i, data, data.toReversed());
  assertEquals(await client.gather(sums), Array.from({ length: 20 }, () => 19));
  for (const future of [...data, ...sums]) future.release();
  const after = client.submit(() => "after");
  await after.result();
  const held = Object.values(await client.hasWhat()).flat();
  assert(held.length <= 1, `held: ${held}`);
});

Deno.test("Client.scatter: a retiring worker moves its values to other workers", async () => {
  await using cluster = await startCluster();
  const { client, workers } = cluster;
  const data = await client.scatter(new Float64Array([1, 2]), { workers: ["w0"] });
  await client.retireWorkers({ names: ["w0"] });
  assertEquals<unknown>(await holdersOf(client, data), [workers[1]?.address]);
  assertEquals(await client.submit((xs: Float64Array) => xs.length, data).result(), 2);
});

Deno.test("scatter's error names the requested workers that never joined", async () => {
  await using cluster = await startCluster({ protocol: "tcp" });
  await using comm = await connect(cluster.scheduler.address);
  const request = { client: "c" as ClientId, data: {}, workers: ["w9"], broadcast: false, timeout: 0 };
  const answer = () => call(comm, SCHEDULER_OPERATIONS.scatter, request);
  await assertRejects(answer, Error, 'No valid workers found: none of "w9" joined in time');
});

Deno.test("Client.scatter rejects if its signal is already aborted, even if the cluster has the value", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const known = await client.scatter([1, 2, 3]);
  const signal = AbortSignal.abort(new RangeError("enough"));
  await assertRejects(() => client.scatter([1, 2, 3], { signal }), RangeError, "enough");
  assertEquals(await known.result(), [1, 2, 3]);
});

Deno.test("Client.scatter falls back to a worker that replaced the chosen one", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1 });
  cluster.killWorker("w1", { silently: true }); // so the scheduler still names it
  const scattered = cluster.client.scatter("value");
  scattered.catch(() => {}); // awaited below
  await cluster.advance("1s");
  await cluster.addWorker();
  assertEquals(await (await scattered).result(), "value");
});

Deno.test("Client.scatter stores a value again while a delayed free-keys message for it is in flight", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1 });
  const first = await cluster.client.scatter("value");
  cluster.slowDown("scheduler", { latency: "1s" }, "w1");
  first.release();
  assertEquals(await (await cluster.client.scatter("value")).result(), "value");
});

Deno.test("Client.scatter through the scheduler does not wait for a free-keys message that frees nothing", async () => {
  await using cluster = await TestCluster.start({ seed: 2 });
  const { client } = cluster;
  const outsider = await cluster.connectClient({ directToWorkers: false });
  const onFirst = { workers: ["w1"] };
  await outsider.scatter("opens the link", onFirst);
  const first = await client.scatter("value", { workers: ["w2"] });
  cluster.slowDown("scheduler", { latency: "50ms" }, "w1");
  const task = client.with(onFirst).submit((value: string) => value, first);
  await cluster.until(() => cluster.running.has(task.key));
  const second = await client.scatter("value", onFirst);
  const again = outsider.scatter("value", { ...onFirst, timeout: "5s" }); // of the cluster's time
  await cluster.advance(5);
  // One order for the release, and one for the worker's late word that it has fetched the value.
  for (const future of [task, first, second]) future.release();
  assertEquals(await (await again).result(), "value");
});

Deno.test("Client.scatter does not start with the same worker in every client", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 4 });
  const holders = new Set<string>();
  for (let i = 0; i < 20; i++) {
    const client = await cluster.connectClient();
    for (const holder of await holdersOf(client, await client.scatter(i))) holders.add(holder);
  }
  assertEquals(holders.size, 4);
});
