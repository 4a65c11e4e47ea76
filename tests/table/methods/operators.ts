/** The operators of a Table: what they give, how they move rows, and what they refuse. */

import { assert, assertEquals, assertMatch, assertRejects, assertThrows } from "@std/assert";
import { from } from "../../../bag.ts";
import { currentTask, getTaskStream } from "../../../mod.ts";
import { column, fromBag, readParquet, sql, type Table } from "../../../table.ts";
import { sharedCluster } from "../../support/clusters/shared_cluster.ts";
import { Folder } from "../../support/files/files.ts";
import { assertSameAs, openReference } from "../../support/table/reference.ts";

Deno.test("Table", async (t) => {
  using folder = new Folder();
  using reference = await openReference();
  await using cluster = await sharedCluster();
  const { client } = cluster;

  /** Writes the rows of a query as a file with small row groups. It is also a view of the reference. */
  const stored = async (name: string, query: string) => {
    const path = `${folder.path}/${name}.parquet`;
    await reference.rows(`copy (${query}) to '${path}' (row_group_size 2048)`);
    await reference.rows(`create view ${name} as from '${path}'`);
    return readParquet(client, path, { blockSize: 1 });
  };
  const same = (table: Table, query: string, isOrdered = false) =>
    assertSameAs(table, reference, query, { isOrdered });
  /** Returns the names of the tasks that `run` causes, without their hashes. */
  const tasksOf = async (run: () => Promise<unknown>) => {
    await using stream = await getTaskStream({ client });
    await run();
    return (await stream.runs()).map(({ key }) => String(key).replace(/-[^-]*$/, ""));
  };
  const sales = await stored(
    "sales",
    `select i as id, (i % 7)::integer as k, 'c' || i % 50 as city, i / 4 as amount from range(6000) t(i)`,
  );

  await t.step("refuses what would act by partition, before any row is read", async () => {
    const refusals: [Table, RegExp][] = [
      [sales.select({ n: "row_number() over ()" }), /^Table.select: a window function .* Use window/],
      [sales.withColumns({ n: "sum(id)" }), /^Table.withColumns: an aggregate function/],
      [sales.select({ n: "geomean(id)" }), /an aggregate function/],
      [sales.derive("n", "number", ["max(id)"], () => 1), /^Table.derive: an aggregate function/],
      [sales.window(["k"], { n: "sum(id)" }), /^Table.window: .*Add OVER/],
      [sales.aggregate(["k"], { n: "sum(sum(id)) over ()" }), /a window function/],
      [sales.filter("id > (select 1)"), /^Table.filter: a subquery/],
      [sales.filter("random() < 0.5"), /random\(\) would give other values/],
      [sales.select({ n: "current_timestamp" }), /current_timestamp would differ/],
      [sales.select({ n: "NOW()" }), /now would differ/],
      [sales.select({ n: "ago(interval 1 day)" }), /ago would differ/],
      [sales.select({ n: "age(timestamp '2020-01-01')" }), /age would differ/],
      [sales.select({ born: "timestamp '2020-01-01'" }).select({ n: "born.age()" }), /age would differ/],
      [sales.select({ s: "json_serialize_plan('select 1')" }), /json_serialize_plan\(\) uses/],
      [sales.select({ s: "city collate nocase" }), /COLLATE/],
      [sales.select({ s: `from_json(to_json(city), '"VARCHAR COLLATE NOCASE"')` }), /equal by COLLATE/],
      [sales.select({ s: `from_json(to_json(city), '{"a": ["TEXT\\ncollate\\tnocase"]}')` }), /by COLLATE/],
      [sales.select({ s: "columns('i.*')" }), /Name the columns/],
      [sales.select({ s: "#1" }), /Name the columns/],
      [sales.select({ s: "unnest({a: 1, b: 2})" }), /must give one column/],
      [sales.filter("true) limit (1"), /Parser Error/],
      ...[
        "true limit 1",
        "true; select 1",
        "true, false",
        "true as a",
        "true union select true",
        "distinct true",
      ]
        .map((text): [Table, RegExp] => [sales.filter(text), /must be one expression/]),
      [sales.filter(sql`city like '%${"a"}%'`), /must not be inside quotes/],
      [sales.filter("id = $1"), /to pass a value/],
      [sales.filter("amont > 1"), /^Table.filter: Binder Error: .*"amont" not found.*"amount"/s],
      [sales.sort({ nope: "asc" }), /^Table.sort: Binder Error: .*"nope"/s],
      [sales.aggregate(["k"], { n: "id" }), /^Table.aggregate: .*GROUP BY/s],
      [sales.withColumns({ n: "city + 1" }), /^Table.withColumns: Binder Error: No function matches/],
      [sales.select("id", { ID: "1" }), /two columns have the name "ID"/],
      [sales.join(sales, "id"), /^Table.join: both sides have the column "k"/],
      [
        sales.join(sales.select({ n: "id" }), { city: "n" }),
        /"city" \(VARCHAR\) and "n" \(BIGINT\) have no common type/,
      ],
      [sales.select({ b: "'01'::bit" }), /^Table.toArray: The column "b" has the type BIT/],
    ];
    for (const [table, message] of refusals) {
      const tasks = await tasksOf(async () =>
        assertMatch((await assertRejects(() => table.toArray(), TypeError)).message, message)
      );
      assertEquals(tasks.filter((name) => !/^(listFiles|checkQuery)$/.test(name)), []);
    }
  });

  await t.step("checks its arguments where they are given", () => {
    assertThrows(() => sales.filter(((row: unknown) => row) as never), TypeError, "Table.derive");
    assertThrows(() => sales.select(), TypeError, "at least one column");
    assertThrows(() => sales.sort({ city: "asc", 2024: "desc" }), TypeError, "Pass a list");
    assertThrows(() => sales.join(sales, "id", { how: "outer" as never }), TypeError, '"left"');
    assertThrows(() => sales.limit(-1), RangeError, "count");
    assertThrows(() => sql`${undefined as never}`, TypeError, "undefined");
    assertThrows(() => sql`${[1, "a"]}`, TypeError, "one type");
    assertThrows(() => `${sql`a`}`, TypeError, "not a string");
  });

  await t.step("passes values as parameters, and quotes names", async () => {
    const [text, name] = ["'); drop table x; --", 'a "b" $1'];
    const values = {
      text,
      small: 7,
      float: 0.5,
      big: 2n ** 100n,
      date: new Date(-1),
      bytes: new Uint8Array([0, 255]),
      list: [1, 2.5, null],
      empty: [],
      nothing: null,
    };
    const columns = Object.fromEntries(Object.entries(values).map(([name, value]) => [name, sql`${value}`]));
    assertEquals(await sales.limit(1).select(columns).toArray(), [values]);
    // Negating an offset of 0 gives -0, which must stay an integer, as the literal does.
    const zeros = { day: sql`date '1970-01-01' + ${-0}`, exact: sql`${2n ** 53n + 1n} + ${-0}` };
    assertEquals(await sales.limit(1).select(zeros).toArray(), [{ day: new Date(0), exact: 2n ** 53n + 1n }]);
    const renamed = sales.select({ [name]: "k -- a comment" }).filter(sql`${column(name)} in ${[1, 2]}`);
    const totals = renamed.aggregate([name], { ["__proto__"]: sql`sum(${2} * ${column(name)}) + ${1}` }).sort(
      { [name]: "asc" },
    );
    assertEquals((await totals.toArray()).map(Object.entries), [
      [[name, 1], ["__proto__", 1715n]],
      [[name, 2], ["__proto__", 3429n]],
    ]);
  });

  await t.step("splits only listed aggregates, and keeps their types between tasks", async () => {
    const split = {
      sum: "sum(id + 9007199254740993)",
      mean: "avg(amount) + count(*)",
      span: "max(to_days(k))",
      cities: "count(distinct city)",
    };
    const whole = {
      mode: "mode(city || '' order by id)",
      mean: "wavg(k, k)",
    };
    for (const [columns, plan] of [[split, /combines/], [whole, /whole groups/]] as const) {
      for (const [name, text] of Object.entries(columns)) {
        const table = sales.aggregate(["k"], { [name]: text }, { partitions: 3 }).aggregate(
          ["k"],
          { [name]: `any_value(${name})` },
          { partitions: 2 },
        );
        assertMatch((await table.explain()).split("\n")[1] ?? "", plan);
        await same(
          table.withColumns({ [name]: `${name}::varchar` }),
          `select k, (${text})::varchar as ${name} from sales group by k`,
        );
      }
    }
    await same(
      sales.filter("false").aggregate([], { n: "count(*)", m: "median(id)" }),
      "select count(*) n, median(id) m from sales where false",
    );
  });

  await t.step("joins keys of different types, and merges those of one name", async () => {
    const types = ["integer", "bigint", "decimal(9,1)", "decimal(20,3)", "double"];
    for (const [i, type] of types.entries()) {
      const [left = "", right = ""] = [type, types[(i + 1) % types.length]].map((type) =>
        `nullif(k - 3, 2)::${type}`
      );
      const table = sales.select({ key: left }).distinct().join(
        sales.select({ key: right }, "city").distinct(),
        "key",
        { how: "full", partitions: 4 },
      );
      await same(
        table,
        `from (select distinct ${left} as key from sales) full join (select distinct ${right} as key, city from sales) using (key)`,
      );
    }
    const daysAs = (type: string) => sales.select({ [type]: `(date '2024-01-01' + k)::${type}` }).distinct();
    assertEquals(
      await daysAs("date").join(daysAs("timestamp"), { date: "timestamp" }, { partitions: 4 }).count(),
      7,
    );
  });

  await t.step("does not round the keys of a join", async () => {
    const [left, right] = ["k::decimal(38,0)", "amount::decimal(10,2)"];
    const query =
      `from (select distinct ${left} as a from sales) join (select ${right} as b from sales) on a = b`;
    const [whole, fractions] = [sales.select({ a: left }).distinct(), sales.select({ b: right })];
    for (const options of [{}, { partitions: 4 }]) {
      await same(whole.join(fractions, { a: "b" }, options), query);
    }
  });

  await t.step("broadcasts a side that turns out small, and shuffles large ones", async () => {
    const wide = sales.select({ key: "id", text: "unnest([repeat(city, 3000)])" }); // 50 MB before the join
    const joined = (right: Table) =>
      wide.join(right.select("key", { other: "text" }), "key").aggregate([], { n: "count_if(text = other)" });
    for (
      const [right, count, isShuffled] of [
        [wide.filter("key < 100"), 100n, false],
        [wide, 6000n, true],
      ] as const
    ) {
      const tasks = await tasksOf(async () => assertEquals(await joined(right).toArray(), [{ n: count }]));
      assertEquals(tasks.includes("join_shuffle"), isShuffled);
    }
    // Only the right side of a left join may be repeated.
    assertEquals(
      await sales.filter("id < 3").select({ key: "id - 1" }).join(wide, "key", { how: "left" }).count(),
      3,
    );
  });

  await t.step("shuffles in rounds", async () => {
    const many = await stored("many", "select hash(i) % 1000 as k, i from range(40000) t(i)");
    await same(
      many.aggregate(["k"], { m: "median(i)" }, { partitions: 18 }),
      "select k, median(i) m from many group by k",
    );
  });

  await t.step("keeps the order of a sort", async () => {
    const span = "to_days(k * 11 - 35) + to_months((id % 3 - 1)::integer)";
    const sorted = sales.withColumns({ span }).sort({ span: "desc", id: "asc" }, { partitions: 18 }).select(
      "id",
    );
    const ids = await reference.rows(`select id from sales order by ${span} desc, id`);
    assertEquals(await sorted.toArray(), ids);
    assertEquals(await Array.fromAsync(sorted.values({ prefetch: 2 })), ids);
    using kept = await sorted.persist();
    assertEquals(await kept.limit(4321).toArray(), ids.slice(0, 4321));
    assertEquals(
      await kept.derive("id", "bigint", ["id"], (id: bigint) => id).filter("id >= 0").toBag().toArray(),
      ids,
    );
    kept.release();
    await assertRejects(() => kept.count(), TypeError, "released");
  });

  await t.step("reads few partitions for a limit", async () => {
    const tasks = await tasksOf(async () => assertEquals(await sales.limit(5).count(), 5));
    assertEquals(tasks.filter((name) => name.startsWith("readParquet")).length, 1);
    assertEquals(await Promise.all([0, 3000, 1e9].map((count) => sales.limit(count).count())), [
      0,
      3000,
      6000,
    ]);
  });

  await t.step("concatenates by name, and computes in UTC", async () => {
    const table = sales.select("k").limit(0).concat(sales.filter("id = 1").select("city", { K: "id" }));
    await same(
      table,
      "(select k from sales limit 0) union all by name select city, id as K from sales where id = 1",
    );
    const text = sales.limit(1).select({ text: "timestamptz '2024-01-01 00:00+05'::varchar" });
    assertEquals(await text.toArray(), [{ text: "2023-12-31 19:00:00+00" }]);
  });

  await t.step("derives columns with TypeScript", async () => {
    const suffix = "!";
    const derived = sales.filter("id = 5")
      .derive("a", "string", ["city", "null"], (city: string, nothing: null) => `${city}${suffix}${nothing}`)
      .derive(
        "b",
        { n: "int32", list: "decimal(5,2)[]", at: "date?" },
        ["a"],
        (a: string) => ({ n: a.length, list: ["1.25"], at: null }),
      )
      .derive("c", "json", ["b"], (b) => ({ b, isTask: currentTask().attempt === 1 }))
      .derive("d", "string", ["c"], (c: { isTask: boolean }) => String(c.isTask));
    const b = { n: 7, list: [1.25], at: null };
    assertEquals(await derived.select("a", "b", "c", "d").toArray(), [{
      a: "c5!null",
      b,
      c: { b, isTask: true },
      d: "true",
    }]);

    const failing = sales.derive("x", "number", ["id"], (id: bigint) => {
      throw new RangeError(`no ${typeof id}`);
    });
    await assertRejects(() => failing.toArray(), RangeError, "no bigint");
    assertEquals(await failing.count(), 6000);
    await assertRejects(
      () => sales.derive("x", "bigint", [], () => 2.6 as never).toArray(),
      TypeError,
      'the column "x" has the type bigint',
    );
    await assertRejects(
      () => sales.derive("x", "json", [], () => Promise.resolve(1)).toArray(),
      TypeError,
      "synchronous",
    );
  });

  await t.step("computes a Table once that a job uses twice", async () => {
    const tagged = sales.derive("tag", "string", [], () => crypto.randomUUID());
    assertEquals(await tagged.select("tag").join(tagged.select("tag", "id"), "tag").count(), 6000);
  });

  await t.step("takes the rows of a Bag, and gives it rows", async () => {
    const rows = Array.from(
      { length: 3000 },
      (_, i) => ({ i, day: new Date(i * 86_400_000), tags: [`${i}`], other: i }),
    );
    const table = fromBag(from(client, rows, { partitions: 3 }).filter(({ i }) => i > 0), {
      i: "int32",
      day: "day",
      tags: "string[]",
    });
    assertEquals(await table.schema(), { i: "INTEGER", day: "DATE", tags: "VARCHAR[]" });
    assertEquals(await table.toBag().toArray(), rows.slice(1).map(({ other: _, ...row }) => row));
    assertEquals(await table.count(), 2999);
    const later = table.toBag<{ i: number }>().map(({ i }) => Promise.resolve({ i: -i }), { concurrency: 8 });
    assertEquals(await fromBag(later, { i: "int32" }).toArray(), rows.slice(1).map(({ i }) => ({ i: -i })));
    await assertRejects(
      () => fromBag(from(client, [{ i: 2.6 }]), { i: "bigint" }).toArray(),
      TypeError,
      "fromBag",
    );
  });

  await t.step("refuses values that JavaScript would change", async () => {
    const one = (text: string) => sales.limit(1).select({ v: text }).toArray();
    await assertRejects(() => one("9007199254740993::decimal(38,0)"), TypeError, "would be rounded");
    await assertRejects(() => one("'infinity'::date"), TypeError, "no Date can hold");
    const error = await assertRejects(() => one("city::integer"), Error, "Could not convert string 'c0'");
    assertEquals((error as { code?: string }).code, "QUERY_FAILED");
    assert(!error.message.includes("__dask_"), error.message);
  });
});
