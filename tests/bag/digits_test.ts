/** Times and decimals keep all their digits in a Bag, or are refused with the type to ask for. */

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { from, readCsv, readNdjson, readParquet } from "../../bag.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";
import { Folder } from "../support/files/files.ts";

/** `assertEquals` sees no difference between two `Temporal` values, so they become their class and text. */
function shown(value: unknown): unknown {
  if (value instanceof Temporal.Instant || value instanceof Temporal.PlainTime) {
    return `${value.constructor.name} ${value}`;
  }
  if (Array.isArray(value)) return value.map(shown);
  if (typeof value !== "object" || value === null || value instanceof Date) return value;
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, shown(part)]));
}

function assertSame(actual: unknown, expected: unknown): void {
  assertEquals(shown(actual), shown(expected));
}

const instant = (nanos: number | bigint) => new Temporal.Instant(BigInt(nanos));

const COLUMNS = {
  id: "int32",
  day: "day",
  us: "instant(us)",
  ns: "instant(ns)?",
  count: "timestamp(ns)",
  clock: "time(us)",
  fine: "time(ns)",
  amount: "decimal(38,18)",
} as const;
const ROWS = Array.from({ length: 12 }, (_, id) => ({
  id,
  day: new Date((id - 3) * 86_400_000),
  us: id === 0 ? Temporal.Instant.from("9999-12-31T23:59:59.999999Z") : instant((id - 6) * 1000),
  ns: id === 5 ? null : instant(1_704_067_200_123_456_780n + BigInt(id)),
  count: BigInt(id - 6),
  clock: new Temporal.PlainTime(23, 59, 59, 999, id),
  fine: new Temporal.PlainTime(0, 0, 0, 0, 0, id),
  amount: `-12345678901234567890.1234567890123456${10 + id}`,
}));

