/** The types that a Table infers for CSV and NDJSON: those of DuckDB, unless that would change a value. */

import { assertEquals, assertMatch, assertRejects, assertStringIncludes, assertThrows } from "@std/assert";
import { gzipSync } from "node:zlib";
import * as bag from "../../../bag.ts";
import { tableSourceOf } from "../../../collections/formats/options.ts";
import { planSplits } from "../../../collections/formats/read.ts";
import { query, readCsv, readNdjson, sql, type Table } from "../../../table.ts";
import { sharedCluster } from "../../support/clusters/shared_cluster.ts";
import { Folder } from "../../support/files/files.ts";
import { assertSameAs, openReference } from "../../support/table/reference.ts";

/** With this, the sample is the start of a file, and its end is in another partition. */
const SMALL = { sampleSize: 1, blockSize: 60_000 };
const ROWS = 700;
const PAD = "x".repeat(100);

function lines(count: number, lineOf: (i: number) => string): string {
  return Array.from({ length: count }, (_, i) => `${lineOf(i)}\n`).join("");
}

/** Returns the type of each column, followed by its values as text. */
async function columnsOf(table: Table): Promise<Record<string, unknown[]>> {
  const types = Object.entries(await table.schema());
  const rows = await table.select(Object.fromEntries(types.map(([name]) => [name, `"${name}"::varchar`])))
    .toArray();
  return Object.fromEntries(types.map(([name, type]) => [name, [type, ...rows.map((row) => row[name])]]));
}

async function refusalOf(table: Table): Promise<string> {
  const error = await assertRejects(() => table.toArray(), Error);
  assertEquals((error as { code?: string }).code, "BAD_FILE", error.message);
  return error.message;
}

/** Returns the option that a message advises. */
function cureIn(message: string): object {
  return { types: JSON.parse(/\{ types: (\{.*?\}) \}/.exec(message)?.[1] ?? "") };
}

