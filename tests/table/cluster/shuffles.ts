/** The graphs of a Table's shuffles. */

import { assertEquals } from "@std/assert";
import { from } from "../../../bag.ts";
import type { Client } from "../../../mod.ts";
import { fromBag } from "../../../table.ts";
import { startCluster } from "../../support/clusters/cluster.ts";

const ROWS = Array.from({ length: 600 }, (_, id) => ({ id, k: id % 50 }));
const COUNTS = Array.from({ length: 50 }, (_, k) => ({ k, n: 12 }));

const tableOf = (client: Client, partitions: number) =>
  fromBag(from(client, ROWS, { partitions }), { id: "int32", k: "int32" });

function countsOf(client: Client, before: number, partitions?: number): Promise<unknown[]> {
  return tableOf(client, before).aggregate(
    ["k"],
    { n: "count(*)::integer" },
    partitions ? { partitions } : {},
  )
    .toArray().then((rows) => rows.toSorted((a, b) => Number(a["k"]) - Number(b["k"])));
}

Deno.test("A Table's tasks", async (t) => {
  await using cluster = await startCluster({ nWorkers: 2 });
  const { client } = cluster;
  /** Returns the number of tasks of a job, besides the one that checks its query. */
  const tasksOf = async (before: number, partitions?: number) => {
    const start = (await client.getTaskStream()).length;
    assertEquals(await countsOf(client, before, partitions), COUNTS);
    return (await client.getTaskStream()).length - start - 1;
  };

  await t.step("grow ten times with ten times the partitions", async () => {
    assertEquals([await tasksOf(3, 3), await tasksOf(30, 30)], [3 * 3, 3 * 30]);
  });

  await t.step("include none that measures", async () => {
    assertEquals(await tasksOf(8), 2 * 8 + 1);
  });

  await t.step("have a second round above 128 partitions", async () => {
    assertEquals(await tasksOf(2, 144), 2 * 2 + 12 + 144);
  });
});
