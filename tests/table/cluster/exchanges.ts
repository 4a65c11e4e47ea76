/** How often a Table's shuffles store their rows, and how many partitions they make. */

import { assertEquals } from "@std/assert";
import type { Submitter } from "../../../client/client.ts";
import { getTaskStream } from "../../../mod.ts";
import { query, readParquet, type Table } from "../../../table.ts";
import { overrideLimits } from "../../../collections/table/graph/limits.ts";
import { startCluster } from "../../support/clusters/cluster.ts";
import { Folder } from "../../support/files/files.ts";
import { openReference } from "../../support/table/reference.ts";

Deno.test("A Table stores each row of large files once, and fits its partitions to their size", async (t) => {
  using folder = new Folder();
  using reference = await openReference();
  await using cluster = await startCluster();
  const { client } = cluster;
  const path = `${folder.path}/large.parquet`; // three row groups, and 77 MB
  await reference.rows(
    `copy (select i as id, repeat(md5(i::varchar), 400) as text from range(6000) t(i))
      to '${path}' (row_group_size 2048)`,
  );
  const large = readParquet(client, path, { blockSize: 1 });
  const some = large.filter("id % 10 < 3");

  /** Checks the rows of a Table, and the numbers of its tasks that read the file or a shuffle. */
  async function check(table: Table, text: string, expected: Record<string, number>): Promise<void> {
    await using stream = await getTaskStream({ client });
    assertEquals(await table.toArray(), await reference.rows(text));
    const names = (await stream.runs()).flatMap(({ key }) =>
      /^(?:readParquet_\w+|(?:window|sort|join)(?=_))/.exec(String(key)) ?? []
    );
    const counts = Map.groupBy(names, (name) => name).entries().map(([name, all]) => [name, all.length]);
    assertEquals(Object.fromEntries(counts), expected);
  }
  const total = (table: Table) => table.aggregate([], { total: "sum(id)" });
  const [ALL, SOME] = [`'${path}'`, `'${path}' where id % 10 < 3`];

  await t.step("in a shuffle by keys", async () => {
    const unique = (table: Table) => total(table.window(["text"], { n: "count(*) over ()" }).filter("n = 1"));
    await check(unique(large), `select sum(id) as total from ${ALL}`, { readParquet_shuffle: 3, window: 5 });
    await check(unique(some), `select sum(id) as total from ${SOME}`, { readParquet_shuffle: 3, window: 3 });
  });

  await t.step("in a sort", async () => {
    const sorted = (table: Table) => table.sort({ text: "asc" }).select("id");
    const first = { readParquet_sample: 3, readParquet_shuffle: 3 };
    await check(sorted(large), `select id from ${ALL} order by text`, { ...first, sort: 5 });
    await check(sorted(some), `select id from ${SOME} order by text`, { ...first, sort: 3 });
  });

  const joined = (right: Table) =>
    total(large.join(right.select("id", { other: "text" }), "id").filter("text = other"));

  await t.step("in a join", async () => {
    await check(joined(large), `select sum(id) as total from ${ALL}`, { readParquet_shuffle: 6, join: 8 });
  });

  await t.step("and broadcasts a side that turns out small when it is filtered", async () => {
    const tasks = { readParquet_join: 3, readParquet_aggregate: 3 };
    await check(joined(some), `select sum(id) as total from ${SOME}`, tasks);
  });

  await t.step("and gives each thread one task of a join of small files", async () => {
    const [parts, few] = [`${folder.path}/parts`, `${folder.path}/few.parquet`];
    await reference.rows(`copy (select unnest([5, 15005])::bigint as id) to '${few}'`);
    await reference.rows(
      `copy (select i as id, i // 1000 as part from range(16000) t(i))
        to '${parts}' (format parquet, partition_by (part))`,
    );
    const sumOf = (on: Submitter) =>
      query(on, "select sum(id) as total from parts join few using (id)", {
        few: readParquet(on, few),
        parts: readParquet(on, parts),
      });
    using _ = overrideLimits({ broadcastBytes: 3000 });
    const [expected, workers] = ["select 15010::hugeint as total", Object.keys(await client.nthreads())];
    await check(sumOf(client), expected, { readParquet_few: 1, readParquet_aggregate: workers.length });
    const alone = client.with({ workers: workers.slice(0, 1) });
    await check(sumOf(alone), expected, { readParquet_few: 1, readParquet_rows: 1 });
  });
});
