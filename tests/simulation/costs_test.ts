import { assert, assertEquals } from "@std/assert";
import type { Client } from "../../mod.ts";
import { TestCluster } from "../../testing.ts";
import { Traffic } from "./traffic.ts";

const TASKS = 1000;

/** What one small task may cost, with its release, so that a change that makes it dearer is noticed. */
const MOST = {
  bytes: [
    ["client", "scheduler", 100],
    ["scheduler", "worker", 250], // each batch also names the program
    ["worker", "scheduler", 230],
    ["scheduler", "client", 100],
  ],
  transitions: 7,
} as const;

Deno.test("A small task costs a few hundred bytes of traffic, and few transitions", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 2, seed: 1 });
  const { client } = cluster;
  const transitions = async () =>
    (await client.dumpClusterState() as { scheduler: { transition_counter: number } }).scheduler
      .transition_counter;
  const before = await transitions();
  using traffic = new Traffic();
  const futures = client.map((x: number) => x + 1, Array.from({ length: TASKS }, (_, i) => i));
  await client.gather(futures);
  for (const future of futures) future.release();
  // Each worker hears of these after it has freed the others.
  await client.gather(client.map((x: number) => x, [1, 2, 3, 4]));
  for (const [from, to, most] of MOST.bytes) {
    const each = traffic.bytes(from, to) / TASKS;
    assert(each > 0 && each < most, `${each} bytes per task from ${from} to ${to}, not ${most}`);
  }
  const each = (await transitions() - before) / TASKS;
  assert(each <= MOST.transitions, `${each} transitions per task, not ${MOST.transitions}`);
});

Deno.test("A task with many small inputs causes no worker-to-worker traffic", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 2, seed: 1 });
  const { client } = cluster;
  const futures = client.map((x: number) => x + 1, Array.from({ length: TASKS }, (_, i) => i));
  await client.gather(futures);
  assert(Object.values(await client.hasWhat()).every((held) => held.length > 0));
  using traffic = new Traffic();
  assertEquals(await client.submit((all: number[]) => all.length, futures).result(), TASKS);
  assertEquals(traffic.bytes("worker", "worker"), 0);
  const each = traffic.bytes("scheduler", "worker") / TASKS;
  assert(each > 0 && each < 8, `${each} bytes per input`);
});

Deno.test("Small values that are not plain data are sent inline without headers, and are never fetched", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 2, seed: 1 });
  const { client } = cluster;
  const kinds = [() => undefined, BigInt, (i: number) => new Date(i), (i: number) => Float64Array.of(i)];
  const values = Array.from({ length: TASKS }, (_, i) => kinds[i % kinds.length]?.(i));
  using traffic = new Traffic();
  assertEquals(await client.gather(client.with({ pure: false }).map((x: unknown) => x, values)), values);
  assertEquals(traffic.bytes("client", "worker"), 0);
  const each = traffic.bytes("client", "scheduler") / TASKS;
  assert(each > 0 && each < 80, `${each} bytes per task`);
});

const inc = (x: number) => x + 1;
/** Some are late, so that the results behind them are read together. */
const uneven = (x: number) => x % 50 === 0 ? new Promise((done) => setTimeout(done, 50, x + 1)) : x + 1;

/** Programs that submit and release in turn, with an `await` in between. */
const LOOPS: Readonly<Record<string, (client: Client, numbers: Iterable<number>) => Promise<unknown>>> = {
  "mapStream": (client, numbers) => Array.fromAsync(client.mapStream(uneven, numbers)),
  "a map over a stream": async (client, numbers) => {
    for await (using future of client.map(inc, ReadableStream.from(numbers))) await future.result();
  },
};

for (const [name, loop] of Object.entries(LOOPS)) {
  Deno.test(`The tasks of ${name} are batched into shared messages, and so are their releases`, async () => {
    await using cluster = await TestCluster.start({
      nWorkers: 2,
      threadsPerWorker: 50,
      seed: 1,
      taskDuration: 0,
    });
    using traffic = new Traffic(() => 0.001);
    await loop(cluster.client, new Array(TASKS).keys());
    const [bytes, writes] = [traffic.bytes("client") / TASKS, traffic.writes("client") / TASKS];
    assert(bytes < 130 && writes < 0.2, `${bytes} bytes and ${writes} writes per task`);
  });
}

Deno.test("Tasks with separate signals are batched into one message, and a duplicate can still be cancelled individually", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 2, seed: 1 });
  using traffic = new Traffic();
  const submit = (x: number, { signal } = new AbortController()) =>
    cluster.client.with({ signal }).submit(inc, x);
  const end = new AbortController();
  const aborted = [submit(7, end)];
  const futures = Array.from({ length: TASKS }, (_, i) => submit(i));
  aborted.push(submit(8, end));
  end.abort();
  assertEquals((await cluster.client.gather(futures)).slice(7, 9), [8, 9]);
  assertEquals(aborted.map(({ status }) => status), ["cancelled", "cancelled"]);
  const each = traffic.bytes("client") / TASKS;
  assert(each < 60, `${each} bytes per task`);
});
