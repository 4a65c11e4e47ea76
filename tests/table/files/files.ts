/** The files of a Table: it reads the rows that a Bag reads, and writes what it can read back. */

import { assert, assertEquals, assertMatch, assertRejects, assertStringIncludes } from "@std/assert";
import { Buffer } from "node:buffer";
import { gzipSync } from "node:zlib";
import * as bag from "../../../bag.ts";
import {
  readCsv,
  type ReadCsvOptions,
  readNdjson,
  readParquet,
  type SkippedRows,
  sql,
} from "../../../table.ts";
import { startCluster } from "../../support/clusters/cluster.ts";
import { sharedCluster } from "../../support/clusters/shared_cluster.ts";
import { Folder } from "../../support/files/files.ts";
import { HAS_S3_SERVER, S3_CREDENTIALS, startS3Server } from "../../support/servers/s3_server.ts";
import { assertSameAs, assertSameRows, openReference } from "../../support/table/reference.ts";

/** Returns the rows and the skipped rows of a job, or the message of its error. */
async function outcomeOf(source: { toArray(options: bag.JobOptions): Promise<unknown[]> }): Promise<unknown> {
  let skipped: SkippedRows | undefined;
  return await source.toArray({ onSkipped: (rows) => skipped = rows })
    .then((rows) => ({ rows, skipped }), (error) => `${error.code}: ${error.message}`);
}

