/** The methods for a first look at a Table. `describe` and `valueCounts` are compared with one DuckDB. */

import { assertEquals, assertMatch, assertRejects, assertStringIncludes, assertThrows } from "@std/assert";
import { inspect } from "node:util";
import { query, readCsv, readParquet, type Table } from "../../../table.ts";
import { overrideLimits } from "../../../collections/table/graph/limits.ts";
import { sharedCluster } from "../../support/clusters/shared_cluster.ts";
import { Folder } from "../../support/files/files.ts";
import { loggedBy } from "../../support/table/logged.ts";
import { assertSameAs, assertSameRows, openReference } from "../../support/table/reference.ts";
import { VALUES } from "../../support/table/sql_values.ts";

/** The first ones have numbers. Some have the names of the columns in the statement of `describe`. */
const NUMBERS = {
  id: "i",
  value: "if(i % 7 = 0, null, (hash(i) % 100000) / 7 - 5000)",
  position: "(i % 2)::tinyint",
  count: "(i * i)::decimal(18,2)",
  narrow: "10000000 + i * 37 % 1000",
  tiny: "exp(-i / 20)",
  outlier: "if(i = 5, 1e100, i % 4)",
  single: "if(i = 4000, 2.5, null)::float",
  none: "null::integer",
};
const OTHERS = {
  city: "if(i % 11 = 0, null, 'c' || i * i % 13)",
  'it\'s a "day"': "date '2024-01-01' + (i % 400)::integer",
  paid: "i % 3 = 0",
};
const quoted = (name: string) => `"${name.replaceAll('"', '""')}"`;

const shown = (table: Table, count?: number) => loggedBy(() => table.show(count));

