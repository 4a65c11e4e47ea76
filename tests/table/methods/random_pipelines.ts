/**
 * Compares random pipelines, on awkward values in uneven files, with one DuckDB. Each step keeps the same
 * columns, so that any can follow any other. `TABLE_SEED` and `TABLE_RUNS` choose other pipelines.
 * `types.ts` has the other types, and sorts by few columns.
 */

import * as fc from "fast-check";
import { readParquet, type Table } from "../../../table.ts";
import { gateSample } from "../../../tools/common/commit_sample.ts";
import { sharedCluster } from "../../support/clusters/shared_cluster.ts";
import { Folder } from "../../support/files/files.ts";
import { assertSameAs, openReference } from "../../support/table/reference.ts";

const VALUES = {
  k: ["INTEGER", "null", "-1", "0", "1", "2", "2147483647"],
  b: ["BIGINT", "null", "-1", "1", "9007199254740993", "9223372036854775807", "-9223372036854775807"],
  f: ["DOUBLE", "null", "'nan'", "'inf'", "'-inf'", "0", "'-0.0'", "1", "-1"],
  x: ["DOUBLE", "null", "0.25", "-7.5", "1024", "3"],
  s: ["VARCHAR", "null", "''", "'a'", "'A'", "'é'", "'it''s'", "'😀 longer than twelve bytes'"],
  d: ["DECIMAL(9,2)", "null", "-1", "1", "0.01", "9999999.99"],
  t: ["DATE", "null", "'1969-12-31'", "'2024-02-29'", "'1900-01-01'"],
  l: ["INTEGER[]", "null", "[]", "[null]", "[1, 2]", "[1]"],
};
const NAMES = Object.keys(VALUES);
const ALL = NAMES.join(", ");

/** A Table, and the same in SQL. */
interface Both {
  readonly table: Table;
  readonly query: string;
  readonly isOrdered?: boolean;
}
type Step = (input: Both, other: Both) => Both;

/** Gives a step the text that fast-check shows for it. */
const shown = (label: unknown, step: Step): Step =>
  Object.assign(step, { [fc.toStringMethod]: () => JSON.stringify(label) });
const listOf = (columns: Record<string, string>) =>
  Object.entries(columns).map(([name, text]) => `${text} as ${name}`).join(", ");

const row = fc.tuple(
  ...Object.entries(VALUES).map(([name, [type, ...values]]) =>
    fc.constantFrom(...values.map((value) => `(${value})::${type} as ${name}`))
  ),
);
const files = fc.array(
  fc.oneof(fc.array(row, { maxLength: 2 }), fc.array(row, { minLength: 8, maxLength: 25 })),
  { minLength: 1, maxLength: 4 },
);
const options = fc.constantFrom(
  {},
  { partitions: 1 },
  { partitions: 2 },
  { partitions: 3 },
  { partitions: 5 },
);
const keys = fc.shuffledSubarray(NAMES, { maxLength: 2 });

const filter = fc.constantFrom(
  "k > 0",
  "f <> 0",
  "s is distinct from 'a'",
  "len(l) < 2 or t is null",
  "false",
)
  .map((text) =>
    shown(
      ["filter", text],
      ({ table, query, isOrdered = false }) => ({
        table: table.filter(text),
        query: `from (${query}) where ${text}`,
        isOrdered,
      }),
    )
  );

const withColumns = fc.constantFrom<Record<string, string>[]>(
  { s: "upper(s)", k: "length(s)::integer" },
  { k: "unnest(l)" },
  { f: "-f", l: "list_transform(l, lambda v: v // 2)" },
).map((columns) =>
  shown(
    ["withColumns", columns],
    ({ table, query }) => ({
      table: table.withColumns(columns),
      query: `select * replace (${listOf(columns)}) from (${query})`,
    }),
  )
);

const derive = fc.constant(shown("derive", ({ table, query }) => ({
  table: table.derive(
    "s",
    "string?",
    ["s", "b"],
    (s: string | null, b: bigint | null) => b === null ? null : `${s ?? "-"}${b}`,
  ),
  query: `select * replace (coalesce(s, '-') || b as s) from (${query})`,
})));

const distinct = options.map((given) =>
  shown(
    ["distinct", given],
    ({ table, query }) => ({ table: table.distinct(given), query: `select distinct * from (${query})` }),
  )
);

const concat = fc.constant(
  shown(
    "concat",
    ({ table, query }, other) => ({
      table: table.concat(other.table),
      query: `(${query}) union all (${other.query})`,
    }),
  ),
);

function aggregated(
  { table, query }: Both,
  by: string[],
  columns: Record<string, string>,
  given: object,
): Both {
  return {
    table: table.aggregate(by, columns, given),
    query: `select ${[...by, listOf(columns)]} from (${query}) group by (${by})`,
  };
}

const TOTALS = {
  k: "count(s)::integer",
  b: "max(b)",
  f: "min(f)",
  x: "sum(x)",
  s: "max(s)",
  d: "min(d)",
  t: "max(t)",
  l: "max(l)",
};
const aggregate = fc.tuple(keys, options, fc.boolean()).map(([by, given, isWhole]) =>
  shown(["aggregate", by, given, isWhole], (input) => {
    const totals = Object.entries({ ...TOTALS, ...isWhole && { k: "count(distinct f)::integer" } });
    const { table, query } = aggregated(
      input,
      by,
      Object.fromEntries(totals.filter(([name]) => !by.includes(name))),
      given,
    );
    return { table: table.select(...NAMES), query: `select ${ALL} from (${query})` };
  })
);

