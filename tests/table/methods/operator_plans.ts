/** Operators are planned as statements are: their filters move, and the order of their joins is free. */

import { assert, assertEquals, assertMatch, assertNotMatch, assertStringIncludes } from "@std/assert";
import { loadCommOptions } from "../../../comm/core/options_from_config.ts";
import { ConnectionPool } from "../../../comm/rpc/pool.ts";
import type { Client, Security } from "../../../mod.ts";
import { SCHEDULER_OPERATIONS } from "../../../protocol/messages/requests/scheduler_operations.ts";
import { query, readParquet, type Table } from "../../../table.ts";
import { overrideLimits } from "../../../collections/table/graph/limits.ts";
import { sharedCluster } from "../../support/clusters/shared_cluster.ts";
import { Folder } from "../../support/files/files.ts";
import { assertSameAs, openReference } from "../../support/table/reference.ts";

/** All tables but `days` are large with these. */
const LIMITS = { broadcastBytes: 1000, partitionBytes: 1000, partitions: 4 };

/** A third of the visits are those of user 7. Only those of the weekend have a number as their `note`. */
const TABLES = {
  visits: `select i as id, if(i % 3 = 0, 7, i % 2000) as user_id, i % 900 as page_id, i % 5 as day,
    if(day < 2, i::varchar, 'none') as note, if(day < 2, 'true', 'none') as flag,
    {days: [day]} as info, i // 2000 as part from range(6000) t(i)`,
  users: "select i as user_id, i % 10 as region, i // 1100 as user_part from range(2200) t(i)",
  pages: "select i as page_id, i % 7 as topic, i // 500 as page_part from range(1000) t(i)",
  days: "select i as day, i < 2 as is_weekend, 0 as day_part from range(5) t(i)",
};
type Tables = Record<keyof typeof TABLES, Table>;

Deno.test("The plan of operators", async (t) => {
  using folder = new Folder();
  using reference = await openReference();
  await using cluster = await sharedCluster();
  await using pool = new ConnectionPool(await loadCommOptions(cluster.security as Security, "client"));
  using _ = overrideLimits(LIMITS);
  for (const [name, rows] of Object.entries(TABLES)) {
    await reference.rows(`create table ${name} as ${rows}`);
    const [part] = /\w*part\b/.exec(rows) ?? [];
    await reference.rows(`copy ${name} to '${folder.path}/${name}' (format parquet, partition_by (${part}))`);
  }
  const tablesOf = (client: Client) =>
    Object.fromEntries(
      Object.keys(TABLES).map((name) => [name, readParquet(client, `${folder.path}/${name}`)]),
    ) as Tables;
  const { visits, users, pages, days } = tablesOf(cluster.client);
  const same = (table: Table, statement: string) => assertSameAs(table, reference, statement);

  /** Checks the rows of a Table, and returns the sorted numbers of rows that its stages have shuffled. */
  async function shuffledBy(make: (tables: Tables, client: Client) => Table, statement: string) {
    const job = crypto.randomUUID();
    await using client = await cluster.connect({ name: job });
    await same(make(tablesOf(client), client), statement);
    const { steps } = await pool.call(cluster.scheduler.address, SCHEDULER_OPERATIONS.get_job, { job });
    return steps.filter(({ name }) => name.includes("shuffle")).map(({ done }) => done).sort((a, b) => a - b);
  }

  await t.step("tests a filter that follows a join before the shuffle", async () => {
    const shuffled = await shuffledBy(
      ({ visits, users }) => visits.join(users, "user_id").filter("id % 4 < 3 and region < 8").select("id"),
      "select id from visits join users using (user_id) where id % 4 < 3 and region < 8",
    );
    assertEquals(shuffled, [1760, 4500]);
  });

  await t.step("moves the same rows as a statement, if joins are in a bad order", async () => {
    const statement =
      `select topic, count(*) as n from days join visits using (day) join users using (user_id)
      join pages using (page_id) where is_weekend group by topic`;
    const chain = ({ visits, users, pages, days }: Tables) =>
      pages.join(visits, "page_id").join(users, "user_id").join(days, "day").filter("is_weekend")
        .aggregate(["topic"], { n: "count(*)" });
    const shuffled = await shuffledBy(chain, statement);
    assertEquals(shuffled, await shuffledBy((tables, client) => query(client, statement, tables), statement));
    assert(shuffled.includes(2400) && !shuffled.includes(6000), `Only visits of weekends move: ${shuffled}`);
  });

  await t.step("fails for no row that an earlier step drops", async () => {
    const weekend = days.filter("is_weekend");
    const numbered = {
      join: visits.join(weekend, "day"),
      lambda: visits.filter("list_filter(info.days, lambda d: d < 2) <> []"),
      aggregate: visits.aggregate(["id", "note"], { last: "max(day)" }).filter("last < 2"),
    };
    for (const table of Object.values(numbered)) {
      await same(
        table.filter("note::integer > 3000").select("id"),
        "select id from visits where day < 2 and id > 3000",
      );
    }
    await same(numbered.join.filter("note = 5").select("id"), "select 5::bigint as id");
    const matched = visits.join(visits.filter("day < 2").select("id"), "id");
    const conditions = [
      "flag",
      "note <> length(flag)",
      "hour(timestamp '2026-01-01' at time zone if(flag = 'true', 'UTC', flag)) = 0",
    ];
    for (const condition of conditions) {
      await same(matched.filter(condition).select("id"), "select id from visits where day < 2");
    }
    await same(
      numbered.join.select({ user_id: "note::bigint" }).join(users, "user_id").select("region"),
      "select region from visits join users on id = users.user_id where day < 2",
    );
  });

  await t.step("hashes the keys that an outer join gives, and those of unlike types", async () => {
    const tables = [
      ...(["left", "full"] as const).map((how) =>
        users.join(pages, { user_id: "page_id" }, { how }).select("page_id").join(visits, "page_id")
      ),
      visits.select({ key: "[id]" }).join(users.select({ key: "[user_id::integer]" }), "key"),
    ];
    for (const table of tables) assertNotMatch(await table.explain(), /whole|one task/);
    const sorted = visits.sort({ id: "asc" }).aggregate(["day"], { any: "first(id)" });
    assertNotMatch(await sorted.explain(), /one task/);
  });

  await t.step("gives the partitions that are set, also with a frequent key", async () => {
    const joined = visits.join(days, "day");
    for (
      const table of [
        joined.join(users, "user_id", { partitions: 7 }),
        joined.aggregate(["page_id"], { n: "count(distinct id)" }, { partitions: 7 }),
        joined.window(["page_id"], { n: "count(*) over ()" }, { partitions: 7 }),
      ]
    ) {
      using output = new Folder();
      const { files } = await table.filter("page_id > 0").writeParquet(output.path);
      assertEquals(files.length, 7);
    }
  });

  await t.step("needs neither a derived column nor a folder that only shares a name", async () => {
    const failing = (table: Table) =>
      table.derive("id", "int32", [], () => {
        throw new Error("It was called");
      });
    await same(visits.join(failing(days), "day", { how: "semi" }).select("id"), "select id from visits");
    const fields = failing(visits).withColumns({ first: "info.days[1]" }).filter("part = 1").select("first");
    await same(fields, "select day as first from visits where part = 1");
    assertStringIncludes(await fields.explain(), "1 of 3 files; columns [info, part]");
  });

  await t.step("stays small if each step uses a column twice", async () => {
    let table = visits.select({ x: "id" });
    for (let i = 0; i < 100; i++) table = table.withColumns({ x: "greatest(x, x)" });
    assertMatch(await table.filter("x = 1").explain(), /readParquet/);
  });
});
