/** `toColumns` and `toArrow` keep every value or refuse it. pyarrow and `apache-arrow` read the streams. */

import { assert, assertEquals, assertInstanceOf, assertRejects } from "@std/assert";
import { fileURLToPath } from "node:url";
import { from } from "../../../bag.ts";
import { fromBag, query, type Row, type Table } from "../../../table.ts";
import { installDuckDb } from "../../../tools/setup/duckdb.ts";
import { pythonWithDask } from "../../../tools/setup/python.ts";
import { sharedCluster } from "../../support/clusters/shared_cluster.ts";
import { Folder } from "../../support/files/files.ts";
import { runToEnd } from "../../support/processes.ts";
import { openReference } from "../../support/table/reference.ts";
import { VALUES } from "../../support/table/sql_values.ts";

const APACHE_ARROW = "npm:apache-arrow@21.2.0"; // not in the import map, so that it stays out of the lock
const ROWS = 30;

/** The type that pyarrow must find for each SQL type. All others of `VALUES` must be refused. */
const ARROW_TYPES: Record<string, string> = {
  "BOOLEAN": "bool",
  "TINYINT": "int8",
  "SMALLINT": "int16",
  "INTEGER": "int32",
  "BIGINT": "int64",
  "HUGEINT": "decimal128(38, 0)",
  "UTINYINT": "uint8",
  "USMALLINT": "uint16",
  "UINTEGER": "uint32",
  "UBIGINT": "uint64",
  "UHUGEINT": "decimal128(38, 0)",
  "FLOAT": "float",
  "DOUBLE": "double",
  "DECIMAL(4,1)": "decimal128(4, 1)",
  "DECIMAL(9,2)": "decimal128(9, 2)",
  "DECIMAL(18,3)": "decimal128(18, 3)",
  "DECIMAL(38,10)": "decimal128(38, 10)",
  "VARCHAR": "string",
  "BLOB": "binary",
  "JSON": "string",
  "UUID": "string",
  "ENUM('low', 'it''s', 'high')": "string",
  "DATE": "date32[day]",
  "TIME": "time64[us]",
  "TIME_NS": "time64[ns]",
  "TIMESTAMP_S": "timestamp[s]",
  "TIMESTAMP_MS": "timestamp[ms]",
  "TIMESTAMP": "timestamp[us]",
  "TIMESTAMP_NS": "timestamp[ns]",
  "TIMESTAMPTZ": "timestamp[us, tz=UTC]",
  "TIMESTAMPTZ_NS": "timestamp[ns, tz=UTC]",
  "INTERVAL": "month_day_nano_interval",
  "INTEGER[]": "list<item: int32>",
  "DOUBLE[]": "list<item: double>",
  "INTERVAL[][]": "list<item: list<item: month_day_nano_interval>>",
  "TINYINT[2]": "list<item: int8>",
  "STRUCT(a TINYINT)": "struct<a: int8>",
  "MAP(VARCHAR, INTEGER)": "map<string, int32>",
  "MAP(INTEGER, INTERVAL)": "map<int32, month_day_nano_interval>",
};
const NOT_IN_ARROW = /infinity|24:00:00/;

/** Further columns, as expressions of `id`. */
const MORE = {
  micros: "timestamp '9999-12-31 23:59:59.9999' + to_microseconds(id)",
  days: "date '5877641-06-25' - id",
  digits: `(${"9".repeat(38)}::hugeint - id) * (1 - id % 2 * 2)`,
  marked: "chr(65279) || '😀' || id",
  nothing: "null",
  empty: "[]",
  nested:
    `if(id % 4 = 0, null, {constructor: [{a: id::varchar, b: if(id % 3 = 0, null, map {id: [1.5]})}, null]})`,
};

/** Returns an expression that goes through some values and `NULL`, by `id`. */
function cycling(type: string, values: readonly string[]): string {
  const cases = values.map((value, i) => `when ${i} then (${value})::${type}`);
  return `case id % ${values.length + 1} ${cases.join(" ")} end`;
}