Deno.test("A Table reads CSV as a Bag does", async (t) => {
  using folder = new Folder();
  await using cluster = await sharedCluster();
  const { client } = cluster;
  let files = 0;
  const compare = async (
    content: string | Uint8Array,
    options: ReadCsvOptions = {},
    path = folder.file(`${files++}.csv`, content),
  ) => {
    const expected = await outcomeOf(bag.readCsv(client, path, options as never));
    assertEquals(
      await outcomeOf(readCsv(client, path, { ...options, inferTypes: false })),
      expected,
      Deno.inspect({ content, options }),
    );
  };

  await t.step("in the values that DuckDB would read otherwise", async () => {
    const values = {
      "bigint?": ["2.6", "1e3", "0x10", "1_000", "007", "1.0", "+5", "NA", '""', '"12"'],
      "number?": ["1_0", "9007199254740993", '"1,234.5"', "(3.75)", "1e400", "-0", "0.1e-7", "nan(1)", "inf"],
      "boolean?": ["yes", "2", "TRUE", "0", "null"],
      "date?": [
        "2023-02-29",
        "2000-02-29",
        "1900-02-29",
        "2024-01-31T10:00:00.123000",
        "2024-01-31 10:00:00+02",
        "epoch",
        "0001-01-01T23:59:59.5Z",
      ],
      "string?": [
        '""',
        " a ",
        ' "a"',
        '5" nail',
        '"a""b"',
        '"a" ',
        "\\N",
        "a\0b",
        '"two\nlines"',
        '"a\r\nb"',
      ],
    } as const;
    for (const [type, fields] of Object.entries(values)) {
      // Each file is a split, which DuckDB reads only if it is plain.
      const path = `${folder.path}/${type.slice(0, -1)}`;
      for (const [i, field] of fields.entries()) {
        folder.file(`${type.slice(0, -1)}/${i}.csv`, `id,v\n${i},${field}\n`);
      }
      await compare(type, { columns: { id: "number", v: type as never }, badRows: "skip" }, path);
    }
    await compare("a,b\n1,2\n2.6,3\n", { columns: { a: "bigint" } });
  });

  await t.step("in the forms that files have", async () => {
    const forms = [
      "a,b\r\n1,x\r\n2,\r\n",
      "a,b\r1,x\r2,y",
      "\ufeffa;b\n1;x,y\n",
      "a\tb\n\tx\n \t \n",
      'a,b\n1,x\n,\n\n"",""\n\u00a0,\n2,y\n',
      "a,b\n1,x\na,b\n2,y\n",
      'a,b\n1,x\n"a", b\n',
      "a,b\n1,x,\n2,y\n",
      "a,b\n1,x\n2\n",
      "a,b,\n1,x,\n2,y,z\n",
      "a, b\n1, x\n",
      "a,b\n\ufeff1,x\n#2,y\n",
      'a,b\n1,"x\n2,y"\n',
      'a,b\n1,"x\n',
      "a\n1\n\n2\n",
      "a,b\n1,x\n\x1a",
      gzipSync("a,b\n1,x\n"),
      new Uint8Array([...new TextEncoder().encode("a,b\n1,x\n2,"), 0xe9, 10]),
    ];
    for (const form of forms) await compare(form);
    await compare(forms.at(-1) ?? "", { encoding: "windows-1252" });
    await compare(Uint8Array.of(...new TextEncoder().encode("a,b\n1,x\n"), 0xa0, 44, 10), {
      encoding: "latin1",
    });
    await compare("a,b\n1,x\n#2,y\n", { comment: "#" });
    await compare("größe,€\n1,x\ngröße,\u2003€\n");
    for (let code = 0; code <= 0xffff; code++) {
      const space = String.fromCharCode(code);
      if (space.trim() === "") folder.file(`spaces/${code}.csv`, `a,b\n1,à\n${space},${space}\n`);
    }
    await compare("", { badRows: "skip" }, `${folder.path}/spaces`);
    await compare("a;b\n1,5;x\n1.250;y\n", { columns: { a: "number" } });
    await compare("a,b\n-999,NA\n", { columns: { a: "number?", b: "string?" }, nulls: ["-999", "NA"] });
    await compare("a,b\n2024-02-03,x\n", { columns: { a: "date" }, dateFormat: "YYYY-DD-MM" });
    await compare("1,x\n", { header: ["a", "b"] });
  });

  await t.step("in blocks, folders and several files", async () => {
    const lines = Array.from(
      { length: 400 },
      (_, i) => i % 150 === 149 ? `${i},"two\nlines"` : i === 333 ? "bad,row" : `${i},"x,${i}"`,
    );
    for (const badRows of ["skip", "error"] as const) {
      await compare(`id,text\n${lines.join("\n")}`, {
        columns: { id: "number", text: "string" },
        blockSize: 700,
        badRows,
      });
    }
    folder.file("hive/year=2023/a.csv", "v,w\n1,2\n");
    folder.file("hive/year=2024/city=O'Hare/b.csv", "W,v,x\n3,4,5\n");
    await compare("", { includePath: true }, `${folder.path}/hive`);
    await compare("", { columns: { Year: "number", x: "bigint?", city: "string?" } }, `${folder.path}/hive`);
    const empty = readCsv(client, folder.file("empty.csv", "a,b\n"));
    assertEquals([await empty.schema(), await empty.count()], [{ a: "VARCHAR", b: "VARCHAR" }, 0]);
  });
});

