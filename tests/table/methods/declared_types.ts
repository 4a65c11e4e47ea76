/** `Table.as`: what it converts, what it refuses, and how far the declared types reach. */

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { fromRows, type ParquetType, query, type Table } from "../../../table.ts";
import { sharedCluster } from "../../support/clusters/shared_cluster.ts";

const INSTANT = Temporal.Instant.from("2026-01-02T03:04:05.000006Z");
const WIDE = "12345678901234567890.10";

/** Values in SQL, with a declared type and what JavaScript gets. */
const EXACT: readonly (readonly [string, ParquetType, unknown])[] = [
  ["count(*)", "number", 1],
  ["sum(9007199254740992)", "number", 2 ** 53],
  ["7.0::double", "bigint", 7n],
  ["7.00", "int32", 7],
  ["0.1::decimal(38,30)", "number", 0.1],
  ["0.1::double", "decimal(38,30)", `0.1${"0".repeat(29)}`],
  ["1e20", "decimal(30,1)", `1${"0".repeat(20)}.0`],
  ["'inf'::float", "number", Infinity],
  ["'nan'::float", "number", NaN],
  [WIDE, "decimal(30,3)", `${WIDE}0`],
  [WIDE, "string", WIDE],
  ["'a'::enum('a')", "string", "a"],
  ["date '2026-01-02'", "string", "2026-01-02"],
  ["null", "string[]?", null],
  ["null::bigint", "number?", null],
  ["timestamp '2026-01-02'", "day", new Date("2026-01-02")],
  [`timestamp '${INSTANT}'`, "instant(us)", INSTANT],
  [`timestamptz '${INSTANT}'`, "instant(ns)", INSTANT],
  [`timestamp_ns '${INSTANT}'`, "timestamp(us)", INSTANT.epochNanoseconds],
  ["time '01:02:03'", "time(ns)", Temporal.PlainTime.from("01:02:03")],
  ["'[1]'::json", "json", [1]],
  ["[1.5, null]", "decimal(9,2)?[]", ["1.50", null]],
  ["[[1, 2]::bigint[2]]", ["number[]"], [[1, 2]]],
  [
    `[{"it's": 1.5, n: 2::bigint}, null]`,
    [{ n: "number", "it's": "decimal(9,2)" }],
    [{
      n: 2,
      "it's": "1.50",
    }, null],
  ],
];

/** Values that a declared type would change. */
const INEXACT: readonly (readonly [string, ParquetType])[] = [
  ["9007199254740993", "number"],
  [WIDE, "number"],
  ["1.5", "bigint"],
  ["0.5::double", "int32"],
  ["'nan'::double", "bigint"],
  ["2147483648", "int32"],
  ["1.005", "decimal(9,2)"],
  ["0.1::double + 0.2", "decimal(9,2)"],
  ["timestamp '2026-01-02 00:00:01'", "day"],
  ["timestamp_ns '2026-01-02 00:00:00.000000001'", "instant(us)"],
  ["timestamp '2500-01-01'", "instant(ns)"],
  ["[1.5]", "int32[]"],
];

