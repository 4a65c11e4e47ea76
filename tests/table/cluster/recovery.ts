/** Tables with columns that differ in each run, on worker processes that are killed. */

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { from } from "../../../bag.ts";
import { TaskError } from "../../../mod.ts";
import { fromBag, readCsv, type Table } from "../../../table.ts";
import { sharedCluster } from "../../support/clusters/shared_cluster.ts";
import { startDyingWorkers } from "../../support/clusters/dying_workers.ts";

const IDS = Array.from({ length: 400 }, (_, id) => id);

Deno.test("A Table whose rows vary", async (t) => {
  await using cluster = await startDyingWorkers();
  const { client, folder, withDeath } = cluster;
  for (const i of [0, 1, 2, 3]) {
    folder.file(`in/${i}.csv`, `id\n${IDS.slice(100 * i, 100 * i + 100).join("\n")}\n`);
  }
  const ids = readCsv(client, `${folder.path}/in`, { columns: { id: "number" } });
  const drawn = ids.derive("draw", "number", [], () => Math.random());
  const byKey = (table: Table) => table.withColumns({ key: "id::integer % 40" });
  const totals = byKey(ids).aggregate(["key"], { total: "sum(id / 7)" }, { partitions: 3 });

  const SHUFFLES = {
    window: drawn.withColumns({ fold: "(draw * 40)::integer" })
      .window(["fold"], { size: "count(*) over ()" }, { partitions: 8 }),
    sort: drawn.sort({ draw: "asc" }, { partitions: 8 }),
  };
  for (const [name, table] of Object.entries(SHUFFLES)) {
    await t.step(`runs the consumers of a ${name} again, if nothing was read`, async () => {
      const rows = await withDeath(
        360,
        (tick) =>
          table.derive("id", "number", ["id"], (id: number) => (tick(), id))
            .toArray<{ id: number; draw: number }>(),
      );
      assertEquals(rows.map(({ id }) => id).sort((a, b) => a - b), IDS);
      const draws = rows.map(({ draw }) => draw);
      if (name === "sort") assertEquals(draws, draws.toSorted((a, b) => a - b));
    });
  }

  // New workers are slow to start, so the remaining steps share one loss of all results.
  const bag = from(client, IDS, { partitions: 4 }).map(function score(id) {
    return { id, draw: Math.random() };
  });
  const tables = {
    float: drawn,
    list: ids.derive("draw", ["number"], [], () => [Math.random()]),
    sum: byKey(drawn).aggregate(["key"], { draw: "sum(draw)" }, { partitions: 3 }),
    window: drawn.window([], { mean: "avg(draw) over ()" }).select("id", "mean"),
    "added to a sum": totals.derive("draw", "number", [], () => Math.random())
      .select({ noisy: "total + draw" }),
    "filtered by a sum of its name": byKey(drawn)
      .join(totals.select("key", { draw: "total" }), "key", { how: "semi" }),
    "joined with a sum": drawn.select("draw")
      .join(totals.select({ draw: "total" }), "draw", { how: "left", partitions: 1 }),
    fromBag: fromBag(bag, { id: "number", draw: "number" }),
  };
  using stack = new DisposableStack();
  const kept: [string, Table][] = [];
  for (const [name, table] of Object.entries(tables)) kept.push([name, stack.use(await table.persist())]);
  for (const [, table] of kept) await table.toArray();

  using unread = await drawn.persist();

  const readInPart = byKey(drawn).window(["key"], { size: "count(*) over ()" }, { partitions: 8 })
    .values({ prefetch: 1 });
  await readInPart.next();

  const path = folder.file("terms.csv", "key,n,x\n1,1,1e16\n1,2,1\n1,3,-1e16\n2,4,5\n");
  const order = folder.file("order", "1234");
  const read = () => readCsv(client, path, { columns: { key: "number", n: "number", x: "number" } });
  using sums = await read()
    .derive("place", "number", ["n"], (n: number) => Deno.readTextFileSync(order).indexOf(String(n)))
    .sort({ place: "asc" }, { limit: 4 })
    .aggregate(["key"], { x: "sum(x)", all: "list(n)" })
    .withColumns({ twice: "2 * x" })
    .join(read(), "key", { how: "semi", partitions: 2 })
    .derive("name", "string", ["key"], (key: number) => `#${key}`)
    .sort({ key: "asc" }, { partitions: 2 })
    .persist();
  using again = await sums.window(["key"], { n: "count(*) over ()" }, { partitions: 2 }).persist();
  const first = () => again.filter("key = 1").select("twice", "all").toArray();
  assertEquals(await first(), [{ twice: 0, all: [1, 2, 3] }]);
  folder.file("order", "1324");

  await cluster.killAll();

  await t.step("fails after a read, wherever the values of TypeScript have gone", async () => {
    for (const [name, table] of kept) {
      const error = await assertRejects(() => table.toArray(), TaskError, "", name);
      assertEquals(error.code, "RESULT_CHANGED", name);
      assertMatch(error.message, name === "fromBag" ? /score/ : /derive\("draw"\) gave different rows/);
    }
  });

  await t.step("takes new values while it is persisted and unread", async () => {
    const training = await unread.filter("draw < 0.8").count();
    assertEquals(await unread.filter("draw >= 0.8").count(), 400 - training);
  });

  await t.step("compares the whole rows of a shuffle that was read in part", async () => {
    await assertRejects(() => Array.fromAsync(readInPart), TaskError, 'derive("draw") gave different rows');
  });

  await t.step("recovers after a read, if only the order of rows, their sums and lists differ", async () => {
    assertEquals(await first(), [{ twice: 2, all: [1, 3, 2] }]);
  });
});

Deno.test("A Table runs 1,000 steps in a row, and refuses more until it is persisted", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const longer = (table: Table, steps: number) =>
    Array.from({ length: steps }).reduce<Table>((last) => last.withColumns({ x: "x + 1" }), table);
  const first = fromBag(from(cluster.client, [{ x: 0 }, { x: 1 }], { partitions: 2 }), { x: "int32" });
  const longest = longer(first, 1000);
  using kept = await longest.persist();
  assertEquals(await longer(kept, 1).toArray(), [{ x: 1001 }, { x: 1002 }]);
  for (const table of [longer(longest, 1), first.concat(longest), longer(first, 10_000)]) {
    await assertRejects(() => table.toArray(), TypeError, "more than 1000 steps in a row");
  }
});