Deno.test("A Table infers types", async (t) => {
  using folder = new Folder();
  using reference = await openReference();
  await using cluster = await sharedCluster();
  const { client } = cluster;
  let files = 0;
  const file = (content: string) => folder.file(`${files++}.txt`, content);
  /** Writes columns that are given as a type, and then each field with its value if that reads otherwise. */
  const assertColumns = async (
    format: "csv" | "ndjson",
    columns: Record<string, [type: string, ...fields: (string | [string, string | null])[]]>,
  ) => {
    const cells = (row: number, part: 0 | 1) =>
      Object.values(columns).map(([, ...fields]) => fields[row] ?? "").map((one) =>
        Array.isArray(one) ? one[part] : one
      );
    const names = Object.keys(columns);
    const table = format === "csv"
      ? readCsv(client, file(`${names}\n${cells(0, 0)}\n${cells(1, 0)}\n`))
      : readNdjson(client, file(lines(2, (row) => `{${cells(row, 0).map((v, i) => `"${names[i]}":${v}`)}}`)));
    const expected = names.map((name, i) => [name, [columns[name]?.[0], cells(0, 1)[i], cells(1, 1)[i]]]);
    assertEquals(await columnsOf(table), Object.fromEntries(expected));
  };

  await t.step("as DuckDB does, in several files, folders and partitions", async () => {
    const rows = `select i as id, i / 7 as ratio, nullif(i % 5, 0) as few, i % 2 = 0 as even,
      date '2024-01-01' + (i % 400)::int as day, timestamp '2024-01-01' + to_seconds(i * 999) as moment,
      lpad(i::varchar, 5, '0') as zip, nullif('a, ' || i % 4, 'a, 0') as text, 2020 + i % 3 as year
      from range(1500) t(i)`;
    const nested = `select *, [few, id] as list, {a: ratio, b: [{c: day}]} as struct from (${rows})`;
    for (const [format, read, source] of [["csv", readCsv, rows], ["json", readNdjson, nested]] as const) {
      const path = `${folder.path}/${format}`;
      await reference.rows(`copy (${source}) to '${path}' (format ${format}, partition_by (year))`);
      const table = read(client, path, { blockSize: 30_000 });
      await assertSameAs(table, reference, `from read_${format}('${path}/*/*')`);
      await assertSameAs(
        query(client, sql`select year, max(id) as id, count(few) as few from ${table} group by 1`),
        reference,
        `select year, max(id) as id, count(few) as few from (${rows}) group by 1`,
      );
      assertEquals(await table.count(), 1500);
    }
  });

  await t.step("that change no value of CSV", () =>
    assertColumns("csv", {
      zeros: ["VARCHAR", "7", "007"],
      phone: ["VARCHAR", "+4712345678", "+1"],
      change: ["DOUBLE", ["+0.5", "0.5"], "-0.5"],
      id: ["VARCHAR", "1", "12345678901234567890"],
      round_id: ["VARCHAR", "10000000000000000000", "1"],
      hex: ["VARCHAR", "0x10", "1_000"],
      large: ["BIGINT", "9223372036854775807", "-9007199254740993"],
      printed: ["DOUBLE", "0.30000000000000004", ["1.000000000000000056e-01", "0.1"]],
      long: ["DECIMAL(38,20)", "0.12345678901234567891", ["2", "2.00000000000000000000"]],
      both: [
        "DECIMAL(38,18)",
        ["9007199254740993", `9007199254740993.${"0".repeat(18)}`],
        ["0.5", "0.5".padEnd(20, "0")],
      ],
      extreme: ["VARCHAR", "1e400", "1e-400"],
      grouped: ["DOUBLE", ['"1,234,567"', "1234567.0"], ['"1,234.5"', "1234.5"]],
      missing: ["BIGINT", ["NA", null], "1"],
      country: ["VARCHAR", "NA", ["", null]],
      answer: ["VARCHAR", "NO", "F"],
      truth: ["BOOLEAN", ["True", "true"], ["FALSE", "false"]],
      no_day: ["VARCHAR", "2024-01-31", "2023-02-29"],
      moment: [
        "TIMESTAMP",
        ["31.01.2024", "2024-01-31 00:00:00"],
        ["2024-01-31T10:00+02:00", "2024-01-31 08:00:00"],
      ],
      nanos: ["TIMESTAMP_NS", "2024-01-31 10:00:00", "2024-01-31 10:00:00.123456789"],
      clock: ["TIME", ["1:45 PM", "13:45:00"], "10:00:00.000001"],
    }));

  await t.step("that change no value of NDJSON", () =>
    assertColumns("ndjson", {
      digits: ["VARCHAR", ['"7"', "7"], ['"8"', "8"]],
      id: ["VARCHAR", "1", "12345678901234567890"],
      large: ["BIGINT", "9223372036854775807", ["null", null]],
      whole: ["DOUBLE", "1.0", "2.0"],
      long: ["DECIMAL(38,20)", "0.12345678901234567891", ["2", "2.00000000000000000000"]],
      title: ["VARCHAR", "1776", ['"Alien"', "Alien"]],
      flag: ["VARCHAR", "true", "NaN"],
      tags: ["VARCHAR[]", "[]", ['["a",1]', "[a, 1]"]],
      mixed: ["JSON", "[1]", '"a"'],
      us_day: ["VARCHAR", ['"01/02/2024"', "01/02/2024"], ['"2024-01-02"', "2024-01-02"]],
      cased: ["JSON", '{"a":1}', '{"A":2}'],
      list: ["DOUBLE[]", "[]", ["[1,0.5]", "[1.0, 0.5]"]],
    }));

  await t.step("and fails at a later value that does not fit, with a cure that works", async () => {
    const cases = {
      csv: [
        ...["1.5", "007", "0x10", "12345678901234567890"].map((late) => ["1", late]),
        ...["9007199254740993", "90071992547409.93", "01.5"].map((late) => ["1.5", late]),
        ["true", "1"],
        ["2024-01-31", "2024-01-31 10:00:00"],
        ["2024-01-31 10:00:00", "2024-01-31 10:00:00.123456789"],
        ["", "9"],
      ],
      ndjson: [
        ["1", "1.5"],
        ["1.5", "0.1234567890123456789"],
        ["null", "9"],
        ["1", "12345678901234567890"],
        ['"a"', "[9]"],
        ["[1]", "[1.5]"],
        ['{"a":1}', '{"a":1,"b":2}'],
      ],
    };
    for (const [format, pairs] of Object.entries(cases)) {
      for (const [early, late] of pairs) {
        const lineOf = (i: number) => {
          const value = i < ROWS ? early : late;
          return format === "csv" ? `${i},${PAD},${value}` : `{"id":${i},"pad":"${PAD}","v":${value}}`;
        };
        const path = file((format === "csv" ? "id,pad,v\n" : "\n") + lines(ROWS + 1, lineOf));
        const read = (more = {}) =>
          (format === "csv" ? readCsv : readNdjson)(client, path, { ...SMALL, badRows: "skip", ...more });
        const message = await refusalOf(read().aggregate([], { v: "count(v)" }));
        assertMatch(message, new RegExp(`${path}, line ${ROWS + 2}: .* in the column "v"`));
        const [last] = await read(cureIn(message)).select("id", { v: "v::varchar" })
          .sort({ id: "desc" }, { limit: 1 }).toArray();
        assertEquals(String(last?.["v"]).replace(/(?<=\.\d*?)\.?0+$|\.0+$/, ""), late, message);
      }
    }
  });

  await t.step("and at a stray value among numbers or dates, which would make them text", async () => {
    for (const stray of ["$5", "5-", "+5", "#DIV/0!", "m2", "Total 2024", "2024-01-31"]) {
      const path = file(`id,v\n1,9\n2,100\n3,10\n${`4,${stray}\n`.repeat(5)}`);
      const message = await refusalOf(readCsv(client, path, { badRows: "skip" }));
      assertStringIncludes(message, `${path}, line 5: "${stray}" in the column "v"`);
    }
    const path = file("day,v\n31.01.2024,9\n15.02.2024,100\nTotal,-\n");
    assertMatch(await refusalOf(readCsv(client, path).select("day")), /line 4: "Total".*badRows: "skip"/);
    assertMatch(await refusalOf(readCsv(client, path).select("v")), /nulls: \["-"\]/);
    for (const cure of [{ nulls: ["-"] }, { types: { v: "bigint" }, badRows: "skip" }] as const) {
      assertEquals(await readCsv(client, path, cure).aggregate([], { v: "max(v)" }).toArray(), [{ v: 100n }]);
    }
    for (const stray of ['"n/a"', '"10"']) {
      const json = readNdjson(client, file(`{"v":9}\n{"v":100}\n{"v":${stray}}\n`));
      assertMatch(await refusalOf(json), /line 3: .* in the column "v"/);
    }
  });

  await t.step("but keeps codes and titles as text, though many are digits", async () => {
    const row = (i: number) => [
      i % 5 === 0 ? `C${i}` : i,
      i === 399 ? "00501" : 10_000 + i,
      i % 4 > 0 ? "1984" : ["Emma", "Ulysses"][i / 4 % 2],
    ];
    const table = readCsv(client, file(`invoice,zip,title\n${lines(400, (i) => row(i).join())}`));
    assertEquals(await table.schema(), { invoice: "VARCHAR", zip: "VARCHAR", title: "VARCHAR" });
  });

  await t.step(
    "and does not fail for a column that the job leaves out, or a value in the sample",
    async () => {
      const path = file(`id,v,note\n${lines(50_000, (i) => i === 20_000 ? `${i},0.5,late` : `${i},1,`)}`);
      const small = readCsv(client, path, { sampleSize: 1 });
      assertEquals(await small.filter("note = 'late'").select("id").toArray(), [{ id: 20_000n }]);
      assertEquals((await small.schema())["v"], "BIGINT");
      assertEquals((await readCsv(client, path, { sampleSize: Infinity }).schema())["v"], "DOUBLE");
    },
  );

  await t.step("from the end of a large file, the last file, and each header", async () => {
    const large = file(`id,v\n${lines(200_000, (i) => i < 199_999 ? `${i},1` : `${i},0.5`)}`);
    assertEquals(await readCsv(client, large).schema(), { id: "BIGINT", v: "DOUBLE" });
    for (let i = 10; i < 30; i++) {
      const text = i === 13 ? "V,more\n1,2\n" : `v\n${lines(9000, () => i === 29 ? "0.5" : "1")}`;
      folder.file(`many/${i}.csv.gz`, gzipSync(text));
    }
    const table = readCsv(client, `${folder.path}/many`, { sampleSize: 2000 });
    assertEquals(await table.aggregate([], { v: "sum(v)", more: "sum(more)" }).toArray(), [
      { v: 18.5 * 9000 + 1, more: 2n },
    ]);
  });

  await t.step("from a web server, with and without ranges", async () => {
    const bytes = new TextEncoder().encode(`id,v\n${lines(3000, (i) => `${i}.5,${PAD}`)}`);
    await using server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, ({ url, headers }) => {
      const [, from, to] = /(\d+)-(\d*)/.exec(headers.get("range") ?? "") ?? [];
      if (from === undefined || url.endsWith("whole")) {
        return new Response(bytes, { headers: { etag: '"1"' } });
      }
      const part = bytes.slice(Number(from), Number(to || Infinity) + 1);
      const range = `bytes ${from}-${Number(from) + part.length - 1}/${bytes.length}`;
      return new Response(part, { status: 206, headers: { etag: '"1"', "content-range": range } });
    });
    for (const name of ["ranges", "whole"]) {
      const table = readCsv(client, `http://127.0.0.1:${server.addr.port}/${name}`, { sampleSize: 150_000 });
      assertEquals(await table.aggregate([], { id: "max(id)" }).toArray(), [{ id: 2999.5 }]);
    }
  });

  await t.step("and drops no property of NDJSON that the sample lacks", async () => {
    const path = file(`${lines(ROWS, (i) => `{"id":${i},"pad":"${PAD}"}`)}{"id":0,"late":2}\n`);
    const message = await refusalOf(readNdjson(client, path, { ...SMALL, badRows: "skip" }));
    assertMatch(message, new RegExp(`line ${ROWS + 1}: .*"late"`));
    const cured = readNdjson(client, path, { ...SMALL, ...cureIn(message) });
    assertEquals(await cured.filter("late > 0").toArray(), [{ id: 0n, pad: null, late: 2n }]);
    assertMatch(await refusalOf(readNdjson(client, file("[1]\n"))), /line 1: .*not an object/);
  });

  await t.step("and refuses what has two readings", async () => {
    const cases: [string, RegExp, object, unknown][] = [
      ["id,v\n1,01/02/2024\n", /dateFormat/, { dateFormat: "DD/MM/YYYY" }, new Date("2024-02-01")],
      ["id;v\n1;1.250\n", /could be 1.25 or 1250/, { decimal: "," }, 1250],
      ['id,v\n1,"1,2"\n', /number or text/, { decimal: "," }, 1.2],
      ["id,v\n1,912 345 678\n", /number or text/, { types: { v: "string" } }, "912 345 678"],
      ["id,v\n1,192.168.100.200\n", /number or text/, { types: { v: "string" } }, "192.168.100.200"],
    ];
    for (const [text, reason, options, v] of cases) {
      const path = file(text);
      assertMatch(await refusalOf(readCsv(client, path, { badRows: "skip" })), reason);
      assertEquals(await readCsv(client, path, options).toArray(), [{ id: 1n, v }]);
    }
    const days = file("a,b\n01/31/2024,2024-01-31\n");
    const day = new Date("2024-01-31");
    assertEquals(await readCsv(client, days, { dateFormat: "MM/DD/YYYY" }).toArray(), [{ a: day, b: day }]);
    assertMatch(await refusalOf(readCsv(client, days, { dateFormat: "DD/MM/YYYY" })), /DD\/MM\/YYYY/);
  });

  await t.step("with the decimal separator of each file", async () => {
    folder.file("locales/a.csv", ",net\n0,1.5\n");
    folder.file("locales/b.csv", "\ufeff;Net\r\n1;1.234,5\r\n2;1.250\r\n");
    assertEquals(await columnsOf(readCsv(client, `${folder.path}/locales`)), {
      column0: ["BIGINT", "0", "1", "2"],
      net: ["DOUBLE", "1.5", "1234.5", "1250.0"],
    });
  });

  await t.step(
    "and keeps rows of empty fields, but not those that a spreadsheet leaves at the end",
    async () => {
      const text = `a,b\r\n1,2\r\n${",\r\n".repeat(50)}3,4\r\n${",\r\n".repeat(50)}`;
      for (const path of [file(text), folder.file("rows.csv.gz", gzipSync(text))]) {
        for (const blockSize of [undefined, 40]) {
          assertEquals(await readCsv(client, path, { blockSize }).count(), 52);
        }
      }
      const written = `${folder.path}/nulls`;
      await query(client, "from (values (1, 2), (null, null))").writeCsv(written);
      assertEquals(await readCsv(client, written).count(), 2);
    },
  );

  await t.step("except for the columns in types, or with inferTypes: false", async () => {
    const path = folder.file("shop=7/a.csv", "ZIP,net,n\n1010,1.5,1\n,,\n,2,\n");
    const types = { zip: "string", net: "decimal(9,2)", shop: "int32" } as const;
    assertEquals(await columnsOf(readCsv(client, path, { types })), {
      zip: ["VARCHAR", "1010", null, null],
      net: ["DECIMAL(9,2)", "1.50", null, "2.00"],
      n: ["BIGINT", "1", null, null],
      shop: ["INTEGER", "7", "7", "7"],
    });
    assertEquals(
      await readCsv(client, path, { inferTypes: false }).toArray(),
      await bag.readCsv(client, path).toArray(),
    );
    assertMatch(await refusalOf(readCsv(client, path, { types: { zap: "string" } })), /no column "zap"/);
    assertThrows(() => readCsv(client, path, { types, columns: types }), TypeError, "either");
    assertThrows(() => readCsv(client, path, { types: { zip: "json" as never } }), TypeError, "types");
  });
});

Deno.test("The sample of a cancelled job is read no further", async () => {
  using folder = new Folder();
  const path = folder.file("a.csv", `id,pad\n${lines(20_000, (i) => `${i},${PAD}`)}`);
  let checks = 0;
  const check = () => {
    if (++checks === 3) throw new Error("cancelled");
  };
  const source = tableSourceOf("csv", path, { sampleSize: Infinity });
  await assertRejects(() => planSplits(source, check), Error, "cancelled");
});