async function readWithPyarrow(streams: readonly Uint8Array[]) {
  using folder = new Folder();
  const python = await pythonWithDask();
  const script = fileURLToPath(new URL("../testdata/read_arrow.py", import.meta.url));
  const { code, stdout, stderr } = await runToEnd({
    command: [python, script, ...streams.map((bytes, i) => folder.file(`${i}.arrows`, bytes))],
    env: { PYTHONPATH: await installDuckDb(python) },
  });
  assertEquals(code, 0, stderr);
  return JSON.parse(stdout) as { types: Record<string, string>; rows: object[] }[];
}

Deno.test("A Table hands on its columns", async (t) => {
  using reference = await openReference();
  await using cluster = await sharedCluster();
  const { client } = cluster;
  const rows = Array.from({ length: ROWS }, (_, id) => ({ id }));
  const ids = fromBag(from(client, rows, { partitions: 2 }), { id: "int32" })
    .sort({ id: "asc" }, { partitions: 3 });
  using sorted = await ids.persist();
  const one = (value: string): Table => query(client, `select ${value} as v`);

  await t.step(
    "toColumns gives typed arrays where they hold all values, in the order of the rows",
    async () => {
      const table = sorted.withColumns({
        double: "['0.1', '-0.0', 'nan', 'inf'][id % 4 + 1]::double",
        money: "(id * 1.25)::decimal(9,2)",
        long: "9223372036854775807 - id",
        sum: "id::hugeint",
        // Only the last partition keeps these three from being typed.
        lateNull: `nullif(id, ${ROWS - 1})`,
        lateNullLong: `nullif(id, ${ROWS - 1})::bigint`,
        lateWide: `(9223372036854775808 - ${ROWS - 1} + id)::ubigint`,
        text: "nullif(id, 3)::varchar",
        flag: "id % 2 = 0",
        day: "date '2024-01-01' + id",
        ["__proto__"]: "{a: [id::bigint, null]}",
      });
      const [columns, expected] = [await table.toColumns(), await table.toArray<Row>()];
      assertEquals(Object.keys(columns), Object.keys(await table.schema()));
      for (const [name, values] of Object.entries(columns)) {
        const kind = /^(?:id|double|money)$/.test(name)
          ? Float64Array
          : /^(?:long|sum)$/.test(name)
          ? BigInt64Array
          : Array;
        assertEquals(values.constructor, kind, name);
        assertEquals([...values], expected.map((row) => row[name]), name);
      }
      assert(Object.is(columns["double"]?.[1], -0));
      assertEquals(await table.filter("id < 0").select("id", "long", "text").toColumns(), {
        id: new Float64Array(0),
        long: new BigInt64Array(0),
        text: [],
      });
    },
  );

  await t.step("toColumns gives declared types in their forms", async () => {
    const table = query(
      client,
      "select make_timestamp(1) as a, a as b, 0.12345678901234567891 as c, 5::hugeint as d",
    )
      .as({ a: "timestamp(us)", b: "instant(us)", c: "decimal(21,20)", d: "number" });
    const { a, b, c, d } = await table.toColumns();
    assertEquals(
      [a, `${b}`, c, d],
      [
        BigInt64Array.of(1000n),
        "1970-01-01T00:00:00.000001Z",
        ["0.12345678901234567891"],
        Float64Array.of(5),
      ],
    );
  });

  await t.step("toColumns gives short texts, very long ones and JSON, beside a column rowid", async () => {
    const table = query(
      client,
      `select -i as rowid, 'null"\\' || chr(i::integer) as short, repeat(i::varchar, 3000000) as long,
        null::varchar as none, json_array(i) as json from range(3) t(i)`,
    );
    const { long, ...others } = await table.toColumns();
    assertEquals(others, {
      rowid: BigInt64Array.of(0n, -1n, -2n),
      short: ['null"\\\0', 'null"\\\x01', 'null"\\\x02'],
      none: [null, null, null],
      json: [[0], [1], [2]],
    });
    assert(`${long}` === [0, 1, 2].map((i) => `${i}`.repeat(3_000_000)).join());
  });

  await t.step("toColumns refuses what it would round", async () => {
    await assertRejects(() => one(MORE.micros.replace("id", "1")).toColumns(), Error, "only milliseconds");
    await assertRejects(() => one("0.12345678901234567891").toColumns(), Error, "would be rounded");
    for (const value of ["(1, 2)", "{__proto__: 1}"]) {
      await assertRejects(() => one(value).toColumns(), TypeError, "has a tuple, or a struct");
    }
    await assertRejects(() => one("'1'::bit").toColumns(), TypeError, "Table.toColumns: The column");
  });

  await t.step("toArrow gives pyarrow the types and values of DuckDB", async () => {
    const columns = {
      ...Object.fromEntries(
        Object.keys(ARROW_TYPES).map((type) => [
          type,
          cycling(type, VALUES[type]?.filter((value) => !NOT_IN_ARROW.test(value)) ?? []),
        ]),
      ),
      ...MORE,
    };
    const table = sorted.select(columns);
    // The first partition of the second stream is empty.
    const tables = [table, sorted.filter("id >= 20").select(columns), table.filter("false")];
    const [all, last, none] = await readWithPyarrow(await Promise.all(tables.map((one) => one.toArrow())));
    const texts = Object.entries(columns).map(([name, value]) => `(${value})::varchar as "${name}"`);
    const expected = await reference.rows(
      `select ${texts} from (select range::integer as id from range(${ROWS}))`,
    );
    assertEquals([all?.rows, last?.rows, none?.rows], [expected, expected.slice(20), []]);
    assertEquals(
      Object.entries(all?.types ?? {}).filter(([name]) => !(name in MORE)),
      Object.entries(ARROW_TYPES),
    );
    assertEquals(none?.types, all?.types);
  });

  await t.step("toArrow gives apache-arrow the same rows, also in many batches", async () => {
    const { tableFromIPC } = await import(APACHE_ARROW);
    const count = 70_000;
    const table = query(
      client,
      `select 9223372036854775807 - i as long, if(i < ${count - 999}, 'é' || i, null) as text,
        make_timestamp(i) as time, (-i)::decimal(20,2) as money, {a: [i::integer, null]} as nested
      from range(${count}) t(i)`,
    );
    const read = tableFromIPC(await table.toArrow());
    assertEquals([read.numRows, read.batches.length], [count, 2]);
    const { long, text } = await table.select("long", "text").toColumns();
    assertInstanceOf(long, BigInt64Array);
    assertEquals(long.join(), read.getChild("long").toArray().join());
    assertEquals(JSON.stringify(text), JSON.stringify([...read.getChild("text")]));
    assertEquals(read.getChild("time").data[1].values[1], 65_537n);
    const { money, nested } = read.get(count - 1);
    assertEquals([`${money}`, [...nested.a]], ["-6999900", [count - 1, null]]);
  });

  await t.step("toArrow refuses the types and values that Arrow can't hold", async () => {
    const types = [
      ...Object.keys(VALUES).filter((type) => !(type in ARROW_TYPES)),
      "STRUCT(__proto__ INTEGER)",
    ];
    for (const type of types) {
      await assertRejects(
        () => one(`null::${type}`).toArrow(),
        TypeError,
        'toArrow: The column "v" has the type',
      );
    }
    const values = [
      "'infinity'::date",
      "['-infinity'::timestamp]",
      "'infinity'::timestamp_s",
      "'infinity'::timestamp_ns",
      "'24:00:00'::time",
      "'24:00:00'::time_ns",
      `-1${"0".repeat(38)}::hugeint`,
      "to_hours(3000000)",
    ];
    for (const value of values) await assertRejects(() => one(value).toArrow(), Error, '"v" has the value');
  });
});
