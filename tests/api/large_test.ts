/**
 * Calls that don't fit in one message. Each role announces its limits; here they are low, to keep the tests
 * short.
 */

import { assert, assertEquals, assertMatch, assertRejects, assertThrows } from "@std/assert";
import {
  Client,
  Config,
  type ConnectionLimits,
  DistributedError,
  fireAndForget,
  type Future,
  MessageTooLarge,
  progressOf,
  Scheduler,
  TaskError,
  wait,
  Worker,
} from "../../mod.ts";
import { Random } from "../../internal/random.ts";
import { LogWatch } from "../support/logs.ts";

const inc = (x: number) => x + 1;
const sum = (xs: Uint8Array) => xs.reduce((a, b) => a + b, 0);

interface SmallCluster extends AsyncDisposable {
  readonly client: Client;
  readonly workers: readonly Worker[];
  /** A Future from before: it must outlive all that is done. */
  readonly kept: Future<number>;
}

/** Starts a cluster whose roles take no more than this in one message. */
async function startSmall(
  limits: ConnectionLimits,
  { worker = limits, nWorkers = 1 }: { readonly worker?: ConnectionLimits; readonly nWorkers?: number } = {},
): Promise<SmallCluster> {
  await using starting = new AsyncDisposableStack();
  const stack = starting.use(new AsyncDisposableStack());
  // It would drop copies before they are counted.
  const unmanaged = new Config().with({ "distributed.scheduler.active-memory-manager.start": false });
  const scheduler = stack.use(
    await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp", limits, config: unmanaged }),
  );
  const workers: Worker[] = [];
  for (let i = 0; i < nWorkers; i++) {
    workers.push(stack.use(await Worker.start(scheduler.address, { nthreads: 1, limits: worker })));
  }
  const { messageFrames, messageValues, messageBytes } = limits;
  const config = new Config().with({
    "distributed.comm.limits": {
      "message-frames": messageFrames ?? 500_000,
      "message-values": messageValues ?? 10_000_000,
      "message-bytes": messageBytes ?? 2 ** 40,
    },
  });
  const client = stack.use(await Client.connect(scheduler.address, { config }));
  const kept = client.submit(inc, 41);
  await kept.result();
  starting.move();
  return { client, workers, kept, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

Deno.test("a map and a gather with more buffers than a message can have are sent in parts", async () => {
  await using cluster = await startSmall({ messageFrames: 100 });
  const { client, kept } = cluster;
  const buffers = Array.from({ length: 400 }, (_, i) => new Uint8Array(2000).fill(i % 2));
  assertEquals(
    await client.gather(client.map(sum, buffers)),
    buffers.map((_, i) => i % 2 * 2000),
  );
  const doubled = client.map((xs: Uint8Array) => new Uint8Array(xs.length).fill(2), buffers);
  const values = await client.gather(doubled);
  assertEquals(values.map(sum), buffers.map(() => 4000));
  assertEquals(await client.submit(inc, kept).result(), 43);
});

Deno.test("results are also transferred between workers in parts", async () => {
  await using cluster = await startSmall({ messageFrames: 100 }, { nWorkers: 2 });
  const { client, workers: [one, two] } = cluster;
  assert(one !== undefined && two !== undefined);
  const there = client.with({ workers: [one.address] });
  const made = there.map(
    (i: number) => new Uint8Array(2000).fill(i % 2),
    Array.from({ length: 200 }, (_, i) => i),
  );
  const total = client.with({ workers: [two.address] }).submit((all: Uint8Array[]) => all.length, made);
  assertEquals(await total.result(), 200);
});

Deno.test("graphs, cancellations and queries with more values than a message can hold are sent in parts", async () => {
  await using cluster = await startSmall({ messageValues: 100_000 });
  const { client, kept } = cluster;
  const add = (a: number, b: number, c: number) => a + b + c;
  const [one, two] = [client.submit(inc, 0), client.submit(inc, 1)];
  const count = 12_000; // ten values each
  const futures = client.with({ workers: ["nobody"] })
    .map(add, Array(count).fill(one), Array(count).fill(two), Array.from({ length: count }, (_, i) => i));
  const many = Array<Future<number>>(150_000).fill(kept);
  assertEquals(Object.keys(await client.whoHas(many)), [kept.key]);
  await client.cancel(futures);
  assertEquals(new Set(futures.map(({ status }) => status)), new Set(["cancelled"]));
  for (const future of futures) future.release();
  assertEquals(await client.submit(inc, kept).result(), 43);
});

Deno.test("a chain of several functions that is sent in parts loses no dependencies", async () => {
  await using cluster = await startSmall({ messageBytes: 65_536 });
  const { client, kept } = cluster;
  const functions = [inc, (x: number) => 1 + x, (x: number) => x + 2 - 1];
  const random = new Random(1);
  let last = kept;
  for (let i = 0; i < 1500; i++) last = client.submit(random.pick(functions), last);
  assertEquals(await last.result(), 42 + 1500);
});

Deno.test("every call that takes a list of Futures accepts more than fit into one message", async (test) => {
  await using cluster = await startSmall({ messageBytes: 65_536 }, { nWorkers: 2 });
  const { client } = cluster;
  await client.memoryManager("stop"); // it would drop the copies that are counted
  const long = client.with({ key: "k".repeat(500) }); // so that few tasks are enough
  const numbers = Array.from({ length: 300 }, (_, i) => i);
  const futures = long.map(inc, numbers);
  const copies = async () => new Set(Object.values(await client.whoHas(futures)).map(({ length }) => length));
  await test.step("gather", async () => assertEquals(await client.gather(futures), numbers.map(inc)));
  await test.step("rebalance", () => client.rebalance(futures));
  await test.step("replicate and whoHas", async () => {
    await client.replicate(futures, { n: 2 });
    assertEquals(await copies(), new Set([2]));
  });
  await test.step("callStack", async () => assertEquals(await client.callStack(futures), {}));
  await test.step("progressOf", async () => {
    assertEquals((await Array.fromAsync(progressOf(futures))).at(-1)?.status, "finished");
  });
  await test.step("retry", async () => {
    using _log = new LogWatch();
    const failed = long.map((x: number) => JSON.parse(`{${x}`), numbers);
    await wait(failed);
    await client.retry(failed);
    assertEquals(await client.gather(failed, { errors: "skip" }), []);
  });
  await test.step("fireAndForget and cancel", async () => {
    fireAndForget(futures);
    await client.cancel(futures, { force: true });
    assertEquals(await copies(), new Set([0]));
  });
});

Deno.test("Dataset.publish rejects a value that is too large for one request, and changes nothing", async () => {
  await using cluster = await startSmall({ messageBytes: 65_536 });
  const { client, kept } = cluster;
  const long = client.with({ key: "k".repeat(500) }); // so that few tasks are enough
  const futures = long.map(inc, Array.from({ length: 80 }, (_, i) => i)); // their data alone would fit
  const dataset = client.dataset<Future<number>[]>("many");
  await dataset.publish([kept]);
  const error = await assertRejects(() => dataset.publish(futures, { override: true }), MessageTooLarge);
  assertMatch(error.message, /dataset "many" with 80 Futures.* several datasets.* \d+ bytes.* at most 65536/);
  assertEquals(await client.gather(await dataset.get()), [42]);
});

Deno.test("Dataset.get reads a dataset that repeats one Future more often than the limit of values per message", async () => {
  await using cluster = await startSmall({ messageValues: 100_000 });
  const { client, kept } = cluster;
  const dataset = client.dataset<Future<number>[]>("many");
  await dataset.publish(Array<Future<number>>(100_001).fill(kept));
  assertEquals((await dataset.get()).length, 100_001);
});

Deno.test("a task that is too large for any message fails alone, and the error gives its size, the limit and the fix", async () => {
  await using cluster = await startSmall({ messageFrames: 16, messageBytes: 500_000 });
  const { client, kept } = cluster;
  const many = Array.from({ length: 16 }, () => new Uint8Array(1500));
  const count = (xs: unknown[]) => xs.length;
  const refused = (call: () => unknown, text: RegExp) => {
    const error = assertThrows(call, MessageTooLarge);
    assertEquals(error.code, "MESSAGE_TOO_LARGE");
    assertMatch(error.message, text);
    assertMatch(error.message, /Scatter large arguments/);
  };
  refused(() => client.submit(count, many), /19 frames, and the scheduler accepts at most 16/);
  refused(
    () => client.submit(sum, new Uint8Array(600_000)),
    /6000\d\d bytes, and the scheduler accepts at most 500000/,
  );
  refused(
    () => client.submit(count, ["x".repeat(600_000)]),
    / bytes, and the scheduler accepts at most 500000/,
  );
  refused(
    () => client.submit(new Function(`return ${JSON.stringify("y".repeat(600_000))}.length`) as () => number),
    / bytes, and the scheduler accepts at most 500000/,
  );
  const error = await assertRejects(() => client.scatter(many), MessageTooLarge, "at most 16");
  assertEquals(error.code, "MESSAGE_TOO_LARGE");
  assertEquals(await client.submit(inc, kept).result(), 43);
});

Deno.test("a task that exceeds only its worker's limit fails alone", async () => {
  await using cluster = await startSmall({}, { worker: { messageFrames: 16 } });
  const { client, kept } = cluster;
  const many = Array.from({ length: 16 }, () => new Uint8Array(1500));
  const future = client.submit((xs: unknown[]) => xs.length, many);
  const error = await assertRejects(() => future.result(), TaskError);
  assertMatch(error.message, /Cannot send task .* to worker .*19 frames: the peer accepts at most 16/);
  assertEquals(await client.submit(inc, kept).result(), 43);
});

Deno.test("an error that is too large for a message arrives shortened", async () => {
  await using cluster = await startSmall({ messageBytes: 65_536 });
  const { client, kept } = cluster;
  const fail = () => {
    throw new RangeError("\u{1f600}".repeat(20_000), { cause: new Error("\u{1f600}".repeat(20_000)) });
  };
  const error = await client.submit(fail).exception();
  assert(error instanceof RangeError);
  assertMatch(error.message, /^\u{1f600}+… \(the error was too large to be sent\)$/u);
  assertEquals(await client.submit(inc, kept).result(), 43);
});

Deno.test("Client.replicate fails quickly, with the reason, if no other worker accepts the result", async () => {
  await using cluster = await startSmall({ messageBytes: 500_000 }, { nWorkers: 2 });
  const { client, workers } = cluster;
  const first = client.with({ workers: workers.slice(0, 1).map(({ address }) => address) });
  const large = first.submit(() => new Uint8Array(600_000));
  for (let i = 0; i < 2; i++) { // the second time, the scheduler knows of the failure
    const error = await assertRejects(() => client.replicate([large]), DistributedError);
    assertEquals(error.code, "NOT_COPIED");
    // If the scheduler had waited until its time was up, it would say that no copy came.
    assertMatch(error.message, /can't fetch from worker .* at most 500000.*raise .*message-bytes/);
  }
  using small = first.submit(inc, 1);
  await client.replicate([small]);
});

Deno.test("Client.story includes the last task of a large map that was just submitted", async () => {
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp" });
  await using _worker = await Worker.start(scheduler.address, { nthreads: 1 });
  await using client = await Client.connect(scheduler.address);
  await client.submit(inc, 0).result(); // so the first part is answered at once
  await client.nthreads(); // opens the connection for requests
  const last = client.map(inc, Array.from({ length: 20_000 }, (_, i) => i)).at(-1) as Future<number>;
  assert((await client.story(last)).length > 0);
});
