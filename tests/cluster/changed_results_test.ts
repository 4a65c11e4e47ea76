/** One Future has one value, also if its result is lost and its function is not deterministic. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { type Bag, from } from "../../bag.ts";
import { delayed, type Future, type Submitter, TaskError, wait } from "../../mod.ts";
import { simulate, TestCluster } from "../../testing.ts";
import { gateSample } from "../../tools/common/commit_sample.ts";
import { startCluster } from "../support/clusters/cluster.ts";

/** Counts the runs of `draw`; simulated tasks share `globalThis` with the test. */
const runs = { count: 0 };
Object.assign(globalThis, { draws: runs });

/** Returns the number of its run, in a result of `bytes` bytes. Above 1 KiB, only workers have it. */
function draw(bytes: number) {
  return { id: ++Reflect.get(globalThis, "draws").count as number, text: "x".repeat(bytes) };
}
const idOf = ({ id }: { id: number }) => id;

async function oneWorker() {
  runs.count = 0;
  const cluster = await TestCluster.start({ nWorkers: 1 });
  const loseResults = async () => {
    await cluster.restartWorker("w1");
    await cluster.advance("5s");
  };
  return Object.assign(cluster, { loseResults });
}

async function assertChanged(future: Future<unknown>) {
  const error = await assertRejects(() => future.result(), TaskError);
  assertEquals(error.code, "RESULT_CHANGED");
  assertMatch(error.message, /its function "draw" returned a different one.*depend only on the arguments/);
}

Deno.test("A result that the program has read fails with its dependents if it changes", async () => {
  await using cluster = await oneWorker();
  const order = cluster.client.submit(draw, 5000);
  assertEquals((await order.result()).id, 1);
  await cluster.loseResults();
  await assertChanged(cluster.client.submit(idOf, order));
  await assertChanged(order);
  await order.retry();
  assertEquals((await order.result()).id, 3);
});

Deno.test("A result can't change after the program has read and released something computed from it", async () => {
  await using cluster = await oneWorker();
  const order = cluster.client.submit(draw, 5000);
  const id = cluster.client.with({ pure: true }).submit(idOf, order);
  assertEquals(await id.result(), 1);
  id.release();
  await cluster.loseResults();
  await assertChanged(order);
});

Deno.test("A result can't change while a worker holds something computed from it", async () => {
  await using cluster = await oneWorker();
  const order = cluster.client.submit(draw, 5000);
  await wait([order]);
  await cluster.addWorker({ name: "other" });
  const id = cluster.client.with({ workers: ["other"] }).submit(idOf, order);
  await wait([id]);
  await cluster.advance("10s"); // the surplus copy of the input is dropped
  await cluster.loseResults();
  await assertChanged(order);
  assertEquals(await id.result(), 1);
});

Deno.test("Results that nobody has read may change, and then agree with each other", async () => {
  await using cluster = await oneWorker();
  const order = cluster.client.submit(draw, 5000);
  const id = cluster.client.submit(idOf, order);
  await wait([order, id]);
  await cluster.loseResults();
  assertEquals([(await order.result()).id, await id.result()], [2, 2]);
});

Deno.test("An equal result replaces a lost one", async () => {
  await using cluster = await oneWorker();
  const text = cluster.client.submit((n: number) => "x".repeat(n), 5000);
  await text.result();
  await cluster.loseResults();
  assertEquals(await cluster.client.submit((s: string) => s.length, text).result(), 5000);
});

Deno.test("A finished task runs again only if its value is needed and no copy is left", async () => {
  await using cluster = await oneWorker();
  const [large, small] = [cluster.client.submit(draw, 5000), cluster.client.submit(draw, 10)];
  await wait([large, small]);
  await cluster.loseResults();
  await wait([large, small]);
  assertEquals([large.status, runs.count], ["finished", 2]);
  assertEquals(await cluster.client.submit(idOf, small).result(), (await small.result()).id);
  assertEquals(runs.count, 2);
  assertEquals((await large.result()).id, 3);
});

Deno.test("A pure task's result is recomputed without a comparison", async () => {
  await using cluster = await oneWorker();
  const order = cluster.client.with({ pure: true }).submit(draw, 5000);
  await order.result();
  await cluster.loseResults();
  assertEquals(await cluster.client.submit(idOf, order).result(), 2);
});

