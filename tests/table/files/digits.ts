/** Times and decimals keep all their digits in a Table, or are refused with the type to ask for. */

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { fileURLToPath } from "node:url";
import * as bag from "../../../bag.ts";
import { fromBag, readCsv, readNdjson, readParquet, sql, type Table } from "../../../table.ts";
import { sharedCluster } from "../../support/clusters/shared_cluster.ts";
import { Folder } from "../../support/files/files.ts";
import { openReference } from "../../support/table/reference.ts";

const COLUMNS = {
  id: "int32",
  day: "day",
  date: "date",
  us: "instant(us)",
  ns: "instant(ns)",
  count: "timestamp(ns)",
  clock: "time(us)",
  fine: "time(ns)",
  amount: "decimal(38,18)",
  money: "decimal(20,2)",
} as const;
const ROWS = `select i::integer as id, date '1969-12-29' + id as day,
  timestamp '1969-12-31 23:59:59.99999' + to_microseconds(i) as date,
  timestamp '9999-12-31 23:59:59.9999' + to_microseconds(i) as us,
  make_timestamp_ns(1704067200123456780 + i) as ns, make_timestamp_ns(i - 20) as count,
  time '23:59:59.9999' + to_microseconds(i) as clock, ('01:02:03.0000000' || i + 10)::time_ns as fine,
  ('-123456789012.1234567890123456' || i + 10)::decimal(38,18) as amount,
  (12345678901234567.89 + i)::decimal(20,2) as money from range(40) t(i)`;

/** Returns the types of a Table, and its rows as DuckDB prints them. */
async function printed(table: Table): Promise<unknown> {
  const schema = await table.schema();
  const texts = Object.fromEntries(Object.keys(schema).map((name) => [name, `"${name}"::varchar`]));
  return { schema, rows: await table.sort({ id: "asc" }).select(texts).toArray() };
}

