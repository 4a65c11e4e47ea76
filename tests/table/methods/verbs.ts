/** Compares the everyday methods of a Table with one DuckDB, on partitions with nulls and awkward names. */

import {
  assert,
  assertAlmostEquals,
  assertEquals,
  assertMatch,
  assertNotEquals,
  assertRejects,
  assertThrows,
} from "@std/assert";
import { getTaskStream } from "../../../mod.ts";
import { column, fromRows, query, readParquet, sql, type Table } from "../../../table.ts";
import { overrideLimits } from "../../../collections/table/graph/limits.ts";
import { sharedCluster } from "../../support/clusters/shared_cluster.ts";
import { Folder } from "../../support/files/files.ts";
import {
  assertRowsAmong,
  assertSameAs,
  assertSameRows,
  openReference,
} from "../../support/table/reference.ts";

/** Names with a quote, a dot and a keyword, and the same in SQL. */
const [CITY, NET] = [`it's "a.b"`, "order"];
const [city, net] = [`"it's ""a.b"""`, '"order"'];

Deno.test("Table", async (t) => {
  using folder = new Folder();
  using reference = await openReference();
  await using cluster = await sharedCluster();
  const { client } = cluster;

  /** Writes the rows of a query as three files. The second has only a row that the Table filters out. */
  const stored = async (name: string, query: string): Promise<Table> => {
    await reference.rows(`create table ${name} as ${query}`);
    for (const [i, rows] of ["rowid % 3 = 0", "rowid = 0", "rowid % 3 > 0"].entries()) {
      const path = `${folder.path}/${name}-${i}.parquet`;
      await reference.rows(`copy (select *, ${i !== 1} as kept from ${name} where ${rows}) to '${path}'`);
    }
    return readParquet(client, `${folder.path}/${name}-*.parquet`, { blockSize: 1 }).filter("kept").drop(
      "kept",
    );
  };
  const same = (table: Table, query: string, isOrdered = false) =>
    assertSameAs(table, reference, query, { isOrdered });
  const refuses = async (table: Table, message: RegExp) =>
    assertMatch((await assertRejects(() => table.toArray(), TypeError)).message, message);
  const isSplit = async (table: Table) => {
    const plan = await table.explain();
    assert(!/one task|gathered/.test(plan), plan);
    return table;
  };
  const sales = await stored(
    "sales",
    `select i as id, nullif(i % 5, 4)::integer as k, nullif('c' || i % 4, 'c3') as ${city},
      nullif(i * 7 % 31, 3) / 2 as ${net}, case when i % 9 > 0 then range(i % 3) end as tags from range(90) t(i)`,
  );
  const rates = await stored(
    "rates",
    `select nullif(i * 4, 8) as id, nullif(i % 7, 2) as k, i / 2 as ${net} from range(30) t(i)`,
  );

  await t.step("needs no expression of the user in the first job of a thread", async () => {
    const lists = readParquet(client, `${folder.path}/sales-0.parquet`);
    assertEquals(await lists.drop("kept").unpivot(["id", "k"]).toArray().then(({ length }) => length), 60);
  });

  await t.step("rename and drop keep the order of columns and rows", async () => {
    await same(
      sales.sort({ id: "desc" }).rename({ ID: "k", k: "id", [CITY]: "__proto__ " }).drop("TAGS", NET),
      `select id as k, k as id, ${city} as "__proto__ " from sales order by 1 desc`,
      true,
    );
    await refuses(sales.rename({ idd: "a" }), /^Table.rename: .*"idd" not found/s);
    await refuses(sales.rename({ id: "K" }), /^Table.rename: two columns have the name/);
    await refuses(sales.drop("nope"), /^Table.drop: .*"nope"/s);
    await refuses(sales.select("id").drop("id"), /at least one column must remain/);
  });

  await t.step("offset skips rows across partitions, and leaves the others where they are", async () => {
    const sorted = sales.sort({ id: "asc" }, { partitions: 5 });
    for (const count of [0, 1, 40, 89, 200]) {
      await same(sorted.offset(count), `from sales order by id offset ${count}`, true);
    }
    await same(sorted.offset(35).limit(30), "from sales order by id limit 30 offset 35", true);
    assertEquals(await sales.offset(30).count(), 60);
    assertEquals(await sales.offset(61).distinct().count(), 29);
    await isSplit(query(client, sql`from ${sales} order by id offset 3`));
  });

  await t.step("keys may be expressions", async () => {
    await same(
      sales.aggregate([CITY, { id: sql`id // ${40}`, one: "1" }], { total: "sum(id)" }),
      `select ${city}, id // 40 as id, 1 as one, sum(id) as total from sales group by 1, 2`,
    );
    await same(
      sales.window([sql`id % 4`, "k"], { n: "sum(id) over (order by id)" }, { partitions: 3 }),
      "select *, sum(id) over (partition by id % 4, k order by id) as n from sales",
    );
    await same(
      sales.sort([[sql`2`, "asc"], [sql`abs(${column(NET)} - 7)`, "desc"], ["id", "asc"]], { partitions: 3 }),
      `from sales order by abs(${net} - 7) desc, id`,
      true,
    );
    await refuses(sales.aggregate([{ n: "sum(id)" }], {}), /^Table.aggregate: an aggregate function/);
    await refuses(sales.sort([[sql`unnest(tags)`, "asc"]]), /Use explode/);
    await refuses(sales.aggregate(["abs(id)"], {}), /a string here is a name. For an expression/);
    await refuses(sales.distinct([sql`random()`]), /random\(\)/);
  });

  await t.step("distinct keeps the first row of each key", async () => {
    const last = `select distinct on (k, ${city}) * from sales order by id desc`;
    const byOption = sales.distinct(["k", CITY], { order: { id: "desc" }, partitions: 3 });
    await same(byOption, last);
    assert(!(await byOption.explain()).includes("sort"));
    await same(sales.sort({ id: "desc" }, { partitions: 4 }).distinct(["k", CITY]), last);
    await same(
      sales.distinct(sql`id % 7`, { order: [[sql`-id`, "asc"]] }).filter("id % 2 = 0").select("k"),
      "select k from (select distinct on (id % 7) * from sales order by -id) where id % 2 = 0",
    );
    const any = await sales.distinct("k").toArray();
    assertEquals(new Set(any.map(({ k }) => k)), new Set([0, 1, 2, 3, null]));
    assertEquals(any.length, 5);
    assertRowsAmong(any, await reference.rows("from sales"));
  });

  await t.step("explode and unpivot work within each partition", async () => {
    await same(await isSplit(sales.explode("tags")), "select * replace (unnest(tags) as tags) from sales");
    await same(
      sales.explode("tags", { keepEmpty: true }).select("id", "tags"),
      "select id, tag as tags from sales left join (select id, unnest(tags) as tag from sales) using (id)",
    );
    const long = `from sales unpivot include nulls (value for name in (k, ${net}))`;
    await same(await isSplit(sales.unpivot(["k", NET])), long);
    await same(
      sales.unpivot({ except: ["tags", "id", CITY] }, { name: "k", value: "v w" }).filter("k = 'k'").select(
        "v w",
      ),
      `select value as "v w" from (${long}) where name = 'k'`,
    );
    assertEquals(await sales.unpivot(["k", NET]).count(), 180);
    await refuses(sales.explode(CITY), /VARCHAR, and is no list.*string_split/);
    await refuses(sales.unpivot(["k", CITY]), /"k" \(INTEGER\) and .* \(VARCHAR\) have no common type/);
    await refuses(sales.unpivot(["k"], { name: "id" }), /two columns have the name "id".*"name" and "value"/);
  });

  await t.step("pivot finds its columns, and reads its input once", async () => {
    await same(
      sales.pivot([CITY], "k", `sum(${net})`),
      `pivot sales on k in (0, 1, 2, 3, null) using sum(${net}) group by ${city}`,
    );
    await same(
      sales.pivot([{ tens: "id // 10" }], CITY, { n: "count(*)", ids: "list(id order by id)" }),
      `pivot (select id // 10 as tens, * from sales) on ${city} in ('c0', 'c1', 'c2', null)
        using count(*) as n, list(id order by id) as ids group by tens`,
    );
    await same(
      sales.pivot(["id"], "k", "count(*)", { values: [3, 77, null] }),
      "pivot sales on k in (3, 77, null) using count(*) group by id",
    );
    const path = `${folder.path}/wide.csv`;
    await sales.filter("id = 1").pivot(["id"], "k", "count(*)", { values: [2, 1] }).writeCsv(path, {
      singleFile: true,
    });
    assertEquals((await Deno.readTextFile(path)).split(/\r?\n/), ["id,2,1", "1,0,1", ""]);
    assertEquals(await sales.pivot([], sql`''`, "count(*)").toArray(), [{ "(empty)": 90n }]);
    const dates = sales.pivot([], sql`date '2026-01-01' + k`, "count(*)", { values: ["2026-01-02"] });
    assertEquals(await dates.toArray(), [{ "2026-01-02": 18n }]);
    const days = sales.pivot([], sql`date '2026-01-01' + k`, "max(id) - min(id)");
    assertEquals(await days.drop("NULL").toArray(), [
      { "2026-01-01": 85n, "2026-01-02": 85n, "2026-01-03": 85n, "2026-01-04": 85n },
    ]);
    assertEquals(Object.keys(await sales.filter("false").pivot(["id"], "k", "count(*)").schema()), ["id"]);

    // Each run of the function gives other keys, so a second one would find no cells.
    const random = sales.derive("key", "string", [], () => `k${Math.random()}`).pivot([], "key", "count(*)");
    assertEquals(Object.values((await random.toArray())[0] ?? {}), Array(90).fill(1n));
    await refuses(
      query(client, "from range(1001)").pivot([], "range", "count(*)"),
      /"range" has more than 1000 values/,
    );
    await refuses(sales.pivot([], sql`if(k = 1, 'a', 'A')`, "count(*)"), /^Table.pivot: two columns have/);
    await refuses(sales.pivot([], "k", "id"), /^Table.pivot: .*GROUP BY/s);
  });

  for (const limits of [{}, { broadcastBytes: 0, partitions: 3 }]) {
    const how = "partitions" in limits ? "shuffled" : "broadcast";

    await t.step(`set operations go by names (${how})`, async () => {
      using _ = overrideLimits(limits);
      const [a, b] = [sales.select("k", { n: "id % 3" }), rates.select({ n: "id % 2" }, "k")];
      const [left, right] = ["select k, id % 3 as n from sales", "select k, id % 2 from rates"];
      await same(a.union(b), `${left} union ${right}`);
      for (const all of [false, true]) {
        await same(a.intersect(b, { all }), `${left} intersect ${all ? "all" : ""} ${right}`);
        await same(a.except(b, { all }), `${left} except ${all ? "all" : ""} ${right}`);
      }
      await refuses(a.except(b.drop("n")), /only one side has the column "n".*"anti"/);
    });

    await t.step(`joins take a suffix and a condition (${how})`, async () => {
      using _ = overrideLimits(limits);
      const other = `(select k, id as id_r, ${net} as order_r from rates)`;
      const options = { suffix: "_r", where: sql`id < id_r + ${5} and ${column(NET)} > order_r and k <> 1` };
      const condition = `id < id_r + 5 and ${net} > order_r and s.k <> 1`;
      for (const how of ["inner", "left", "right", "full"] as const) {
        const k = { inner: "s.k", left: "s.k", right: "r.k", full: "coalesce(s.k, r.k)" }[how];
        await same(
          await isSplit(sales.join(rates, "k", { how, ...options })),
          `select s.* replace (${k} as k), id_r, order_r from sales s ${how} join ${other} r
            on s.k = r.k and ${condition}`,
        );
      }
      for (const how of ["semi", "anti"] as const) {
        await same(
          sales.join(rates, "k", { how, ...options }),
          `from sales s ${how} join ${other} r on s.k = r.k and ${condition}`,
        );
      }
      await same(
        sales.join(rates, "k", { how: "right", suffix: "_r" }).join(rates.select("id"), "id", { how: "left" })
          .filter("k > 0"),
        `from (from sales right join ${other} using (k)) left join (select id from rates) using (id) where k > 0`,
      );
      const bands = rates.select({ low: "id", high: "id + 6" });
      const ranges = "(select id as low, id + 6 as high from rates)";
      await same(sales.join(bands, [], { how: "cross" }), `from sales, ${ranges}`);
      await same(
        sales.join(bands, [], { how: "left", where: "id between low and high" }),
        `from sales left join ${ranges} on id between low and high`,
      );
    });

    await t.step(`joinAsof takes the nearest row (${how})`, async () => {
      using _ = overrideLimits(limits);
      await same(
        await isSplit(sales.joinAsof(rates, "id", { by: "k", suffix: "_r" })),
        `select s.*, r.${net} as order_r from sales s asof left join rates r using (k, id)`,
      );
      // A later filter must not hide right rows from the search.
      await same(
        sales.joinAsof(
          rates.select({ next: "id", rate: net }),
          { id: "next" },
          { direction: "forward", how: "inner" },
        )
          .filter("rate % 1 = 0").join(rates.select({ next: "id" }), "next"),
        `select s.*, r.id as next, r.${net} as rate from sales s asof join rates r on s.id <= r.id
          where r.${net} % 1 = 0`,
      );
    });
  }

  await t.step("joins refuse what is ambiguous", async () => {
    await refuses(sales.join(rates, "k"), /both sides have the column "id".*suffix/);
    await refuses(
      sales.join(rates, "k", { how: "semi", where: "id > 3" }),
      /both sides have the column "id"/,
    );
    await refuses(sales.withColumns({ id2: "1" }).join(rates, "k", { suffix: "2" }), /Choose another suffix/);
    await refuses(sales.join(rates, "k", { suffix: "2", where: "nope" }), /^Table.join: .*"nope"/s);
    assertThrows(() => sales.join(rates, []), TypeError, 'needs a key, the option "where"');
    assertThrows(() => sales.join(rates, "k", { how: "cross" }), TypeError, "has no keys");
    assertThrows(() => sales.joinAsof(rates, { id: "id", k: "k" }), TypeError, '"by"');
  });

  await t.step("sample draws equal rows independently, and the same ones in every job", async () => {
    const many = await stored(
      "many",
      "select i as id, i % 2 as bit, md5(i::varchar) as text from range(6000) t(i)",
    );
    const ids = async (table: Table) =>
      (await table.select("id").sort({ id: "asc" }).toArray()).map(({ id }) => id);
    const tenth = await isSplit(many.sample(0.1, { seed: 1 }));
    const drawn = await ids(tenth);
    assertAlmostEquals(drawn.length, 600, 90);
    assertRowsAmong(await tenth.toArray(), await reference.rows("from many"));
    assertEquals(await tenth.count(), drawn.length);
    assertEquals(await ids(tenth.filter("id >= 3000")), drawn.filter((id) => Number(id) >= 3000));
    const late = many.filter("id >= 5000").select("id");
    assertEquals(await ids(tenth.join(late, "id")), drawn.filter((id) => Number(id) >= 5000));
    assertNotEquals(await ids(many.sample(0.1, { seed: 2 })), drawn);
    const unseeded = many.sample(0.1);
    assertEquals(await ids(unseeded), await ids(unseeded));
    assertEquals([await many.sample(0).count(), await many.sample(1).count()], [0, 6000]);
    assertEquals(new Set(await ids(many.sample({ rows: 25 }))).size, 25);
    assertEquals(await sales.sample({ rows: 1000 }).count(), 90);

    // Two equal partitions: each row is in none, one or both of their samples.
    const twice = many.concat(many).sample(0.5, { seed: 1 }).aggregate(["id"], { n: "count(*)" });
    assertAlmostEquals(await twice.filter("n = 1").count(), 3000, 200);
    assertAlmostEquals(
      await many.select("bit").distinct().join(many.select("bit"), "bit").sample(0.1).count(),
      600,
      150,
    );
    // The order within a partition may change when a task runs again.
    const inOrder = (direction: "asc" | "desc") =>
      ids(many.sort({ text: direction }, { partitions: 1 }).sample(0.1, { seed: 1 }));
    assertEquals(await inOrder("asc"), await inOrder("desc"));
    await using stream = await getTaskStream({ client });
    await tenth.toArray();
    assertEquals((await stream.runs()).filter(({ key }) => /_rows/.test(String(key))).length, 3);
    assertThrows(() => many.sample(100), TypeError, "{ rows: 100 }");
  });

  await t.step("fromRows finds the types of all rows", async () => {
    const at = Temporal.Instant.from("2026-01-01T00:00:00.000001Z");
    const rows = [
      { id: 1, rate: 1, big: 2n ** 60n, none: null, tags: [], at, [CITY]: { day: new Date(0) } },
      { id: 2, rate: 0.5, big: null, none: null, tags: ["a", null], at: null, [CITY]: null, late: true },
    ];
    const table = fromRows(client, rows);
    assertEquals(Object.values(await table.schema()), [
      ...[
        "INTEGER",
        "DOUBLE",
        "BIGINT",
        "VARCHAR",
        "VARCHAR[]",
        "TIMESTAMP",
        'STRUCT("day" TIMESTAMP)',
        "BOOLEAN",
      ],
    ]);
    assertEquals<unknown>(await table.toArray(), [{ ...rows[0], late: null }, rows[1]]);
    assertSameRows(await sales.join(table.select("id", "rate"), "id").select("id", "rate").toArray(), [
      { id: 1n, rate: 1 },
      { id: 2n, rate: 0.5 },
    ]);
    assertEquals(await fromRows(client, [], { id: "bigint" }).schema(), { id: "BIGINT" });
    assertThrows(() => fromRows(client, []), TypeError, "Pass the types");
    assertThrows(
      () => fromRows(client, [{ a: 1 }, { a: "1" }]),
      TypeError,
      'the column "a" has a value of type number and a value of type string',
    );
    assertThrows(() => fromRows(client, [{ a: new Map() }]), TypeError, 'the column "a" has');
    assertThrows(() => fromRows(client, [[1]]), TypeError, "row 0 is");
    assertThrows(() => fromRows(client, [{ a: 1 }, { a: 0.5 }], { a: "int32" }), TypeError, "in row 1");
  });
});
