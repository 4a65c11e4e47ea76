// Bags on the in-memory cluster: every operation against plain arrays, options, and failures.

import { assert, assertEquals, assertRejects, assertStringIncludes, assertThrows } from "@std/assert";
import * as fc from "fast-check";
import { type Bag, from } from "../../bag.ts";
import { type Client, closure, currentTask, FunctionSourceError, type ProgressReport } from "../../mod.ts";
import { TestCluster } from "../../testing.ts";

type Row = { key: unknown; id: number };

const KEYS = [
  0,
  1,
  "1",
  1n,
  2.5,
  NaN,
  "",
  null,
  undefined,
  true,
  [1, "a"],
  ["1", "a"],
  { a: 1 },
  new Date(1),
];
const rowsOf = (maxLength: number) =>
  fc.array(fc.constantFrom(...KEYS), { maxLength, size: "max" })
    .map((keys) => keys.map((key, id): Row => ({ key, id })));
/** More than 16 partitions make a reduction of two levels. */
const partitions = fc.oneof({ weight: 4, arbitrary: fc.integer({ min: 1, max: 4 }) }, fc.constant(18));
const keyOf = (row: Row) => row.key;

/** The keys are drawn from `KEYS`, so identity is the reference for their equality. */
const groupsOf = (rows: Row[]) => [...Map.groupBy(rows, keyOf)];
const sorted = <T>(items: T[]) =>
  items.map((item) => Deno.inspect(item, { depth: 9, iterableLimit: 1e6 })).sort();
const range = (length: number) => Array.from({ length }, (_, i) => i);

function test(name: string, run: (client: Client, cluster: TestCluster) => Promise<void>): void {
  Deno.test(name, async () => {
    await using cluster = await TestCluster.start({ nWorkers: 2 });
    await run(cluster.client, cluster);
  });
}

/** Tests a property of a Bag with `rows`, and of a number of partitions. */
function property(name: string, holds: (bag: Bag<Row>, rows: Row[], count: number) => Promise<void>): void {
  test(name, (client) =>
    fc.assert(
      fc.property(
        rowsOf(60),
        partitions,
        partitions,
        (rows, partitions, count) => holds(from(client, rows, { partitions }), rows, count),
      ),
      { numRuns: 12, seed: 93 },
    ));
}

property("Bag.map, filter and flatMap equal those of arrays, also if asynchronous", async (bag, rows) => {
  const expected = rows.map(({ id }) => id * 3).filter((x) => x % 2 === 0).flatMap((x) =>
    x % 4 ? [] : [x, -x]
  );
  const direct = bag.map(({ id }) => id * 3).filter((x) => x % 2 === 0).flatMap((x) => x % 4 ? [] : [x, -x]);
  assertEquals(await direct.toArray(), expected);
  const awaited = bag.map(({ id }) => Promise.resolve(id * 3))
    .filter((x) => Promise.resolve(x % 2 === 0))
    .flatMap((x) => Promise.resolve(x % 4 ? [] : [x, -x]));
  assertEquals(await awaited.toArray(), expected);
});

property(
  "Bag.repartition keeps the rows' order, and mapPartitions sees each partition",
  async (bag, rows, count) => {
    const parts = await bag.repartition(count).mapPartitions((rows, index) => [{ rows, index }]).toArray();
    assertEquals(parts.map(({ index }) => index), range(count));
    assertEquals(parts.flatMap(({ rows }) => rows), rows);
  },
);

property("Bag.groupBy equals Map.groupBy, with each group in order", async (bag, rows, partitions) => {
  assertEquals(sorted(await bag.groupBy(keyOf, { partitions }).toArray()), sorted(groupsOf(rows)));
});

property("Bag.reduceBy folds in order, and shares no initial value", async (bag, rows, partitions) => {
  const push = (ids: number[], { id }: Row) => (ids.push(id), ids);
  const totals = await bag.reduceBy(keyOf, push, [], (a, b) => a.concat(b), { partitions }).toArray();
  assertEquals(
    sorted(totals),
    sorted(groupsOf(rows).map(([key, group]) => [key, group.map(({ id }) => id)])),
  );
});

property("Bag.distinct keeps the first row of each key", async (bag, rows, partitions) => {
  const groups = groupsOf(rows);
  assertEquals(
    sorted(await bag.distinct(keyOf, { partitions }).toArray()),
    sorted(groups.map(([, [one]]) => one)),
  );
  assertEquals(sorted(await bag.map(keyOf).distinct().toArray()), sorted(groups.map(([key]) => key)));
});

property("Bag.join equals nested loops, whether it shuffles or not", async (bag, rows, count) => {
  const right = bag.filter(({ id }) => id % 3 === 0).repartition(count);
  const all = rows.flatMap((row): [Row, Row | undefined][] => {
    const matches = rows.filter(({ key, id }) => id % 3 === 0 && Object.is(key, row.key));
    return matches.length === 0 ? [[row, undefined]] : matches.map((match) => [row, match]);
  });
  const inner = await bag.join(right, keyOf, keyOf, { partitions: 3 }).toArray();
  assertEquals(sorted(inner), sorted(all.filter(([, match]) => match !== undefined)));
  assertEquals(sorted(await bag.join(right, keyOf, keyOf, { how: "left" }).toArray()), sorted(all));
  assertEquals(await bag.join(right.repartition(1), keyOf, keyOf, { how: "left" }).toArray(), all);
});