Deno.test("A Table keeps the digits of times and decimals", async (t) => {
  using folder = new Folder();
  using reference = await openReference();
  await using cluster = await sharedCluster();
  const { client } = cluster;
  const expectedOf = async (query: string) => ({
    schema: Object.fromEntries(
      (await reference.rows(`describe ${query}`)).map((row) => [row["column_name"], row["column_type"]]),
    ),
    rows: await reference.rows(`select columns(*)::varchar from (from (${query}) order by id)`),
  });
  const expected = await expectedOf(ROWS);
  const parquet = `${folder.path}/in.parquet`;
  await reference.rows(`copy (${ROWS}) to '${parquet}'`);
  const options = { columns: COLUMNS, blockSize: 2000 };
  const exact = { ...COLUMNS, date: "instant(us)" } as const;

  await t.step("from CSV and NDJSON, whether or not DuckDB parses the block", async () => {
    const rows = expected.rows as Record<string, string>[];
    const csv = [Object.keys(COLUMNS), ...rows.map(Object.values)].map((fields) => `${fields}\n`).join("");
    const ndjson = rows.map((row) => `${JSON.stringify(row).replace(/"(-?\d+(?:\.\d+)?)"/g, "$1")}\n`).join(
      "",
    );
    // A blank line is not plain.
    for (const end of ["\n", "\n\n"]) {
      const file = (text: string) => folder.file("text", text.replaceAll("\n", end));
      assertEquals(await printed(readCsv(client, file(csv), options)), expected);
      assertEquals(await printed(readNdjson(client, file(ndjson), options)), expected);
    }
  });

  await t.step("through its writers and its readers", async () => {
    const table = readParquet(client, parquet).sort({ ns: "desc" }, { partitions: 3 });
    await table.writeCsv(`${folder.path}/csv`);
    await table.writeNdjson(`${folder.path}/ndjson`);
    await table.writeParquet(`${folder.path}/parquet`);
    assertEquals(await printed(readCsv(client, `${folder.path}/csv`, options)), expected);
    assertEquals(await printed(readNdjson(client, `${folder.path}/ndjson`, options)), expected);
    assertEquals(await expectedOf(`from '${folder.path}/parquet/*.parquet'`), expected);
  });

  await t.step("from a Bag, from derive and from the sql template", async () => {
    const rows = bag.readParquet(client, parquet, { columns: exact }).repartition(3);
    assertEquals(await printed(fromBag(rows, exact)), expected);
    await assertRejects(() => fromBag(rows, COLUMNS).toArray(), TypeError, 'the type "instant(us)"');
    const table = readParquet(client, parquet)
      .derive("ns", "instant(ns)", ["epoch_ns(ns)"], (nanos: bigint) => new Temporal.Instant(nanos))
      .derive("fine", "time(ns)", ["fine::varchar"], (text: string) => Temporal.PlainTime.from(text))
      .derive("amount", "decimal(38,18)", ["amount::varchar"], (text: string) => text);
    assertEquals(await printed(table), expected);
    const times = [new Temporal.Instant(1704067200123456781n), new Date(0)];
    const last = Temporal.Instant.from("9999-12-31T23:59:59.999902Z");
    assertEquals(await table.filter(sql`ns in ${times} or us = ${last}`).select("id").toArray(), [
      { id: 1 },
      { id: 2 },
    ]);
  });

  await t.step("in nested values, in JSON and in folders", async () => {
    const line = '{"id":1,"s":{"d":[1.123456789012345678],"t":["2024-01-01T00:00:00.000001Z"]},' +
      '"j":{"x":[0.10000000000000000001]}}';
    const columns = { id: "int32", s: { d: "decimal(19,18)[]", t: "date[]" }, j: "json" } as const;
    const { files } = await readNdjson(client, folder.file("nested.ndjson", line), { columns })
      .writeNdjson(`${folder.path}/nested`);
    assertEquals(await Deno.readTextFile(files[0] ?? ""), `${line}\n`);

    const path = `${folder.path}/folders`;
    await bag.readParquet(client, parquet, { columns: exact }).filter(({ id }) => id < 3)
      .map(({ id, us, ns, fine }) => ({ id, us, ns, fine })).writeParquet(path, {
        partitionBy: ["us", "ns", "fine"],
      });
    assertEquals(
      await printed(readParquet(client, path)),
      await expectedOf(`select id::double as id, us, ns, fine from (${ROWS}) where id < 3`),
    );
    const named = folder.file("at=2024-01-01T00%3A00%3A00.000001Z/a.csv", "id,x\n1,2\n");
    for (const at of ["date", "timestamp(us)"] as const) {
      const table = readCsv(client, named, { columns: { id: "int32", at } });
      assertEquals(await table.select({ us: 'microsecond("at")' }).toArray(), [{ us: 1n }]);
    }
  });

  await t.step("or refuses text that its type can't hold", async () => {
    const cases = [
      ["date", '"2024-01-01T00:00:00.1234567"', /"instant\(ns\)"/],
      ["time(us)", '"01:02:03.1234567"', /"time\(ns\)"/],
      ["instant(ns)", '"2300-01-01"', /2300-01-01/],
      ["decimal(9,2)", "1.005", /decimal\(9,2\)/],
      ["decimal(20,2)", "1.0000000000000000001", /decimal\(20,2\)/],
    ] as const;
    for (const [v, text, pattern] of cases) {
      const tables = [
        readCsv(client, folder.file("bad.csv", `id,v\n1,${text}\n`), { columns: { v } }),
        readNdjson(client, folder.file("bad.ndjson", `{"v":${text}}\n`), { columns: { v } }),
      ];
      for (const table of tables) {
        assertMatch(String(await assertRejects(() => table.select({ v: "v::varchar" }).toArray())), pattern);
      }
    }
  });

  await t.step("and gives JavaScript no Date or number that lacks some", async () => {
    const table = readParquet(client, parquet).filter("id = 1");
    const casts = { us: "TIMESTAMP_MS", ns: "TIMESTAMP_MS", money: "DOUBLE", "[{a: amount}]": "DOUBLE" };
    for (const [value, rounded] of Object.entries(casts)) {
      const one = table.select({ v: value });
      const jobs = [one, one.toBag(), one.derive("x", "boolean", ["v"], () => true).select("x")];
      for (const job of jobs) {
        assertMatch(String(await assertRejects(() => job.toArray())), new RegExp(`VARCHAR.*${rounded}`));
      }
    }
    assertEquals(
      await table.select("clock", "fine", { ns: "ns::timestamp_ms", money: "money::double" }).toArray(),
      [{
        clock: 86_399_999_901_000n,
        fine: 3_723_000_000_011n,
        ns: new Date("2024-01-01T00:00:00.123Z"),
        money: 12345678901234568,
      }],
    );
  });

  await t.step("and drops none of a timestamp of 96 bits", async () => {
    const path = fileURLToPath(new URL("../testdata/int96.parquet", import.meta.url));
    const table = readParquet(client, path, { blockSize: 1 });
    assertEquals(await table.select({ us: "us::varchar" }).toArray(), [
      { us: "1969-12-31 23:59:59.999999" },
      { us: null },
      { us: "9999-12-31 23:59:59.999999" },
    ]);
    await assertRejects(() => table.select({ ns: "ns::varchar" }).toArray(), Error, '"instant(ns)"');
    const rows = bag.readParquet(client, path, { columns: { ns: "instant(ns)?" } });
    assertEquals(await rows.map(({ ns }) => ns?.epochNanoseconds).toArray(), [0n, undefined, 1n]);
  });

  await t.step("and a Bag drops none in the variants that DuckDB writes", async () => {
    const path = `${folder.path}/variant.parquet`;
    await reference.rows(
      `copy (select {t: timestamp '1970-01-01 00:00:00.000001'}::variant as v) to '${path}'`,
    );
    await assertRejects(() => bag.readParquet(client, path).count(), Error, '"instant(ns)"');
    const rows = await bag.readParquet(client, path, { columns: { v: { t: "timestamp(ns)" } } }).toArray();
    assertEquals(rows, [{ v: { t: 1000n } }]);
  });
});