Deno.test("A Table reads NDJSON in the declared types, and rounds nothing", async () => {
  using folder = new Folder();
  await using cluster = await sharedCluster();
  const columns = { n: "bigint", s: "string?", at: "date?", l: "number[]?", year: "string" } as const;
  const row = { n: 1n, s: null, at: null, l: null, year: "2024" };
  const good = {
    '{"n":1}': row,
    '{"x": {"n": [2, {}]}, "N": 5, "n": 1, "l": [0.5, 1e3], "s": null}': { ...row, l: [0.5, 1000] },
    '{"n":9007199254740993,"s":"\\u00e9\\n\\ud83d\\ude00"}': { ...row, n: 9007199254740993n, s: "é\n😀" },
    '{"n":2,"n":1}': row,
    '{"\\u006e":1.0}': row,
    '{"n":1,"at":"2024-01-31T10:00:00.5Z"}': { ...row, at: new Date("2024-01-31T10:00:00.5Z") },
    '{"n":1,"at":"2024-01-31T10:00:00+02:00","year":"own"}': {
      ...row,
      at: new Date("2024-01-31T08:00Z"),
      year: "own",
    },
  };
  const bad = [
    '{"n":2.6}',
    '{"n":"1"}',
    '{"s":"a"}',
    '{"n":1,"s":5}',
    '{"n":1,}',
    "[1]",
    "null",
    '{"n":1,"l":[null]}',
    '{"n":1,"s":"\\ud800"}',
    '{"n":1,"at":"soon"}',
  ];
  for (const [i, line] of [...Object.keys(good), ...bad].entries()) {
    folder.file(`year=2024/${100 + i}.ndjson`, `${line}\n`);
  }
  const read = (path: string, badRows?: "skip") =>
    readNdjson(cluster.client, path, { columns, badRows, blockSize: 1000 });
  const { rows, skipped } = await outcomeOf(read(folder.path, "skip")) as {
    rows: unknown[];
    skipped: SkippedRows;
  };
  assertEquals([rows, skipped.count], [Object.values(good), bad.length]);
  assertMatch(skipped.first, /107.ndjson, line 1: the column "n" has the type bigint/);
  const missing = folder.file("year=2025/a.ndjson", '{"n":1}\n{"s":"a"}\n');
  assertMatch(
    await outcomeOf(read(missing)) as string,
    /^BAD_FILE: .*a.ndjson, line 2: the row has no property "n"/,
  );
});

Deno.test("A Table gives NDJSON the columns of its folders", async (t) => {
  using folder = new Folder();
  await using cluster = await sharedCluster();
  const read = (path: string) => readNdjson(cluster.client, path, { columns: { n: "int32", year: "int32" } });

  await t.step("but a filter finds a row that has its own value", async () => {
    const path = folder.file("year=2024/a.ndjson", '{"n":1,"year":2023}\n{"n":2}\n');
    assertEquals(await read(path).filter("year = 2023").toArray(), [{ n: 1, year: 2023 }]);
  });

  await t.step("and does not round them", async () => {
    const path = folder.file("year=2.6/a.ndjson", '{"n":1}\n');
    await assertRejects(() => read(path).toArray(), Error, 'in the folder "year" is not an integer');
  });

  await t.step("and does not take null for an empty string", async () => {
    const path = folder.file("city=__HIVE_DEFAULT_PARTITION__/a.ndjson", '{"n":1}\n');
    const cities = (city: "string" | "string?") => readNdjson(cluster.client, path, { columns: { city } });
    assertEquals(await cities("string?").toArray(), [{ city: null }]);
    await assertRejects(() => cities("string").toArray(), Error, 'in the folder "city" is null');
  });

  await t.step("and does not parse their text as JSON", async () => {
    const path = folder.file("zip=1e3/a.ndjson", '{"n":1}\n');
    const table = readNdjson(cluster.client, path, { columns: { n: "int32", zip: "json" } });
    assertEquals(await table.toArray(), [{ n: 1, zip: "1e3" }]);
  });
});

const TYPED =
  `select i::integer as int, i::ubigint as big, (i / 8)::decimal(20,3) as decimal, (i / 3)::float as float,
  'é=' || i as text, date '1969-12-30' + int as day,
  timestamp '1969-12-31 23:59:59.999' + to_milliseconds(i) as moment,
  time '01:02:03.000004' as time, [i, null] as list, {a: i, b: {c: day}} as struct, map {day: decimal} as map,
  '{"a": 9007199254740993}'::json as json, {j: json} as nested, '00000000-0000-0000-0000-000000000001'::uuid as uuid,
  i % 2 = 0 as even, null::varchar as nothing from range(5) t(i)`;

/**
 * A file of pyarrow with `write_page_checksum`: a column `n` of 1000, 2000 and 3000, each in its own page.
 */