Deno.test("Table.as", async (t) => {
  await using cluster = await sharedCluster();
  const { client } = cluster;
  const declared = (value: string, type: ParquetType) =>
    query(client, `select ${value} as x`).as({ x: type });
  /** Temporal's values have no properties that `assertEquals` could compare. */
  const assertSame = (actual: unknown, expected: unknown) =>
    assertEquals(...[actual, expected].map((one) => Deno.inspect(one, { depth: 9 })) as [string, string]);

  await t.step("converts values exactly", async () => {
    const table = query(client, `select ${EXACT.map(([value], i) => `${value} as c${i}`)}`)
      .as(Object.fromEntries(EXACT.map(([, type], i) => [`c${i}`, type])));
    assertSame(Object.values((await table.toArray())[0] ?? {}), EXACT.map(([, , value]) => value));
  });

  await t.step("converts between all types of numbers, and between all types of times", async () => {
    const families: [string, string[], [ParquetType, unknown][]][] = [
      [
        "7",
        ["utinyint", "hugeint", "uhugeint", "float", "double", "decimal(4,1)", "decimal(38,9)"],
        [
          ["number", 7],
          ["int32", 7],
          ["bigint", 7n],
          ["decimal(20,1)", "7.0"],
        ],
      ],
      [
        "'1970-01-02'",
        ["date", "timestamp_s", "timestamp_ms", "timestamp", "timestamp_ns", "timestamptz"],
        [["day", new Date(864e5)], ["date", new Date(864e5)], ["timestamp(ns)", 864n * 10n ** 11n]],
      ],
      ["'00:00:01'", ["time", "time_ns"], [["time(us)", new Temporal.PlainTime(0, 0, 1)]]],
    ];
    const cases = families.flatMap(([value, sources, targets]) =>
      sources.flatMap((source) =>
        targets.map(([type, expected]) => ({ sql: `${value}::${source}`, type, expected }))
      )
    );
    const table = query(client, `select ${cases.map(({ sql, type }) => `${sql} as "${sql} ${type}"`)}`)
      .as(Object.fromEntries(cases.map(({ sql, type }) => [`${sql} ${type}`, type])));
    assertSame(Object.values((await table.toArray())[0] ?? {}), cases.map(({ expected }) => expected));
  });

  await t.step("fails for a value that would change", async () => {
    for (const [value, type] of INEXACT) {
      await assertRejects(() => declared(value, type).toArray(), Error, 'Table.as: the column "x', value);
    }
    await assertRejects(
      () => declared("1.5", "int32").toArray(),
      Error,
      `the value 1.5, which "int32" can't hold`,
    );
    await assertRejects(() => declared("null::double", "number").toArray(), Error, 'add "?" to its type');
  });

  await t.step("refuses another kind of type before it reads rows", async () => {
    const refusals: [Table, RegExp][] = [
      [
        declared("'1'", "number"),
        /^Table.as: the column "x" has the type VARCHAR, not "number".*"x"::DOUBLE/,
      ],
      [declared("1", "string"), /has the type INTEGER, not "string"/],
      [declared("'1'::json", "string"), /has the type JSON/],
      [declared("[true]", "number[]"), /"x\[\]" has the type BOOLEAN/],
      [declared("{a: 1, b: 2}", { a: "int32" }), /Declare each of its fields/],
      [query(client, "select 1 as x").as({ y: "number" }), /^Table.as: .*"y" not found/s],
    ];
    for (const [table, message] of refusals) {
      assertMatch((await assertRejects(() => table.schema(), TypeError)).message, message);
    }
  });

  await t.step("does not test rows that an earlier step has dropped", async () => {
    const rows = fromRows(client, [{ x: 1 }, { x: 1.5 }, { x: null }, { x: 3 }]);
    const whole = rows.filter("x = round(x)").as({ x: "int32" });
    assertEquals(await whole.filter("x > 2").toArray(), [{ x: 3 }]);
    const keys = fromRows(client, [{ x: 3 }]);
    assertEquals(await keys.join(whole, "x").toArray(), [{ x: 3 }]);
    assertEquals(await rows.join(keys, "x").as({ x: "int32" }).filter("x > 2").toArray(), [{ x: 3 }]);
  });

  await t.step("holds for as long as later steps pass the column on", async () => {
    const table = query(client, `select 1 as id, ${WIDE} as d, [timestamp '${INSTANT}'] as times`)
      .as({ d: "decimal(22,2)", times: "instant(us)[]" }).explode("times").rename({ times: "at" });
    await using kept = await table.filter("d > 0").sort({ at: "asc" }).persist();
    const moved = kept.concat(table).intersect(table).window(["id"], { n: "count(*) over ()" }).sample(1)
      .distinct(["id"]).aggregate(["id", "d", "at"], {})
      .join(table, ["id", "at"], { how: "full", suffix: "2" })
      .derive("seen", "string", ["d", "at"], (d, at) => `${d} ${at}`).drop("id");
    const expected = [{ d: WIDE, at: INSTANT, d2: WIDE, seen: `${WIDE} ${INSTANT}` }];
    assertSame(await moved.toArray(), expected);
    assertSame(await Array.fromAsync(moved), expected);
    assertSame(await moved.toBag().toArray(), expected);
    assertEquals(await table.select({ d: "d - d" }).toArray(), [{ d: 0 }]);
  });
});
