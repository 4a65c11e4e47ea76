/**
 * Sends every type of DuckDB through every operator that moves rows, in several partitions, and compares the
 * result with one DuckDB. Rows are compared by id or as text, because JavaScript has no form for some types.
 * `TABLE_TYPE`, a regular expression, chooses types.
 */

import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { from } from "../../../bag.ts";
import { fromBag, type Table } from "../../../table.ts";
import { gateSample } from "../../../tools/common/commit_sample.ts";
import { sharedCluster } from "../../support/clusters/shared_cluster.ts";
import { assertSameRows, openReference, type Reference } from "../../support/table/reference.ts";
import { VALUES } from "../../support/table/sql_values.ts";

/** An aggregate for each layout of a state. */
const SPLIT_AGGREGATES = [
  ...["count", "count_if", "approx_count_distinct", "sum", "fsum", "avg", "bool_and", "bit_xor", "var_pop"]
    .map((name) => `${name}(v)`),
  "arg_min(choice, v)",
  "covar_pop(v, choice)",
];
const ROWS = 40;
const SEVERAL = { partitions: 3 };

/** Asserts that a Table has the rows of a query, in any order. */
type Compare = (table: Table, query: string) => Promise<void>;

/** Each gets a Table with the columns `id` and `v`, whose rows are also in the reference's `t`. */
const OPERATORS: Record<string, (t: Table, compare: Compare, reference: Reference) => Promise<void>> = {
  async sort(t, _, reference) {
    for (const direction of ["asc", "desc nulls first"] as const) {
      // Equal keys have no order, so compare their ranks.
      const ranks = await reference.rows(
        `select dense_rank() over (order by v ${direction})::integer as rank from t order by id`,
      );
      const all = ranks.map(({ rank }) => rank as number).sort((a, b) => a - b);
      const rows = await t.sort({ v: direction }, SEVERAL).select("id").toArray<{ id: number }>();
      assertEquals(rows.map(({ id }) => ranks[id]?.["rank"]), all, direction);
    }
  },
  async "sort by two columns"(t, _, reference) {
    const expected = await reference.rows("select id, v::varchar as v from t order by t.v desc, id");
    const sorted = (options: object) =>
      t.sort({ v: "desc", id: "asc" }, options).select("id", { v: "v::varchar" }).toArray();
    assertEquals(await sorted(SEVERAL), expected);
    assertEquals(await sorted({ limit: 15 }), expected.slice(0, 15));
  },
  "aggregate": (t, compare) =>
    compare(
      t.aggregate(["v"], { id: "min(id)", n: "count(*)" }, SEVERAL).select("id", "n"),
      "select min(id) as id, count(*) as n from t group by v",
    ),
  "aggregate of whole groups": (t, compare) =>
    compare(
      t.aggregate(["v"], { ids: "list(id order by id)" }, SEVERAL).select("ids"),
      "select list(id order by id) as ids from t group by v",
    ),
  async "aggregate of its values"(t, compare) {
    // One value in each group, since any of several equal ones may be the maximum.
    const totals = { low: "min(v)::varchar", last: "arg_max(v, id)::varchar" };
    const table = t.aggregate(["choice"], totals, SEVERAL);
    assertStringIncludes(await table.explain(), "combines the results of partitions");
    await compare(
      table,
      `select choice, ${totals.low} as low, ${totals.last} as last from t group by choice`,
    );
  },
  async "states of each aggregate that takes the type"(t, compare, reference) {
    const calls: Record<string, string> = {};
    for (const [i, call] of SPLIT_AGGREGATES.entries()) {
      const [{ type } = {}] = await reference.rows(
        `select typeof(${call}) as type, finalize(${call} export_state) is null from t group by choice`,
      ).catch(() => []);
      // The last digit of an average may differ, so doubles are compared as numbers.
      if (type !== undefined) calls[`a${i}`] = type === "DOUBLE" ? call : `${call}::varchar`;
    }
    // One value in each group, so that the order of rows does not count.
    const table = t.aggregate(["choice"], calls, SEVERAL);
    assertStringIncludes(await table.explain(), "combines the results of partitions");
    const items = Object.entries(calls).map(([name, call]) => `${call} as ${name}`);
    await compare(table, `select choice, ${items} from t group by choice`);
  },
  "distinct": (t, compare) =>
    compare(
      t.select("v").distinct(SEVERAL).aggregate([], { n: "count(*)" }),
      "select count(*) as n from (select distinct v from t)",
    ),
  "window": (t, compare) =>
    compare(
      t.window(["v"], { n: "sum(id) over (order by id)" }, SEVERAL).select("id", "n"),
      "select id, sum(id) over (partition by v order by id) as n from t",
    ),
  "join": (t, compare) =>
    compare(
      t.join(t.filter("id < 15").select("v", { other: "id" }), "v", { how: "full", ...SEVERAL })
        .select("id", "other"),
      "select id, other from t full join (select v, id as other from t where id < 15) using (v)",
    ),
  "concat, limit and a join that broadcasts": (t, compare) =>
    compare(
      t.concat(t).limit(2 * ROWS).join(t.filter("id < 15").select("v"), "v", { how: "semi" }).select("id"),
      "select id from (from t union all from t) semi join (select v from t where id < 15) using (v)",
    ),
};

Deno.test("A Table gives what one DuckDB gives, for each type in several partitions", async (t) => {
  using reference = await openReference();
  await using cluster = await sharedCluster();
  const rows = Array.from({ length: ROWS }, (_, id) => ({ id }));
  const ids = fromBag(from(cluster.client, rows, { partitions: 2 }), { id: "int32" });
  const compare: Compare = async (table, query) =>
    assertSameRows(await table.toArray(), await reference.rows(query));

  await t.step("and no type is left out", async () => {
    const known = await reference.rows("select distinct logical_type as name from duckdb_types()");
    const tested = await reference.rows(
      Object.keys(VALUES).map((type) => `select typeof(null::${type}) as type`).join(" union all "),
    );
    const names = tested.map(({ type }) => `${type}`.replace(/.*\[\]$/, "LIST").replace(/.*\]$/, "ARRAY"));
    // No column can have the types NULL and TYPE.
    const all = ["NULL", "TYPE", ...names.map((name) => name.replace(/\(.*/, ""))];
    for (const { name } of known) assert(all.includes(`${name}`), `${name} is missing`);
  });

  const only = Deno.env.get("TABLE_TYPE");
  const cases = Object.keys(VALUES).filter((type) => only === undefined || new RegExp(only).test(type))
    .flatMap((type) => Object.entries(OPERATORS).map(([name, check]) => ({ type, name, check })));
  for (const { type, name, check } of gateSample(cases, 13)) {
    await t.step(`${type}: ${name}`, async () => {
      const values = [...VALUES[type] ?? [], "null"];
      const choice = `id * 13 % ${values.length}`;
      const v = `case ${choice} ${
        values.map((value, i) => `when ${i} then (${value})::${type}`).join(" ")
      } end`;
      await reference.rows(
        `create or replace table t as select id, ${choice} as choice, ${v} as v
          from (select range::integer as id from range(${ROWS}))`,
      );
      await check(ids.withColumns({ choice, v }), compare, reference);
    });
  }
});
