/**
 * How the work of a statement is divided: what is skipped, how evenly rows are spread, and what `explain`
 * says.
 */

import { assert, assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { decimal, query, readParquet, sql } from "../../../table.ts";
import { overrideLimits } from "../../../collections/table/graph/limits.ts";
import { sharedCluster } from "../../support/clusters/shared_cluster.ts";
import { Folder } from "../../support/files/files.ts";
import { assertSameAs, assertSameRows, openReference } from "../../support/table/reference.ts";

/** All tables but `days` are large with these. */
const LIMITS = { broadcastBytes: 1000, partitionBytes: 1000, partitions: 8 };

/** Each table has a folder for each `part`. A third of the visits are those of user 7. */
const TABLES = {
  visits: `select i as id, if(i % 3 = 0, 7, i % 2000) as user_id, i % 900 as page_id, i % 5 as day,
    i // 750 as part from range(6000) t(i)`,
  users: "select i as user_id, i % 10 as region, i // 1100 as part from range(2200) t(i)",
  pages: "select i as page_id, i % 7 as topic, i // 500 as part from range(1000) t(i)",
  days: "select i as day, i < 2 as is_weekend, 0 as part from range(5) t(i)",
};

Deno.test("The plan of a statement", async (t) => {
  using folder = new Folder();
  using reference = await openReference();
  await using cluster = await sharedCluster();
  const { client } = cluster;
  using _ = overrideLimits(LIMITS);
  for (const [name, rows] of Object.entries(TABLES)) {
    await reference.rows(`create table ${name} as ${rows}`);
    await reference.rows(`copy ${name} to '${folder.path}/${name}' (format parquet, partition_by (part))`);
  }
  const tables = Object.fromEntries(
    Object.keys(TABLES).map((name) => [name, readParquet(client, `${folder.path}/${name}`)]),
  );
  const tableOf = (statement: string) => query(client, statement, tables);

  const SPREAD = {
    "an inner join on a frequent key": "select id, region from visits join users using (user_id)",
    "a left join with a frequent key on the left":
      "select id, region from visits left join users using (user_id)",
    "a left join with a frequent key on the right":
      "select id, region from users left join visits using (user_id)",
    "a full join": "select id, topic from visits full join pages using (page_id)",
    "a window function": "select id, rank() over (partition by page_id order by id) as place from visits",
    "a left join from a generated series":
      "select range, id from range(1000) left join visits on page_id = range",
    "a window function over JSON's ->": `select id, max(j -> 'd') over (partition by page_id)::varchar as last
      from (select *, json_object('d', day) as j from visits)`,
    "DISTINCT": "select distinct page_id, day from visits",
    "ORDER BY": "select id from visits order by page_id, id",
    "EXCEPT": "select id from visits except select user_id from users",
  };
  for (const [name, statement] of Object.entries(SPREAD)) {
    await t.step(`gives no task over a quarter of the rows of ${name}`, async () => {
      using output = new Folder();
      const { rows } = await tableOf(statement).writeParquet(output.path);
      const files = `read_parquet('${output.path}/*.parquet')`;
      assertSameRows(await reference.rows(`from ${files}`), await reference.rows(statement));
      const [largest] = await reference.rows(
        `select count(*) as n from ${files} group by filename order by n desc`,
      );
      assert(Number(largest?.["n"]) <= rows / 4, `One task has ${largest?.["n"]} of ${rows} rows`);
    });
  }

  await t.step("hashes on one key, matches on a second, and broadcasts what is small", async () => {
    const statement = `select region, topic, count(distinct id) as n from visits join users using (user_id)
      join pages using (page_id) join days using (day) where is_weekend group by all`;
    await assertSameAs(tableOf(statement), reference, statement);
    const text = await tableOf(statement).explain();
    const roles = [
      "visits: split, hashed on [user_id]",
      "users: hashed on [user_id]",
      "pages: matched on [page_id]",
    ];
    for (const role of [...roles, "days: filtered, broadcast"]) assertStringIncludes(text, role);
    assert(!/one task|whole/.test(text), text);
  });

  await t.step("splits one use of a stored relation, and broadcasts another", async () => {
    using _ = overrideLimits({ ...LIMITS, broadcastBytes: 1e6 });
    const statement = `with w as (select page_id, count(*) as n from visits group by all)
      select count(*) as n from w as a join w as b using (page_id) join days on day = a.n % 5`;
    await assertSameAs(tableOf(statement), reference, statement);
  });

  await t.step("names what does not scale, and why", async () => {
    const explained = (statement: string) => tableOf(statement).explain();
    assertStringIncludes(
      await explained("select rank() over (order by id) from visits"),
      "one task, because it has no PARTITION BY",
    );
    assertStringIncludes(await explained("select median(id) from visits"), "one task, because an aggregate");
    assertStringIncludes(await explained("from visits join pages on id < topic"), "pages: read whole");
  });

  await t.step("skips the folders and columns that each use of a table does not need", async () => {
    const statement =
      `with totals as (select part, day, max(id) as last, min(page_id) from visits group by all)
      select last, id from totals join (from visits union all from visits) v on id = last - 750
      where totals.part = 1 and v.part in (0, 7)`;
    await assertSameAs(tableOf(statement), reference, statement);
    const reads = (await tableOf(statement).explain()).match(/\d of 8 files.*/g);
    const second = "2 of 8 files; columns [id, part]";
    assertEquals(reads, ["1 of 8 files; columns [id, day, part]", second, second]);
  });

  await t.step("starts a stage before one that it does not need has ended", async () => {
    // Both subqueries wait until the scheduler has the tasks of each.
    const waiting = (name: string) =>
      readParquet(client, `${folder.path}/${name}`).derive(
        "one",
        "int32",
        [sql`${folder.path}`],
        (path: string) => {
          while (!Array.from(Deno.readDirSync(path)).some(({ name }) => name === "go"));
          return 1;
        },
      );
    const statement = sql`select sum(a.one + b.one) as total from visits
      join ${waiting("users")} as a using (user_id) join ${waiting("pages")} as b using (page_id)`;
    const go = () => void folder.file("go", "");
    const rows = await query(client, statement, tables).toArray({
      signal: AbortSignal.timeout(120_000),
      progress: ({ byName }) =>
        Object.keys(byName).filter((name) => name.includes("derive")).length > 1 && go(),
    }).finally(go);
    assertEquals(rows, [{ total: 12000n }]);
  });

  await t.step("passes decimals exactly", async () => {
    const table = query(
      client,
      sql`select ${decimal("0.06")} + 0.01 = 0.07 as is_exact, ${decimal(-12.5)} as d`,
    );
    await assertSameAs(table, reference, "select true as is_exact, -12.5 as d");
    for (const digits of ["1e3", "", "1".repeat(39), NaN]) {
      assertThrows(() => decimal(digits), TypeError, "digits");
    }
  });
});