Deno.test("Real workers notice that a typed array has changed in a few bytes", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const bytes = cluster.client.submit(function draw() {
    const all = new Uint8Array(3_000_000);
    crypto.getRandomValues(all.subarray(2_000_000, 2_000_016));
    return all;
  });
  await bytes.result();
  await cluster.workers[0]?.close();
  await cluster.addWorker();
  await assertChanged(cluster.client.submit((all: Uint8Array) => all.length, bytes));
});

const IDS = Array.from({ length: 400 }, (_, i) => i);
const WORKER_DEATHS = { runs: 40, nWorkers: 3, faults: { kinds: ["kill"], every: "1s" } } as const;

/** Deals rows at random into equal groups, so that each run gives the same keys, each as often. */
function deal(ids: number[]) {
  return ids.map((id) => ({ id, order: Math.random() })).sort((a, b) => a.order - b.order)
    .map(({ id }, i) => ({ id, fold: i % 10 }));
}

type Dealt = Bag<ReturnType<typeof deal>[number]>;
const FOLDS = Array.from({ length: 10 }, (_, fold) => fold);
const SHUFFLES: Record<string, (rows: Dealt, client: Submitter) => Bag<number>> = {
  "groupBy a random key": (rows) =>
    rows.groupBy(() => Math.floor(Math.random() * 20)).flatMap(([, group]) => group.map(({ id }) => id)),
  groupBy: (rows) => rows.groupBy(({ fold }) => fold).flatMap(([, group]) => group.map(({ id }) => id)),
  reduceBy: (rows) =>
    rows.reduceBy(({ fold }) => fold, (ids, { id }) => [...ids, id], [] as number[], (a, b) => [...a, ...b])
      .flatMap(([, ids]) => ids),
  sortBy: (rows) => rows.sortBy(({ fold }) => fold).map(({ id }) => id),
  join: (rows, client) =>
    rows.join(from(client, FOLDS, { partitions: 2 }), ({ fold }) => fold, (fold) => fold)
      .map(([{ id }]) => id),
  "join with one partition": (rows, client) =>
    from(client, FOLDS, { partitions: 5 }).join(rows.repartition(1), (fold) => fold, ({ fold }) => fold)
      .map(([, { id }]) => id),
  repartition: (rows) => rows.repartition(20).map(({ id }) => id),
  "slices in batches": (rows) =>
    rows.map((row) => row, { concurrency: 50 }).mapBatches((all) => all.map(({ id }) => id), { size: 70 }),
};

for (const [name, shuffle] of gateSample(Object.entries(SHUFFLES), 3)) {
  Deno.test(`Rows in a random order come once out of ${name}, whenever workers die`, async () => {
    await simulate(async ({ client }) => {
      const ids = await shuffle(from(client, IDS, { partitions: 8 }).mapPartitions(deal), client).toArray();
      assertEquals(ids.sort((a, b) => a - b), IDS);
    }, { ...WORKER_DEATHS, runs: 12 });
  });
}

Deno.test("A groupBy of rows with random fields recovers", async () => {
  await simulate(async ({ client }) => {
    const rows = from(client, IDS, { partitions: 8 }).map((id) => ({ id, at: Math.random() }));
    const groups = await rows.groupBy(({ id }) => id % 20).toArray();
    assert(groups.every(([key, group]) => group.length === 20 && group.every(({ id }) => id % 20 === key)));
    assertEquals(new Set(groups.flatMap(([, group]) => group.map(({ id }) => id))).size, 400);
  }, WORKER_DEATHS);
});

Deno.test("A later compute runs a freed step again, whatever it then returns", async () => {
  await using cluster = await oneWorker();
  const [order, id] = [delayed(draw)(5000), delayed(idOf)];
  const futures = [];
  for (const expected of [1, 2, 3]) {
    futures.push(cluster.client.compute(id(order)));
    assertEquals(await futures.at(-1)?.result(), expected);
  }
});

Deno.test("A lost result survives the later release of its scattered input", async () => {
  await using cluster = await oneWorker();
  await cluster.addWorker({ name: "other" });
  const data = await cluster.client.scatter({ size: 5000 }, { workers: ["other"] });
  const size = cluster.client.with({ workers: ["w1"] }).submit(({ size }) => size, data);
  const text = cluster.client.with({ workers: ["w1"] }).submit((n) => "x".repeat(n), size);
  size.release();
  await wait([text]);
  await cluster.loseResults();
  data.release();
  await cluster.advance("5s");
  assertEquals((await text.result()).length, 5000);
});
