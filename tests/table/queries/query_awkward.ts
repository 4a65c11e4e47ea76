/** Statements with each feature of SQL that is hard to split, with parameters, and those that are refused. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { decimal, query, type Sql, sql, type Table } from "../../../table.ts";
import { overrideLimits } from "../../../collections/table/graph/limits.ts";
import { gateSample } from "../../../tools/common/commit_sample.ts";
import { sharedCluster } from "../../support/clusters/shared_cluster.ts";
import { Folder } from "../../support/files/files.ts";
import { AWKWARD_STATEMENTS } from "../../support/table/awkward_statements.ts";
import { writeAwkwardTables } from "../../support/table/awkward_tables.ts";
import { openDatabase, TINY } from "../../support/table/database.ts";
import { expectedOf } from "../../support/table/statement_results.ts";

Deno.test("query", async (t) => {
  using folder = new Folder();
  await writeAwkwardTables(folder.path);
  await using cluster = await sharedCluster();
  const { client } = cluster;
  using database = await openDatabase(client, folder.path);
  const { a, b } = database.tables as Record<"a" | "b", Table>;

  const cases = Object.entries(AWKWARD_STATEMENTS).flatMap(([feature, statements]) =>
    statements.map((statement) => ({ feature, statement }))
  );
  for (const { feature, statement } of gateSample(cases, 50)) {
    await t.step(`gives DuckDB's result for ${feature}: ${statement}`, async () => {
      await database.compare(statement, {}, TINY);
    });
  }

  await t.step("is compared in a way that allows ties, and nothing else", async () => {
    const compare = async (ours: string, theirs: string) =>
      await (await expectedOf(database.reference, theirs)).assertRows(database.query(ours));
    const tied = "select id from a order by id // 10 limit 12 offset 3";
    await compare("select id from a order by id // 10, id desc limit 12 offset 3", tied);
    const wrong: [string, string][] = [
      ["select id from a order by id // 10, id desc limit 12 offset 4", tied],
      ["select id // 10 * 10 as id from a order by id limit 12 offset 3", tied],
      ["select id from a order by id desc", "select id from a order by (id);"],
      ["select 99 as id from a limit 1", "select id from a limit 1"],
      ["select 0.12345678901234567890 as v", "select 0.12345678901234567891 as v"],
      ["select 'NULL' as v", "select null::varchar as v"],
    ];
    for (const [ours, theirs] of wrong) {
      await assertRejects(() => compare(ours, theirs), Error, "is not like");
    }
  });

  const [text, moment] = ["it's", new Date("2024-02-29T00:00:00Z")];
  const WITH_VALUES: [Sql, string][] = [
    [
      sql`select x.id, ${text} as v from ${a} x join ${b} y on x.k = y.k - ${1} where y.s = ${text} or x.t = ${moment}`,
      "select x.id, 'it''s' as v from a x join b y on x.k = y.k - 1 where y.s = 'it''s' or x.t = '2024-02-29'",
    ],
    [
      sql`select g, sum(d * ${decimal("0.10")}) as v, max(n + ${-1n}) as w from ${a} where k in ${[
        1,
        2,
        null,
      ]}
        group by g having count(*) > ${1} order by g limit ${2} offset ${1}`,
      `select g, sum(d * 0.10) as v, max(n + -1::bigint) as w from a where k in [1, 2, null]
        group by g having count(*) > 1 order by g limit 2 offset 1`,
    ],
    [
      sql`select id, (select count(*) from ${b} y where y.k = x.k and y.f < ${1.25}) as v,
        lag(id, ${2}) over (partition by g order by id) as w from ${a} x where n <> ${9007199254740993n}`,
      `select id, (select count(*) from b y where y.k = x.k and y.f < 1.25) as v,
        lag(id, 2) over (partition by g order by id) as w from a x where n <> 9007199254740993`,
    ],
    [
      sql`select id % ${3} as v, count(distinct s) as w from ${a} group by all union all select ${7}, ${null}`,
      "select id % 3 as v, count(distinct s) as w from a group by all union all select 7, null",
    ],
    [
      sql`select id, ${"'); from b; --"} as v from ${a} order by id * ${-1}`,
      "select id, '''); from b; --' as v from a order by id desc",
    ],
  ];
  for (const [statement, inText] of gateSample(WITH_VALUES, WITH_VALUES.length)) {
    await t.step(`takes values as parameters: ${inText.replace(/\s+/g, " ")}`, async () => {
      using _ = overrideLimits(TINY);
      const expected = await expectedOf(database.reference, inText);
      await expected.assertColumns(query(client, statement));
      await expected.assertRows(query(client, statement));
    });
  }

  await t.step("gives now() the time of each job, in all its statements", async () => {
    using _ = overrideLimits(TINY);
    const times = query(client, sql`select epoch_us(now()) as micros from ${a}`);
    const table = query(client, sql`from ${times} union select epoch_us(now()) from ${b}`);
    for (let job = 0; job < 2; job++) {
      const start = Date.now();
      const [first, ...others] = await table.toArray();
      const time = Math.floor(Number(first?.["micros"]) / 1000);
      assertEquals(others, []);
      assert(start <= time && time <= Date.now(), `${time} is not within the job that began at ${start}`);
    }
  });

  await t.step("refuses what is not one SELECT, and writes nothing", async () => {
    using output = new Folder();
    const statements = [
      "create table x as from a",
      "insert into a from a",
      "update a set k = 1",
      "delete from a",
      "with w as (delete from a returning *) from w",
      `copy a to '${output.path}/a.csv'`,
      `attach '${output.path}/a.db'`,
      `select 1; copy a to '${output.path}/b.csv'`,
      "set threads = 4",
      "pragma version",
      "call range(3)",
      "explain from a",
      "describe a",
      "from (show tables)",
      "select 1; select 2",
      "-- nothing",
    ];
    for (const statement of statements) {
      await assertRejects(() => database.query(statement).toArray(), TypeError, "SELECT", statement);
    }
    assertEquals([...Deno.readDirSync(output.path)], []);
  });

  await t.step("refuses what reads files or settings, and names it", async () => {
    using files = new Folder();
    const path = files.file("other.csv", "id\n1\n");
    const statements: [string, string][] = [
      [`from '${path}'`, "other.csv"],
      [`from read_csv('${path}')`, "read_csv"],
      [`from system.main.READ_TEXT('${path}')`, "read_text"],
      [`from read_parquet('${folder.path}/a/*.parquet')`, "read_parquet"],
      [`from glob('${files.path}/*')`, "glob"],
      [`select id from a where id in (select id from "${path}")`, "other.csv"],
      [`with unused as (from read_blob('${path}')) from a`, "read_blob"],
      [`with recursive "${path}" as (from "${path}" union select 1) from "${path}"`, "there is no table"],
      ["with csv as (select 1) from recurring.csv", "there is no table"],
      [`select "(select min(id) from '${path}') + sum"(1) over ()`, "no window function"],
      [`from range((select count(*) from read_csv('${path}')))`, "read_csv"],
      [`from query('from ''${path}''')`, "query"],
      [`from query_table('${path}')`, "query_table"],
      ["from duckdb_settings()", "duckdb_settings"],
      ["from information_schema.tables", "information_schema"],
      ["select current_setting('threads') from a", "current_setting"],
      ["select ('threads').current_setting() from a", "current_setting"],
      ["select id from a order by getvariable('x')", "getvariable"],
      ["select setseed(0.5)", "setseed"],
    ];
    for (const [statement, name] of statements) {
      await assertRejects(() => database.query(statement).toArray(), TypeError, name, statement);
    }
  });

  await t.step("refuses a wrong statement with its cause, also if no row needs that part", async () => {
    const statements: [string, string][] = [
      ["selec id from a", "selec"],
      ["select missing from a where false", "missing"],
      ["select id from a, b", "Ambiguous"],
      ["select id, count(*) from a", "GROUP BY"],
      ["from a where id = $1", "sql`"],
      ["pivot a on g using sum(id)", "IN ("],
    ];
    for (const [statement, cause] of statements) {
      await assertRejects(() => database.query(statement).count(), TypeError, cause, statement);
    }
  });

  await t.step("fails as DuckDB does if a scalar subquery has a row in several partitions", async () => {
    using _ = overrideLimits(TINY);
    const table = database.query("select (select id from a where id in (0, 44)) from b");
    await assertRejects(() => table.toArray(), Error, "More than one row");
  });
});
