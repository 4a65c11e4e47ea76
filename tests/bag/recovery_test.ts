/** Bags whose functions give other rows each time, on worker processes that are killed. */

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { type Bag, from, readNdjson } from "../../bag.ts";
import { TaskError } from "../../mod.ts";
import { gateSample } from "../../tools/common/commit_sample.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";
import { startDyingWorkers } from "../support/clusters/dying_workers.ts";

const IDS = Array.from({ length: 400 }, (_, id) => id);
const ascending = (ids: number[]) => ids.toSorted((a, b) => a - b);

/** Deals rows at random into equal groups, so that each run gives the same keys, each as often. */
function deal(ids: number[]) {
  return ids.map((id) => ({ id, order: Math.random() })).sort((a, b) => a.order - b.order)
    .map(({ id }, i) => ({ id, fold: i % 50, text: "x".repeat(100) }));
}

const ask = (id: number) => ({ id, at: Math.random() });
const LIMIT = { concurrency: 8 };

function askOrFail(id: number) {
  if (id >= 400) throw new Error("refused");
  return ask(id);
}

Deno.test("A Bag whose rows vary", async (t) => {
  await using cluster = await startDyingWorkers();
  const { client, folder, withDeath } = cluster;
  const folds = () =>
    from(client, IDS, { partitions: 4 }).mapPartitions(deal).groupBy(({ fold }) => fold, { partitions: 12 });

  await t.step("runs the consumers of a shuffle again, if nothing was read", async () => {
    const groups = await withDeath(45, (tick) => folds().map((group) => (tick(), group)).toArray());
    assertEquals(ascending(groups.flatMap(([, rows]) => rows.map(({ id }) => id))), IDS);
  });

  // New workers are slow to start, so the next two steps share one loss of all results.
  const dealt = folds().values({ prefetch: 1 });
  const limited = from(client, IDS, { partitions: 4 }).map(ask, LIMIT)
    .groupBy(({ id }) => id % 50, { partitions: 12 }).values({ prefetch: 1 });
  await dealt.next();
  await limited.next();
  await cluster.killAll();

  await t.step("fails with the name of its step, if a part of a shuffle was read", async () => {
    const error = await assertRejects(() => Array.fromAsync(dealt), TaskError);
    assertEquals(error.code, "RESULT_CHANGED");
    assertMatch(error.message, /deal → groupBy gave different rows/);
  });

  await t.step("names a limited step, although the next task compares its rows", async () => {
    await assertRejects(() => Array.fromAsync(limited), TaskError, "ask → groupBy gave different rows");
  });

  await t.step("never writes parts from two runs of a shuffle", async () => {
    const out = `${folder.path}/folds`;
    const error = await withDeath(
      45,
      (tick) =>
        folds().flatMap(([, rows]) => (tick(), rows.map(({ id }) => id))).writeNdjson(out)
          .then(() => undefined, (error) => error),
    );
    // It recovers only if no part was finished by the worker that is left.
    if (error === undefined) assertEquals(ascending(await readNdjson<number>(client, out).toArray()), IDS);
    else assertEquals(error.code, "RESULT_CHANGED");
  });

  const path = folder.file("ids.ndjson", [...IDS, 400, 401].join("\n"));
  const all = readNdjson<number>(client, path, { blockSize: 500 });
  const ids = all.filter((id) => id < 400);
  const failed: number[] = [];
  const PIPELINES: Record<string, Bag<{ id: number }>> = {
    "a filter": ids.map(ask, LIMIT),
    "a step with timestamps": ids.map(ask).map(({ id }) => ask(id), LIMIT),
    "a shuffle of timestamps": ids.map(ask).sortBy(({ at }) => at).map(({ id }) => ask(id), LIMIT),
    "a filter of its answers": ids.map(ask, LIMIT).filter(({ at }) => at >= 0),
    "a varying number of answers": ids.flatMap(
      (id) => [ask(id), ...Math.random() < 0.5 ? [ask(-1)] : []],
      LIMIT,
    ),
    "failed rows": all.map(askOrFail, { ...LIMIT, onFailedRow: ({ row }) => failed.push(row) })
      .filter(({ at }) => at >= 0),
  };
  for (const [name, answers] of gateSample(Object.entries(PIPELINES), 3)) {
    await t.step(`recovers in a pipeline with ${name}`, async () => {
      const out = `${folder.path}/out`;
      await withDeath(
        4,
        (tick) =>
          answers.mapBatches((rows) => (tick(), rows.map(({ id }) => id)), { size: 50 }).writeNdjson(out),
      );
      assertEquals(ascending(await readNdjson<number>(client, out).filter((id) => id >= 0).toArray()), IDS);
      assertEquals(ascending(failed.splice(0)), name === "failed rows" ? [400, 401] : []);
    });
  }
});

Deno.test("A Bag runs 1,000 steps in a row, and refuses more until it is persisted", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const increment = (x: number) => x + 1;
  const longer = (bag: Bag<number>, steps: number, options = {}) =>
    Array.from({ length: steps }).reduce<Bag<number>>((last) => last.map(increment, options), bag);
  const first = from(cluster.client, [0, 1], { partitions: 2 });
  const longest = longer(longer(first, 500), 500, { retries: 1 });
  using kept = await longest.persist();
  assertEquals(await longer(kept, 1).toArray(), [1001, 1002]);
  for (const bag of [longer(longest, 1), first.concat(longest), longer(first, 10_000)]) {
    await assertRejects(() => bag.count(), TypeError, "more than 1000 steps in a row");
  }
});
