/** Every type of DuckDB comes out of a piece exactly as it went in, also within other types. */

import { assertEquals } from "@std/assert";
import { loadDuckDb } from "../../../collections/table/tasks/engine/duckdb.ts";
import { PieceFiles } from "../../../collections/table/tasks/engine/pieces.ts";
import { Session, SETTINGS } from "../../../collections/table/tasks/engine/session.ts";
import { gateSample } from "../../../tools/common/commit_sample.ts";
import { Folder } from "../../support/files/files.ts";
import { VALUES } from "../../support/table/sql_values.ts";

/** The value `v` within each nested type, beside nulls at each level. */
const NESTINGS = [
  "[v, null, v]",
  "array_value(v, null)",
  `{"a ""b": v, HUGEINT: id}`,
  "(v, id)",
  "map {'b': v, 'a': null}",
  "case when v is not null then map {v: id} end",
  `case when id % 2 = 0 then union_value(a := v) else union_value("it's" := id)::OTHER end`,
  "[{a: map {1: [union_value(a := array_value(v))]}}, null]",
];

/** Expressions for the values of each type. Some have no name in SQL. */
const CASES: [string, string[]][] = [
  ...Object.entries(VALUES).map(([type, values]): [string, string[]] => [
    type,
    values.map((value) => `(${value})::${type}`),
  ]),
  ["NULL", ["null"]],
  ["an empty struct", ["{}"]],
  [
    "GEOMETRY with a CRS",
    ["'POINT Z(0.1 1e300 -0.0)'", "'POINT EMPTY'"].map((wkt) => `${wkt}::GEOMETRY('OGC:CRS84')`),
  ],
  [
    "VARIANT of each type",
    [
      ...Object.entries(VALUES).flatMap(([type, values]) => values.map((value) => `(${value})::${type}`)),
      `'{"b": 1, "2": [null, -1, {}], "__proto__": 1.5}'::JSON`,
    ].map((value) => `${value}::VARIANT`),
  ],
];

Deno.test("A piece keeps", async (t) => {
  using cleanup = new DisposableStack();
  const folder = cleanup.use(new Folder());
  const duckdb = await loadDuckDb();
  const instance = cleanup.adopt(
    await duckdb.DuckDBInstance.create(":memory:", SETTINGS),
    (it) => it.closeSync(),
  );
  const connection = cleanup.adopt(await instance.connect(), (it) => it.closeSync());
  const path = `${folder.path}/local [1]*`;
  Deno.mkdirSync(path);
  const { signal } = new AbortController();
  const session = new Session({ duckdb, instance, connection, folder: path, values: {}, signal });

  /** Compares the rows of a query, which has the column `id`, with those of its pieces. */
  async function assertKept(query: string): Promise<void> {
    const schema = await session.describe(query);
    const files = await PieceFiles.of(session, schema);
    // A sort key shows the types within a variant or union, and a text the sign of zero and NaN.
    const forms = schema.map(({ name }) =>
      `"${name}"::varchar, hex(create_sort_key("${name}", 'asc nulls last'))`
    );
    const contentOf = (rows: string) => session.rows(`select ${forms} from (${rows}) order by id`);
    const expected = await contentOf(query);
    for (const paths of [[await files.write(query)], [...(await files.divide(query, "id % 2")).values()]]) {
      assertEquals(await session.describe(files.read(paths)), schema);
      assertEquals(await contentOf(files.read(paths)), expected);
    }
    assertEquals(await session.describe(files.read([])), schema);
  }

  await t.step("the smallest and largest value of each type", async () => {
    await assertKept("select *, row_number() over () as id from test_all_types()");
  });

  await t.step("columns whose names mean something to the reader of Parquet", async () => {
    await assertKept(
      "select range as id, 5 as file_row_number, 6 as file_index, 7 as c0, 8 as piece from range(3)",
    );
  });

  await t.step(
    "the signs of zero and NaN, also where a dictionary or statistics would merge them",
    async () => {
      await assertKept(
        "select range as id, ['0', '-0.0', 'nan', '-nan'][range // 2 % 4 + 1]::double as v from range(3000)",
      );
    },
  );

  await t.step("the order of keys in so many variants that DuckDB would shred them", async () => {
    await assertKept(`select range as id, {b: range, "2": 'x', a: 1.5}::VARIANT as v from range(31000)`);
  });

  for (const [name, values] of gateSample(CASES, 4)) {
    await t.step(name, async () => {
      const rows = [...values, "null"].map((value, i) => `select ${i} as id, ${value} as v`);
      await session.script([`create or replace temp table t as ${rows.join(" union all ")}`]);
      const [{ type = "" } = {}] = await session.describe("select v from t");
      const columns = NESTINGS.map((nesting, i) => {
        const value = nesting.replace("OTHER", `UNION(a ${type}, "it's" INTEGER)`);
        return `case when id <> 1 then [${value}] end[1] as nested_${i}`;
      });
      await assertKept(`select id, v, ${columns} from t`);
    });
  }
});