Deno.test("A Bag keeps the digits of times and decimals", async (t) => {
  using folder = new Folder();
  await using cluster = await sharedCluster();
  const { client } = cluster;
  const bag = from(client, ROWS, { partitions: 3 });
  let outputs = 0;
  const out = () => `${folder.path}/${outputs++}`;

  await t.step("in each format, with the same types", async () => {
    const [csv, ndjson, parquet] = [out(), out(), out()];
    const options = { columns: COLUMNS };
    await bag.writeCsv(csv, options);
    await bag.writeParquet(parquet, options);
    await bag.map((row) => ({ ...row, count: new Temporal.Instant(row.count) })).writeNdjson(ndjson);
    const rows: typeof ROWS = await readCsv(client, csv, options).toArray();
    assertSame(rows, ROWS);
    assertSame(await readNdjson(client, ndjson, options).toArray(), ROWS);
    assertSame(await readParquet(client, parquet, options).toArray(), ROWS);
  });

  await t.step("or names the type to ask for, and skips no such row", async () => {
    const path = out();
    await bag.writeParquet(path, { columns: COLUMNS });
    const refusal = async (rows: { count(): Promise<number> }) =>
      String(await assertRejects(() => rows.count()));
    const badRows = "skip";
    const wanted = [
      ["us", "json", "instant(us)"],
      ["us", "date", "instant(us)"],
      ["ns", "instant(us)?", "instant(ns)"],
      ["count", "timestamp(us)", "timestamp(ns)"],
      ["fine", "time(us)", "time(ns)"],
      ["amount", "json", "decimal(38,18)"],
    ] as const;
    for (const [name, type, exact] of wanted) {
      assertMatch(
        await refusal(readParquet(client, path, { columns: { [name]: type }, badRows })),
        new RegExp(`row \\d: the value in the column "${name}" .* use the type "${RegExp.escape(exact)}"`),
      );
    }
    assertMatch(await refusal(readParquet(client, path)), /use the type "instant\(us\)"/);
    const texts = { "00.123456": "instant(us)", "00.1230001": "instant(ns)", "00.1234567891": "string" };
    for (const [seconds, exact] of Object.entries(texts)) {
      const [at, columns] = [`2024-01-01T00:00:${seconds}Z`, { at: "date" } as const];
      const pattern = new RegExp(`line 2: .* the type "${RegExp.escape(exact)}"`);
      const [csv, ndjson] = [
        folder.file("a.csv", `at\n${at}\n`),
        folder.file("a.ndjson", `\n{"at":"${at}"}\n`),
      ];
      assertMatch(await refusal(readCsv(client, csv, { columns, badRows })), pattern);
      assertMatch(await refusal(readNdjson(client, ndjson, { columns, badRows })), pattern);
    }
    const named = folder.file("at=2024-01-01T00%3A00%3A00.000001Z/a.csv", "n\n1\n");
    assertMatch(
      await refusal(readCsv(client, named, { columns: { n: "int32", at: "date" } })),
      /"instant\(us\)"/,
    );
    await assertRejects(() => bag.writeParquet(out(), { columns: { us: "date" } }), Error, '"instant(us)"');
    await assertRejects(
      () => bag.writeParquet(out(), { columns: { fine: "time(us)" } }),
      Error,
      '"time(ns)"',
    );
  });

  await t.step(
    "but gives a Date or a number where that drops nothing, or if a number is asked for",
    async () => {
      const [path, at] = [out(), new Date("1969-12-31T23:59:59.999Z")];
      const amounts = ["12.5", "0.30000000000000004", "-123456789012.123", "1152921504606846976"];
      await from(client, amounts.map((amount) => ({ us: at, ns: at, amount })))
        .writeParquet(path, { columns: { us: "instant(us)", ns: "instant(ns)", amount: "decimal(38,18)" } });
      assertEquals(
        await readParquet(client, path).toArray(),
        amounts.map((amount) => ({ us: at, ns: at, amount: Number(amount) })),
      );
      await from(client, [{ a: "0.100000000000000001" }]).writeParquet(path, {
        columns: { a: "decimal(18,18)" },
      });
      await assertRejects(() => readParquet(client, path).count(), Error, '"decimal(18,18)"');
      assertEquals(await readParquet(client, path, { columns: { a: "number" } }).toArray(), [{ a: 0.1 }]);
      const csv = folder.file("b.csv", "at\n1969-12-31 23:59:59.999000000\n");
      assertEquals(await readCsv(client, csv, { columns: { at: "date" } }).toArray(), [{ at }]);
    },
  );

  await t.step("in text as people write it", async () => {
    const csv = folder.file(
      "c.csv",
      "at;clock;amount\n31.01.2024 1:02:03.000004 PM +02;1:02 PM;(1.234,5)\n2024-01-31;0:00:00.5;0,10\n",
    );
    const columns = { at: "instant(us)", clock: "time(us)", amount: "decimal(6,2)" } as const;
    assertSame(await readCsv(client, csv, { columns }).toArray(), [
      { at: "Instant 2024-01-31T11:02:03.000004Z", clock: "PlainTime 13:02:00", amount: "-1234.50" },
      { at: "Instant 2024-01-31T00:00:00Z", clock: "PlainTime 00:00:00.5", amount: "0.10" },
    ]);
    await assertRejects(
      () => readCsv(client, csv, { columns: { amount: "decimal(6,0)" } }).count(),
      Error,
      "does not fit decimal(6,0)",
    );
    const long = "0.10000000000000001";
    const ndjson = folder.file(
      "c.ndjson",
      `{"s":{"d":[${long},2e-17],"x":1},"n":${long},"j":[${long}],"x":1}\n`,
    );
    const nested = { s: { d: "decimal(20,17)[]" }, n: "number", j: "json", b: "bigint?" } as const;
    assertEquals(await readNdjson(client, ndjson, { columns: nested }).toArray(), [
      { s: { d: [long, "0.00000000000000002"] }, n: 0.1, j: [0.1], b: null },
    ]);
  });

  await t.step("when writeParquet finds the types, also of parts that differ and of folders", async () => {
    const times = [new Date(1), instant(2000), instant(3), null];
    const rows = times.map((at, id) => ({ id, at, clock: new Temporal.PlainTime(1, 2, 3, 4, 5, id) }));
    const exact = rows.map((row) => row.id === 0 ? { ...row, at: instant(1e6) } : row);
    const columns = { id: "number", at: "instant(ns)?", clock: "time(ns)" } as const;
    for (const partitions of [1, 4]) {
      const path = out();
      await from(client, rows, { partitions }).writeParquet(path);
      assertSame(await readParquet(client, path, { columns }).toArray(), exact);
    }
    const path = out();
    await from(client, exact).writeParquet(path, { partitionBy: ["at", "clock"] });
    assertSame(await readParquet<{ id: number }>(client, path).sortBy(({ id }) => id).toArray(), exact);
  });

  await t.step("as keys and scores, where a Date equals the Instant of its time", async () => {
    const nanos = [1_000_001, -1, 1_000_000, 0, -1_000_001, 2, 1_000_001, -1_000_000, 1, 2];
    const rows = nanos.map((n) => ({
      n,
      at: instant(n),
      clock: new Temporal.PlainTime().add({ nanoseconds: n + 2e6 }),
    }));
    const times = from(client, rows, { partitions: 3 });
    const [sorted, shuffle] = [nanos.toSorted((a, b) => a - b), { partitions: 3 }];
    const keys = [
      (row: typeof rows[number]) => row.at,
      (row: typeof rows[number]) => row.n % 1e6 === 0 ? new Date(row.n / 1e6) : row.at,
      (row: typeof rows[number]) => row.clock,
    ];
    for (const key of keys) {
      assertSame(await times.sortBy(key).toArray(), rows.toSorted((a, b) => a.n - b.n));
      const descending = times.sortBy((row) => [key(row)], { descending: true });
      assertEquals(await descending.map(({ n }) => n).toArray(), sorted.toReversed());
      assertEquals((await times.topK(4, key)).map(({ n }) => n), sorted.toReversed().slice(0, 4));
      assertEquals(await times.distinct(key, shuffle).count(), 8);
    }
    const groups = await times.groupBy(({ at }) => at, shuffle).toArray();
    assertEquals(
      new Map(groups.map(([at, own]) => [Number(at.epochNanoseconds), own.length])),
      new Map([...Map.groupBy(nanos, (n) => n)].map(([n, own]) => [n, own.length])),
    );
    const joined = times.join(from(client, [new Date(1)]), ({ at }): unknown => at, (date) => date, shuffle);
    assertEquals((await joined.toArray()).map(([{ n }]) => n), [1_000_000]);
  });
});