Deno.test("A first look at a Table", async (t) => {
  using folder = new Folder();
  using reference = await openReference();
  await using cluster = await sharedCluster();
  const { client } = cluster;
  const items = Object.entries({ ...NUMBERS, ...OTHERS }).map(([name, value]) =>
    `${value} as ${quoted(name)}`
  );
  await reference.rows(`create table t as select ${items} from range(5002) r(i)`);
  for (const part of [0, 1, 2, 3]) {
    await reference.rows(`copy (from t where id // 1300 = ${part}) to '${folder.path}/${part}.parquet'`);
  }
  const table = readParquet(client, `${folder.path}/*.parquet`, { blockSize: 1 });

  const statisticsOf = (rows: string) => {
    const selects = Object.keys({ ...NUMBERS, ...OTHERS }).map((name, position) => {
      const [v, x] = [`t.${quoted(name)}`, name in NUMBERS ? `t.${quoted(name)}::double` : "null::double"];
      return `select ${position} as position, '${name.replaceAll("'", "''")}' as name,
        typeof(min(${v})) as type, count(${v}) as count, count(*) filter (${v} is null) as nulls,
        min(${v})::varchar as min, max(${v})::varchar as max, avg(${x}) as mean, stddev_samp(${x}) as std,
        quantile_cont(${x}, 0.25) as q25, median(${x}) as median, quantile_cont(${x}, 0.75) as q75 from ${rows}`;
    });
    return `select * exclude (position) from (${selects.join(" union all ")}) order by position`;
  };

  await t.step("describe equals DuckDB's statistics, on several partitions", async () => {
    using _ = overrideLimits({ partitions: 3 });
    await assertSameAs(table.describe(), reference, statisticsOf("t"), { isOrdered: true });
  });

  await t.step("describe takes few rows, none, and columns without numbers", async () => {
    for (const condition of ["id between 3 and 8", "id < 0"]) {
      const expected = await reference.rows(statisticsOf(`t where ${condition}`));
      assertSameRows(await table.filter(condition).describe().toArray(), expected, { isOrdered: true });
    }
    assertEquals(await table.select("city").describe().select("name", "nulls", "median").toArray(), [
      { name: "city", nulls: 455n, median: null },
    ]);
  });

  await t.step("describe adds integers exactly", async () => {
    const numbers = query(client, "select unnest([1::bigint << 62, 3, -(1::bigint << 62)]) as n");
    assertEquals(await numbers.describe().select("mean").toArray(), [{ mean: 1 }]);
  });

  await t.step("describe and show take every type, NaN and infinity", async () => {
    const columns = Object.entries(VALUES).map(([type, values], i) =>
      `[${values.map((value) => `(${value})::${type}`)}][i] as c${i}`
    );
    const all = query(client, `select ${columns} from range(1, 10) t(i)`);
    const statistics = await all.describe().toArray();
    assertEquals(
      statistics.map(({ count }) => Number(count)),
      Object.values(VALUES).map(({ length }) => length),
    );
    const { min, max, mean, std, q25, q75 } = statistics.find(({ type }) => type === "DOUBLE") ?? {};
    assertEquals([min, /nan/.test(`${max}`), mean, std, q25, q75], ["-inf", true, NaN, NaN, -0.375, NaN]);
    assertMatch(await shown(all), /\(9 rows\)$/);
  });

  await t.step("valueCounts equals DuckDB's counts, the most frequent first", async () => {
    using _ = overrideLimits({ partitions: 3 });
    for (const by of [["city"], ["city", "paid"]]) {
      const keys = by.map(quoted);
      const counts = `select ${keys}, count(*) as count from t group by all order by count(*) desc, ${keys}`;
      await assertSameAs(table.valueCounts(...by), reference, counts, { isOrdered: true });
    }
    await assertRejects(() => table.valueCounts("citty" as never).count(), TypeError, "Table.valueCounts: ");
    assertThrows(() => table.valueCounts("count"), TypeError, "Rename it");
    assertThrows(() => table.valueCounts(), TypeError, "at least one column");
  });

  await t.step("show aligns the first rows under their types, with all digits", async () => {
    const first = table.sort({ id: "desc" }, { partitions: 3 }).select("id", {
      time: "make_timestamp(id)",
      city: "['東京', null, 'Oslo'][id % 3 + 1]",
      n: "9223372036854775807 - id",
    });
    assertEquals((await shown(first, 3)).split("\n"), [
      "    id  time                        city                       n",
      "BIGINT  TIMESTAMP                   VARCHAR               BIGINT",
      "──────  ──────────────────────────  ───────  ───────────────────",
      "  5001  1970-01-01 00:00:00.005001  東京     9223372036854770806",
      "  5000  1970-01-01 00:00:00.005     Oslo     9223372036854770807",
      "  4999  1970-01-01 00:00:00.004999  NULL     9223372036854770808",
      "(3 rows shown; there are more)",
    ]);
    assertEquals(await shown(table.filter("id < 0").select("city")), "city\nVARCHAR\n───────\n(0 rows)");
    assertMatch(await shown(table.filter("id < 10").select("id")), /\(10 rows\)$/);
    assertEquals(await first.select("id").head(2), [{ id: 5001n }, { id: 5000n }]);
    await assertRejects(() => table.show(-1), RangeError, "Table.show");
    await assertRejects(() => table.head(1.5), RangeError, "Table.head");
  });

  const html = async (table: Table) =>
    (await Reflect.get(table, Symbol.for("Jupyter.display")).call(table))["text/html"] as string;

  await t.step("show, head and a notebook read only the files that they need", async () => {
    const lines = Array.from({ length: 20 }, (_, i) => `${i}\n`).join("");
    for (const part of [0, 1, 2, 3]) folder.file(`csv/${part}.csv`, `n\n${lines}${part > 0 ? "bad\n" : ""}`);
    const numbers = readCsv(client, `${folder.path}/csv`, { columns: { n: "int32" } });
    assertMatch(await shown(numbers), /^ +9\n\(10 rows shown; there are more\)$/m);
    assertEquals((await numbers.head()).length, 10);
    assertEquals((await html(numbers)).match(/<td/g)?.length, 10);
    await assertRejects(() => shown(numbers, 30), Error, "bad");
  });

  await t.step("names and values stay text in a terminal and in HTML", async () => {
    const odd = query(
      client,
      `select chr(27) || '[2J' || chr(10) || '%s' as "<b>\x07", '<img src=x>&' as tag, repeat('😀', 99) as long,
        null::struct("<u>" integer) as s`,
    );
    const text = await shown(odd);
    assertMatch(
      text,
      /^<b>\\u\{7\} .*\n.*\n.*\n\\u\{1b\}\[2J\\u\{a\}%s {2}<img src=x>& {2}😀{47}… {2}NULL\n/u,
    );
    const page = await html(odd);
    assertEquals(page.match(/<(?:b|img|u)\b/g), null);
    for (const part of ["&lt;b&gt;\\u{7}", "&lt;img src=x&gt;&amp;", "&lt;u&gt;", "<i>NULL</i>"]) {
      assertStringIncludes(page, part);
    }
  });

  await t.step("console.log says how a Table is made, without credentials", () => {
    const made = readCsv(client, ["https://me:secret@127.0.0.1/a.csv?key=secret", "b.csv"]).filter("true")
      .limit(1);
    const expected = 'Table { steps: readCsv("https://127.0.0.1/a.csv", …) → filter → limit, ' +
      "rows: call show() or toArray() }";
    assertEquals([Deno.inspect(made), inspect(made)], [expected, expected]);
  });
});