const WITH_CHECKSUMS =
  "UEFSMRUGFQwVDBXThcDxBUwVAhUAFQIVABUEFQASHAAAAAIB6AMAABUGFQwVDBX35/PYA0wVAhUAFQIVABUEFQASHAAAAAIB" +
  "0AcAABUGFQwVDBWYgs3fAkwVAhUAFQIVABUEFQASHAAAAAIBuAsAABUEGSw1ABgGc2NoZW1hFQIAFQIlAhgBbgAWBhkcGRwm" +
  "ABwVAhklBgAZGAFuFQAWBhbYARbYASYISRwVABUAFQYAPCkGGSYABgAAABbYARYGJggW2AEAKCBwYXJxdWV0LWNwcC1hcnJv" +
  "dyB2ZXJzaW9uIDI3LjAuMBkcHAAAAH4AAABQQVIx";

Deno.test("A Table reads and writes Parquet", async (t) => {
  using folder = new Folder();
  using reference = await openReference();
  await using cluster = await startCluster();
  const { client } = cluster;
  const write = async (name: string, query: string, options = "") => {
    const path = folder.file(name, "");
    await reference.rows(`copy (${query}) to '${path.replaceAll("'", "''")}' (format parquet${options})`);
    return path;
  };
  const typed = await write("typed.parquet", TYPED);

  await t.step("with the values that a Bag gives", async () => {
    const path = await write(
      "it's [a] b*\\.parquet",
      `select *, 'a'::blob as blob, interval '1 month 2 days 3 ms' as span from (${TYPED})`,
    );
    await write("it's a bc\\.parquet", "select 1 as other");
    assertEquals(await readParquet(client, path).toArray(), await bag.readParquet(client, path).toArray());
  });

  await t.step("but not a page that differs from its checksum", async () => {
    const bytes = Buffer.from(WITH_CHECKSUMS, "base64");
    const rows = [{ n: 1000 }, { n: 2000 }, { n: 3000 }];
    // The second name is read from a temporary copy, as the files of a store are.
    const names = ["checked.parquet", "checked [1].parquet"];
    for (const name of names) {
      assertEquals(await readParquet(client, folder.file(name, bytes)).toArray(), rows);
    }
    bytes.writeInt32LE(3001, bytes.indexOf(new Uint8Array(Int32Array.of(3000).buffer)));
    for (const name of names) {
      const path = folder.file(name, bytes);
      const outcome = String(await outcomeOf(readParquet(client, path)));
      assertMatch(outcome, /^BAD_FILE: .*"n".*does not match its checksum/);
      assertStringIncludes(outcome, path);
    }
  });

  await t.step("with one type for a column in all files", async () => {
    await write(
      "mixed/1.parquet",
      "select 16777217 as a, 1.5::decimal(4,1) as d, null::varchar as e, {x: 1} as s",
    );
    await write(
      "mixed/2.parquet",
      "select 2.625::float as A, 1.125::decimal(9,3) as d, 5 as e, {y: 2, x: 3} as s, 'new' as n",
    );
    const path = `${folder.path}/mixed`;
    assertEquals(await readParquet(client, path).toArray(), await bag.readParquet(client, path).toArray());
    await write("mixed/3.parquet", "select 'text' as a");
    await assertRejects(() => readParquet(client, path).count(), Error, 'the column "a" has the type string');
    const twice = await write("twice.parquet", "select 1 as file_row_number");
    await assertRejects(() => readParquet(client, twice).count(), Error, "as a Bag");
    const empty = readParquet(client, await write("empty.parquet", "select 1 as a limit 0"));
    assertEquals([await empty.schema(), await empty.toArray()], [{ a: "INTEGER" }, []]);
  });

  await t.step("and keeps the fractions of one file beside the wide decimals of another", async () => {
    await write("scales/1.parquet", "select 7::decimal(38,0) as d, [1.5::decimal(38,2)] as l");
    await write("scales/2.parquet", "select 1.25::decimal(10,2) as d, [1.2345::decimal(38,10)] as l");
    assertEquals(await readParquet(client, `${folder.path}/scales`).toArray(), [
      { d: 7, l: [1.5] },
      { d: 1.25, l: [1.2345] },
    ]);
  });

  await t.step("and rounds no integer because another file has doubles", async () => {
    const table = readParquet(client, `${folder.path}/ids`);
    await write("ids/1.parquet", "select 1e300 as id");
    await write("ids/2.parquet", "select 9007199254740991 as id");
    assertEquals(await table.toArray(), [{ id: 1e300 }, { id: 9007199254740991 }]);
    await write("ids/3.parquet", "select 9007199254740993 as id");
    await assertRejects(
      () => table.toArray(),
      Error,
      '3.parquet: an integer in the column "id" would be rounded',
    );
  });

  await t.step("not even inside a list or a struct", async () => {
    const table = readParquet(client, `${folder.path}/nested`);
    await write("nested/1.parquet", "select {ids: [0.5::double], name: 'a'} as s");
    await write("nested/2.parquet", "select {ids: [9007199254740991, null]} as s");
    assertEquals(await table.toArray(), [
      { s: { ids: [0.5], name: "a" } },
      { s: { ids: [9007199254740991, null], name: null } },
    ]);
    for (const id of ["9007199254740993", "9223372036854775807"]) {
      await write("nested/3.parquet", `select {ids: [${id}]} as s`);
      await assertRejects(() => table.toArray(), Error, '3.parquet: an integer in the column "s" would be');
    }
  });

  await t.step("nor a decimal", async () => {
    const path = `${folder.path}/decimals`;
    await write("decimals/1.parquet", "select 0.5::double as d, {id: 1::bigint, d: 0.5::double} as s");
    await write("decimals/2.parquet", "select 2.30000000000000000000 as d, {id: 2::bigint, d: d} as s");
    assertEquals(await readParquet(client, path).toArray(), await bag.readParquet(client, path).toArray());
    for (const columns of ["2.49999999999999999999 as d", "{d: 2.49999999999999999999} as s"]) {
      await write("decimals/3.parquet", `select ${columns}`);
      await assertRejects(
        () => readParquet(client, path).toArray(),
        Error,
        "3.parquet: a decimal in the column",
      );
      await assertRejects(() => bag.readParquet(client, path).toArray(), Error, "would be rounded");
    }
    await write("decimals/3.parquet", "select 9007199254740993::decimal(38,0) as d");
    await assertRejects(
      () => readParquet(client, path).toArray(),
      Error,
      '3.parquet: an integer in the column "d" would be rounded',
    );
  });

  await t.step("nor the value of a folder, if other files store its column", async () => {
    const path = `${folder.path}/moved`;
    await write("moved/old.parquet", "select 1 as n, 2023 as year, 1 as size, date '2024-01-01' as day");
    await write("moved/year=2024/size=2.6/day=2024-01-02T10%3A00%3A00/new.parquet", "select 2 as n");
    const table = readParquet(client, path);
    assertEquals(await table.toArray(), await bag.readParquet(client, path).toArray());
    assertEquals(await table.schema(), { n: "INTEGER", year: "INTEGER", size: "DOUBLE", day: "TIMESTAMP" });
  });

  await t.step("with the fields that a Bag gives a struct, or not at all", async () => {
    const path = `${folder.path}/fields`;
    await write("fields/1.parquet", "select 1 as n, [{userId: 1}] as users");
    await write("fields/2.parquet", "select 2 as n, [{userid: 2}] as users");
    const table = readParquet(client, path);
    assertEquals(await table.filter("n > 0").toArray(), await bag.readParquet(client, path).toArray());
    await write("fields/3.parquet", "select 3 as n, [{user_id: 3}] as users");
    await assertRejects(() => table.toArray(), TypeError, 'the column "users" has fields whose names');
    assertEquals(await table.select("n").toArray(), [{ n: 1 }, { n: 2 }, { n: 3 }]);
  });

  await t.step("and only the folders and columns that a job needs", async () => {
    const path = `${folder.path}/hive`;
    await reference.rows(
      `copy (select i, 'x' as s, 2020 + i % 3 as year, date '2024-01-01' + (i % 2)::int as day from range(12) t(i)) to '${path}' (format parquet, partition_by (year, day))`,
    );
    const names = readParquet(client, typed).select({ i: "int" });
    const table = readParquet(client, path).withColumns({ j: "i + 1" }).join(names, "i").filter(
      "year > 2020 and j > 0",
    ).filter("day(day) = 1").select("j");
    assertStringIncludes(await table.explain(), "2 of 6 files; columns [i, year, day]");
    await assertSameAs(
      table,
      reference,
      `select i + 1 as j from '${path}/*/*/*.parquet' where i < 5 and year > 2020 and day(day) = 1`,
    );
    const limited = readParquet(client, path).limit(1);
    assertStringIncludes(await limited.filter("year = 2021").explain(), "6 of 6 files");
    const next = readParquet(client, path).withColumns({ year: "year + 1" }).filter("year = 2021");
    await assertSameAs(next.select("i"), reference, "select i from range(0, 12, 3) t(i)");
    assertEquals(await readParquet(client, path).filter("year = 0").count(), 0);
  });

  await t.step("and checks a repeated query against its files and values of today", async () => {
    const path = `${folder.path}/repeated`;
    const write = (year: number, value: string) => {
      Deno.mkdirSync(`${path}/year=${year}`, { recursive: true });
      return reference.rows(`copy (select ${value} as n) to '${path}/year=${year}/a.parquet'`);
    };
    const plus = (term: number) =>
      readParquet(client, path).filter("year::integer > 1").select({ n: sql`n + ${term}` });
    await write(2, "1");
    assertEquals(await plus(1).toArray(), [{ n: 2 }]);
    await write(1, "10");
    await write(3, "100");
    assertStringIncludes(await plus(1).explain(), "2 of 3 files");
    assertEquals(await plus(1).toArray(), [{ n: 2 }, { n: 101 }]);
    assertEquals([await plus(1).schema(), await plus(0.5).schema()], [{ n: "INTEGER" }, { n: "DOUBLE" }]);
    await write(3, "100::bigint");
    assertEquals(await plus(1).schema(), { n: "BIGINT" });
  });

  await t.step("but not a file that changes during the job", async () => {
    const path = await write("changing.parquet", "from range(10)");
    const touching = readParquet(client, path).derive(
      "x",
      "number",
      [],
      () => (Deno.utimeSync(path, 1, 1), 1),
    );
    await assertRejects(() => touching.toArray(), Error, "changed");
  });

  await t.step("without changing a type", async () => {
    const table = readParquet(client, typed);
    const { files, rows } = await table.writeParquet(`${folder.path}/copy`);
    assertEquals([files, rows], [[`${folder.path}/copy/part-00000.parquet`], 5]);
    await assertSameAs(
      readParquet(client, `${folder.path}/copy`).select("decimal", "day", "moment", "list"),
      reference,
      `select decimal, day, moment, list from '${typed}'`,
    );
    const sum = `${folder.path}/sum.parquet`;
    await table.aggregate([], { sum: "sum(big + 9007199254740993)" }).writeParquet(sum, { singleFile: true });
    assertEquals(await reference.rows(`select sum::varchar as sum from '${sum}'`), [{
      sum: "45035996273704975",
    }]);
    await assertRejects(
      () => table.select({ i: "interval 1 microsecond" }).writeParquet(sum),
      TypeError,
      "can't hold the type INTERVAL",
    );
  });

  await t.step("as text with all digits, as folders, and as one sorted file", async () => {
    const table = readParquet(client, typed).filter("int = 2").select("day", "moment", "list", {
      d: "-12345678901234567.891",
      f: "'=1'",
    });
    const textOf = async (written: Promise<bag.Written>) =>
      await Deno.readTextFile((await written).files[0] ?? "");
    assertEquals(
      await textOf(table.writeCsv(`${folder.path}/csv`)),
      `day,moment,list,d,f\n1970-01-01,1970-01-01T00:00:00.001Z,"[2,null]",-12345678901234567.891,'=1\n`,
    );
    assertEquals(
      await textOf(table.select("d", "day").writeNdjson(`${folder.path}/json`)),
      '{"d":-12345678901234567.891,"day":"1970-01-01"}\n',
    );
    assertEquals(
      await textOf(table.limit(0).writeCsv(`${folder.path}/none.csv`, { singleFile: true })),
      "day,moment,list,d,f\n",
    );

    const keyed = readParquet(client, typed).select("day", "big", {
      city: "['a/b', 'NULL', null][int % 3 + 1]",
    });
    await keyed.writeParquet(`${folder.path}/folders`, { partitionBy: ["city", "day"] });
    assertSameRows(
      await readParquet(client, `${folder.path}/folders`).select("day", "big", "city").toArray(),
      await keyed.toArray(),
    );
    const sorted = keyed.sort({ big: "desc" }, { partitions: 3 }).select("big");
    assertEquals(
      await textOf(sorted.writeCsv(`${folder.path}/one.csv`, { singleFile: true })),
      "big\n4\n3\n2\n1\n0\n",
    );
  });

  await t.step("and deletes other formats and partitions only if told so", async () => {
    const [out, partitionBy] = [`${folder.path}/days`, ["day"]];
    const day = (name: string, n: number) =>
      readParquet(client, typed).limit(1).select({ day: `'${name}'`, n: `${n}` });
    await day("mon", 1).writeParquet(out, { partitionBy });
    await assertRejects(() => day("tue", 2).writeParquet(out, { partitionBy }), TypeError, "delete day=mon/");
    await assertRejects(() => day("mon", 2).writeCsv(out, { partitionBy }), TypeError, "another format");
    for (const table of [day("tue", 2), day("tue", 3), day("wed", 4).limit(0)]) {
      await table.writeParquet(out, { partitionBy, overwrite: "partitions" });
    }
    assertEquals(await reference.rows(`select day, n from '${out}/**/*.parquet' order by n`), [
      { day: "mon", n: 1 },
      { day: "tue", n: 3 },
    ]);
    // An output without rows has no partition to protect.
    await day("wed", 4).limit(0).writeParquet(out, { partitionBy, overwrite: true });
    await day("thu", 5).writeParquet(out, { partitionBy });
    assertSameRows(await readParquet(client, out).toArray(), [{ n: 5, day: "thu" }]);
  });

  await t.step("and keeps the earlier output if a job fails", async () => {
    const failing = readParquet(client, typed).withColumns({ n: "text::integer" });
    await assertRejects(() => failing.writeParquet(`${folder.path}/copy`), Error, "Conversion Error");
    assertEquals(await readParquet(client, `${folder.path}/copy`).count(), 5);
    await assertRejects(
      () => readParquet(client, `${folder.path}/copy`).writeParquet(`${folder.path}/copy`),
      Error,
      "reads",
    );
  });

  await t.step({
    name: "in S3",
    ignore: !HAS_S3_SERVER,
    async fn() {
      const path = await write(
        "s3/bucket/in.parquet",
        "select i, md5(i::varchar) as text, 'k' || i % 9 as k from range(60000) t(i)",
        ", row_group_size 20000",
      );
      await using server = await startS3Server(`${folder.path}/s3`);
      await using restore = new AsyncDisposableStack();
      for (const [name, value] of Object.entries(S3_CREDENTIALS)) {
        const before = Deno.env.get(name);
        Deno.env.set(name, value);
        restore.defer(() => before === undefined ? Deno.env.delete(name) : Deno.env.set(name, before));
      }
      const s3 = { endpoint: server.endpoint };
      const table = readParquet(client, "s3://bucket/in.parquet", { s3, blockSize: 1 }).filter("k = 'k3'")
        .select("i");
      assert((await table.writeParquet("s3://bucket/out", { s3 })).files.length > 1);
      await assertSameAs(
        readParquet(client, "s3://bucket/out", { s3 }),
        reference,
        `select i from '${path}' where k = 'k3'`,
      );
    },
  });
});