property("Bag.reduce, count and topK equal those of arrays", async (bag, rows, count) => {
  const text = await bag.reduce((text, { id }) => `${text}${id},`, "", (a, b) => a + b);
  assertEquals(text, rows.map(({ id }) => `${id},`).join(""));
  assertEquals(await bag.count(), rows.length);
  const top = rows.toSorted((a, b) => b.id % 5 - a.id % 5).slice(0, count);
  assertEquals(await bag.topK(count, ({ id }) => id % 5), top);
});

property("Bag.take, for await and persist give the rows in order", async (bag, rows, count) => {
  using kept = await bag.persist();
  assertEquals(await kept.take(count), rows.slice(0, count));
  assertEquals(await Array.fromAsync(kept.repartition(count)), rows);
});

test("Bag operations are right for partitions of many batches", async (client) => {
  const bag = from(client, [0, 1]).flatMap((half) => Array.from({ length: 5000 }, (_, i) => half * 5000 + i));
  const groups = new Map(await bag.groupBy((x) => x % 2).toArray());
  assertEquals(groups, Map.groupBy(range(10_000), (x) => x % 2));
  const score = (x: number) => x * 7919 % 1000;
  assertEquals(await bag.topK(15, score), range(10_000).sort((a, b) => score(b) - score(a)).slice(0, 15));
  assertEquals(await bag.topK(2), [9999, 9998]);
  assertEquals(await bag.join(from(client, [1, 3]), (x) => x % 2, (x) => x % 2).count(), 10_000);
});

test("Bag shuffles of ten times the partitions have ten times the tasks, in one round up to 128", async (client) => {
  const tasksOf = async (partitions: number, order: "groupBy" | "sortBy") => {
    const bag = from(client, range(600), { partitions });
    let tasks = 0;
    const progress = ({ all }: ProgressReport) => tasks = Math.max(tasks, all);
    if (order === "groupBy") {
      const groups = await bag.groupBy((x) => x % 50).toArray({ progress });
      assertEquals(new Map(groups), Map.groupBy(range(600), (x) => x % 50));
    } else assertEquals(await bag.sortBy((x) => -x).toArray({ progress }), range(600).reverse());
    return tasks;
  };
  assertEquals([await tasksOf(4, "groupBy"), await tasksOf(40, "groupBy")], [2 * 4, 2 * 40]);
  assertEquals([await tasksOf(4, "sortBy"), await tasksOf(40, "sortBy")], [3 * 4 + 1, 3 * 40 + 1]);
  assertEquals(await tasksOf(144, "groupBy"), 3 * 144, "two rounds");
});

test(
  "Bag.groupBy gives the same groups if a worker dies at any stage of the shuffle",
  async (client, cluster) => {
    for (const stage of ["from_groupBy", "shuffle", "groupBy_rows"]) {
      const rows = range(200).map((x) => `${stage} ${x}`);
      const bag = from(client, rows, { partitions: stage === "shuffle" ? 130 : 18 });
      const groups = bag.groupBy((row) => row.at(-1), { partitions: 9 }).toArray();
      const victim = () => [...cluster.running].find(([key]) => key.startsWith(stage))?.[1];
      await cluster.until(() => victim() !== undefined);
      cluster.killWorker(victim() as string);
      await cluster.addWorker();
      assertEquals(new Map(await groups), Map.groupBy(rows, (row) => row.at(-1)));
    }
  },
);

test(
  "Bag shuffles make no replicas, and run only the lost producers again after a kill",
  async (client, cluster) => {
    const groups = from(client, range(400), { partitions: 12 }).groupBy((x) => x % 50).toArray();
    const runs = new Set<string>();
    const noteRuns = () => {
      for (const key of cluster.running.keys()) runs.add(key);
      return [...runs].filter((key) => key.startsWith("groupBy_rows")).length;
    };
    await cluster.until(() => noteRuns() >= 5);
    const held = await client.hasWhat();
    const isProducer = (key: string) => key.startsWith("from_groupBy");
    assertEquals(Object.values(held).flat().filter(isProducer).length, 12);
    const lost = held[cluster.workers.get("w1") as keyof typeof held]?.filter(isProducer) ?? [];
    cluster.killWorker("w1");
    runs.clear();
    let isDone = false;
    const result = groups.finally(() => isDone = true);
    await cluster.until(() => (noteRuns(), isDone));
    assertEquals([...runs].filter(isProducer).sort(), lost.sort());
    assert(lost.length > 0 && lost.length < 12);
    assertEquals(new Map(await result), Map.groupBy(range(400), (x) => x % 50));
  },
);