const window = fc.tuple(keys, options).map(([by, given]) =>
  shown(["window", by, given], ({ table, query }) => {
    const over = (first: string) => ({
      k: `(rank() over (${first} order by d desc, s))::integer`,
      x: `sum(x) over (${first} order by t)`,
    });
    const inSql = over(by.length > 0 ? `partition by ${by}` : "");
    return {
      table: table.window(by, over(""), given),
      query: `select * replace (${listOf(inSql)}) from (${query})`,
    };
  })
);

const pairs = fc.constantFrom(
  ["k", "k"],
  ["k", "b"],
  ["b", "d"],
  ["d", "f"],
  ["f", "f"],
  ["s", "s"],
  ["t", "t"],
  ["l", "l"],
);
const join = fc.tuple(
  fc.constantFrom(...["inner", "left", "full", "semi", "anti"] as const),
  pairs,
  options,
  fc.boolean(),
)
  .map(([how, [left = "", right = ""], given, isSelf]) =>
    shown(["join", how, left, right, given, isSelf], (input, other) => {
      const side = aggregated(isSelf ? input : other, [right], { n: "count(*)" }, {});
      const columns = how === "semi" || how === "anti" ? { x: "x" } : { x: "coalesce(x, 0) + n" };
      const table = input.table.join(
        side.table.select({ key: right }, "n"),
        { [left]: "key" },
        { how, ...given },
      );
      const joined =
        `(${input.query}) ${how} join (select ${right} as key, n from (${side.query})) on ${left} = key`;
      return {
        table: table.withColumns(columns).select(...NAMES),
        query: `select ${ALL} from (select * replace (${listOf(columns)}) from ${joined})`,
      };
    })
  );

const direction = fc.constantFrom(...["asc", "desc", "asc nulls first", "desc nulls first"] as const);
const sort = fc.tuple(
  fc.shuffledSubarray(NAMES, { minLength: NAMES.length }),
  fc.array(direction, { minLength: NAMES.length, maxLength: NAMES.length }),
  options,
  fc.constantFrom("all", "all", "top", "limit"),
  fc.nat(30),
).map(([names, directions, given, kind, count]) =>
  shown(["sort", names, directions, given, kind, count], ({ table, query }) => {
    const order = names.map((name, i) => [name, directions[i] ?? "asc"] as const);
    const sorted = table.sort(order, kind === "top" ? { limit: count } : given);
    return {
      table: kind === "limit" ? sorted.limit(count) : sorted,
      query: `from (${query}) order by ${order.map((term) => term.join(" "))} ${
        kind === "all" ? "" : `limit ${count}`
      }`,
      isOrdered: true,
    };
  })
);

const AGGREGATES = [
  ...["count(*)", "sum(b)", "sum(d) / count(s) + 1", "avg(d)", "avg(b)", "sum(f)", "stddev(x)", "var_pop(x)"],
  ...["covar_pop(x, d)", "bool_and(k > 0)", "bit_xor(b)", "count_if(f > 0)", "approx_count_distinct(s)"],
  ...["sum(k) filter (where s = 'a')", "arg_max(x, x)", "min({s: s, k: k})", "x.sum()", "fsum(x)"],
  "avg(t)::varchar", // it has more digits than a Date
  ...["count(distinct s)", "median(x)", "string_agg(s order by s)", "geomean(abs(x))", "max(k, 2)"],
];
const summary = fc.tuple(keys, fc.subarray(AGGREGATES, { minLength: 1, maxLength: 3 }), options).map((
  [by, texts, given],
) =>
  shown(
    ["summary", by, texts, given],
    (input) => aggregated(input, by, Object.fromEntries(texts.map((text, i) => [`v${i}`, text])), given),
  )
);

const steps = fc.array(
  fc.oneof(filter, withColumns, derive, distinct, concat, aggregate, window, join, join, sort),
  { maxLength: 4 },
);

Deno.test("A Table gives what one DuckDB gives, for random pipelines", async () => {
  using reference = await openReference();
  await using cluster = await sharedCluster();
  const property = fc.asyncProperty(
    files,
    files,
    steps,
    fc.option(fc.oneof(summary, sort), { freq: 4 }),
    async (left, right, steps, last) => {
      using folder = new Folder();
      const sources: Both[] = [];
      for (const [side, parts] of [left, right].entries()) {
        for (const [i, rows] of parts.entries()) {
          const none = Object.entries(VALUES).map(([name, [type]]) => `null::${type} as ${name}`);
          const all = [`(select ${none} limit 0)`, ...rows.map((row) => `select ${row}`)].join(" union all ");
          await reference.rows(`copy (${all}) to '${folder.path}/${side}-${i}.parquet'`);
        }
        const glob = `${folder.path}/${side}-*.parquet`;
        await reference.rows(`create or replace table side${side} as from '${glob}'`);
        sources.push({
          table: readParquet(cluster.client, glob, { blockSize: 1 }),
          query: `from side${side}`,
        });
      }
      const { table, query, isOrdered } = [...steps, ...last ? [last] : []].reduce(
        (input, step) => step(input, sources[1] as Both),
        sources[0] as Both,
      );
      await assertSameAs(table, reference, query, { isOrdered });
    },
  );
  const [seed, numRuns] = [Deno.env.get("TABLE_SEED") ?? 20270108, Deno.env.get("TABLE_RUNS") ?? 12].map(
    Number,
  ) as [number, number];
  const seeds = Deno.env.has("TABLE_SEED") ? [seed] : gateSample([0, 1, 2, 3, 4], 5).map((i) => seed + i);
  for (const seed of seeds) await fc.assert(property, { seed, numRuns, endOnFailure: true });
});
