/**
 * Tables with thousands of columns or files, and statements with many aggregates or keys, against one DuckDB.
 */

import { assert, assertEquals } from "@std/assert";
import { Client } from "../../../mod.ts";
import { query, readCsv, readParquet } from "../../../table.ts";
import { gateSample } from "../../../tools/common/commit_sample.ts";
import { sharedCluster } from "../../support/clusters/shared_cluster.ts";
import { Folder } from "../../support/files/files.ts";
import { writeAwkwardTables } from "../../support/table/awkward_tables.ts";
import { openDatabase } from "../../support/table/database.ts";
import { assertSameAs, assertSameRows, openReference } from "../../support/table/reference.ts";

const listOf = (length: number, item: (i: number) => string) => Array.from({ length }, (_, i) => item(i));
const distinctCounts = (length: number) => listOf(length, (i) => `count(distinct (id % ${i + 2})::varchar)`);
const KEYS = listOf(70, (i) => `nullif(g + ${i}, 70)`);

const STATEMENTS = {
  "32 distinct counts": `select count(*), sum(id), ${distinctCounts(32)} from a`,
  "54 distinct counts": `select count(*), sum(id), ${distinctCounts(54)} from a`,
  "70 distinct counts by keys": `select g, min(s), ${
    distinctCounts(70)
  }, avg(distinct k), l from a group by all`,
  "only distinct counts": `select ${distinctCounts(33)} from a`,
  "distinct counts of no rows": `select count(*), sum(id), ${distinctCounts(33)} from a where id < 0`,
  "grouping sets of 70 keys": `select ${KEYS}, count(*) from a group by rollup ((${KEYS.slice(0, -1)}), ${
    KEYS.at(-1)
  })`,
};

Deno.test("query divides a statement with many aggregates or keys, and gives DuckDB's result", async (t) => {
  using folder = new Folder();
  await writeAwkwardTables(folder.path);
  await using cluster = await sharedCluster();
  using database = await openDatabase(cluster.client, folder.path);
  for (const [name, statement] of gateSample(Object.entries(STATEMENTS), 3)) {
    await t.step(name, async () => {
      await database.compare(statement, {});
      const plan = await database.query(statement).explain();
      assert(!/one task|whole groups/.test(plan), plan);
    });
  }
});

/** Starts a worker in a process, whose memory is measured. */
function connect(memoryLimit: string): Promise<Client> {
  return Client.connect(undefined, { nWorkers: 1, threadsPerWorker: 1, memoryLimit });
}

/** Each takes ten seconds or more. */
const LARGE: Record<string, (folder: Folder) => Promise<void>> = {
  async "A Table of 2,000 text columns can be shuffled and persisted"({ path }) {
    using reference = await openReference();
    await reference.rows(
      `create table t as select ${listOf(2000, (i) => `(range * ${i} % 7)::varchar as c${i}`)} from range(4)`,
    );
    await reference.rows(`copy t to '${path}/t.parquet'`);
    await using client = await connect("2GiB");
    await using sorted = await readParquet(client, `${path}/t.parquet`).sort(
      { c1: "desc" },
      { partitions: 2 },
    ).persist();
    assertSameRows(await sorted.toArray(), await reference.rows("from t order by c1 desc"), {
      isOrdered: true,
    });
  },

  async "query computes 150 distinct counts in a worker of 1 GiB"({ path }) {
    using reference = await openReference();
    await reference.rows(`copy (select range as id from range(200)) to '${path}/t.parquet'`);
    await using client = await connect("1GiB");
    const t = readParquet(client, `${path}/t.parquet`);
    const [row = {}] = await query(client, `select count(*), ${distinctCounts(150)} from t`, { t }).toArray();
    // DuckDB alone would need gigabytes for the whole statement.
    const expected = await reference.rows(`select count(*) as n from range(200) union all
      (select count(distinct id % i) from range(200) t(id), range(2, 152) u(i) group by i order by i)`);
    assertEquals(Object.values(row), expected.map(({ n }) => n));
  },

  async "query reads 3,000 tiny files in a worker of 1 GiB, in a join and in one task"(folder) {
    using reference = await openReference();
    for (let i = 0; i < 3000; i++) folder.file(`${i}.csv`, `id,k\n${i},1\n${i},2\n`);
    await reference.rows("create table t as from range(3000) t(id), range(1, 3) u(k)");
    await using client = await connect("1GiB");
    const t = readCsv(client, folder.path);
    const statements = [
      "select count(*), sum(id) from t join (select distinct k from t where id = 0 and k = 1) using (k)",
      "select sum(columns(*)) from t",
    ];
    for (const statement of statements) {
      await assertSameAs(query(client, statement, { t }), reference, statement);
    }
  },
};

for (const [name, test] of Object.entries(LARGE)) {
  Deno.test(name, async () => {
    using folder = new Folder();
    await test(folder);
  });
}