test("Bag shuffles run no producer again if its worker retires", async (client, cluster) => {
  const groups = from(client, range(400), { partitions: 12 }).groupBy((x) => x % 50).toArray();
  const isRunning = (name: string) => [...cluster.running.keys()].some((key) => key.startsWith(name));
  await cluster.until(() => isRunning("groupBy_rows"));
  const retired = client.retireWorkers({ workers: ["w1"] });
  let isDone = false;
  const result = groups.finally(() => isDone = true);
  await cluster.until(() => isDone || isRunning("from_groupBy"));
  assert(isDone, "a producer runs again");
  assertEquals(new Map(await result), Map.groupBy(range(400), (x) => x % 50));
  await retired;
});

test("Bag functions may be closures, also with Futures", async (client) => {
  const [limit, offset] = [1, client.submit(() => 100)];
  const bag = from(client, [1, 2, 3])
    .filter(closure({ limit }, (x) => x > limit))
    .map(closure({ offset }, async (x) => x + await offset.result()));
  assertEquals(await bag.toArray(), [102, 103]);
  let count = 0;
  const refusal = assertThrows(() => bag.filter(() => count++ < limit), FunctionSourceError, '"count"');
  assertStringIncludes(refusal.message, import.meta.url);
});

test("Bag.take computes few partitions, and for await does not repeat a shuffle", async (client) => {
  const seen: number[] = [];
  using _ = { [Symbol.dispose]: () => void Reflect.deleteProperty(globalThis, "seenByBag") };
  Object.assign(globalThis, { seenByBag: seen }); // simulated tasks share globalThis with the test
  const bag = from(client, range(20)).map((x) => (Reflect.get(globalThis, "seenByBag").push(x), x));
  assertEquals([await bag.take(1), seen.splice(0)], [[0], [0]]);
  assertEquals((await Array.fromAsync(bag.distinct().values({ prefetch: 1 }))).length, 20);
  assertEquals(seen.length, 20);
});

test("A Bag's job rejects at its first error, and cancels its other tasks", async (client, cluster) => {
  const bag = from(client, [0, 1]).map(async (x) => {
    if (x === 1) throw new RangeError("bad row");
    await new Promise((resolve) => setTimeout(resolve, 1e6));
  });
  await assertRejects(() => bag.count(), RangeError, "bad row");
  await cluster.until(() => cluster.running.size === 0);
  assert(cluster.now < 1e5);
});

test("A Bag's job is cancelled by its signal", async (client, cluster) => {
  const stop = new AbortController();
  const bag = from(client, [0]).map(() => new Promise((resolve) => setTimeout(resolve, 1e6)));
  const job = assertRejects(() => bag.toArray({ signal: stop.signal }), Error, "enough");
  await cluster.until(() => cluster.running.size > 0);
  stop.abort(new Error("enough"));
  await job;
  await cluster.until(() => cluster.running.size === 0);
  assert(cluster.now < 1e5);
});

test(
  "A Bag's tasks have the client's options, and only its passes wait for the rate",
  async (client, cluster) => {
    const flaky = from(client.with({ retries: 1 }), [1, 2]).map((x) => {
      if (currentTask().attempt === 1) throw new Error("flaky");
      return x;
    });
    assertEquals(await flaky.toArray(), [1, 2]);
    const start = cluster.now;
    const reports: ProgressReport[] = [];
    const slow = from(client.with({ rate: "1/min" }), range(4)).distinct();
    assertEquals(await slow.count({ progress: (report) => reports.push(report) }), 4);
    assertEquals(Math.floor((cluster.now - start) / 60_000), 7); // 8 passes, but 17 other tasks
    assertEquals(reports.at(-1)?.status, "finished");
  },
);

test("Bag names the cause of wrong arguments and of wrong results of functions", async (client) => {
  const bag = from(client, [1, 2]);
  assertThrows(() => from([1] as never, [1]), TypeError, "a Client");
  assertThrows(() => from(client.with({ key: "a" }), [1]), TypeError, '"key"');
  assertThrows(() => bag.repartition(0), RangeError, "count");
  assertThrows(() => bag.join([1] as never, String, String), TypeError, "a Bag");
  assertThrows(() => bag.groupBy((x) => x, { partition: 1 } as never), TypeError, "partition");
  await assertRejects(() => bag.groupBy((x) => new Set([x])).count(), TypeError, "type Set can't be a key");
  await assertRejects(() => bag.groupBy((x) => Promise.resolve(x)).count(), TypeError, "synchronous");
  const add = (a: number, b: number) => a + b;
  const addLater = ((a: number, b: number) => Promise.resolve(a + b)) as never;
  await assertRejects(() => bag.repartition(1).reduce(addLater, 0, add), TypeError, "synchronous");
  const totals = bag.reduceBy(() => 0, add, 0, addLater).map(([, total]) => `${total}`);
  await assertRejects(() => totals.toArray(), TypeError, "synchronous");
  await assertRejects(() => bag.flatMap((x) => `${x}`).count(), TypeError, "type string");
  await assertRejects(() => bag.topK(1, () => NaN), TypeError, "NaN");
  const kept = await bag.persist();
  kept.release();
  await assertRejects(() => kept.count(), TypeError, "released");
});
