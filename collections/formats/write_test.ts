import { assertEquals, assertRejects } from "@std/assert";
import { Folder, readRows, readSplits, writeRows } from "../../tests/support/files/files.ts";
import { BadFileError } from "./common/reader.ts";

const columns = { s: "string?", n: "number?", i: "bigint?", b: "boolean?", d: "date?" } as const;
const ROWS = [
  { s: null, n: null, i: null, b: null, d: null },
  { s: ' a "b",\r\n😀;', n: -0.1, i: -(2n ** 63n), b: true, d: new Date("1969-07-20T20:17:40.123Z") },
  { s: "-5", n: 1e21, i: 7n, b: false, d: new Date(0) },
];

const namesIn = (folder: Folder) => [...Deno.readDirSync(folder.path)].map(({ name }) => name).sort();

Deno.test("writePart writes files that read back as the same rows", async () => {
  using folder = new Folder();
  for (const compression of [undefined, "gzip", "zstd"] as const) {
    const csv = await writeRows("csv", folder.path, [[], ROWS, ROWS], { compression });
    assertEquals(await readRows("csv", csv, { columns }), [...ROWS, ...ROWS]);
    const values = [{ id: 2n ** 60n + 1n, list: ["\n"] }, "text", null];
    const ndjson = await writeRows("ndjson", folder.path, [values], { compression });
    assertEquals(await readRows("ndjson", ndjson), values);
  }
  for (const options of [{}, { columns }]) {
    const url = await writeRows("parquet", folder.path, [ROWS], options);
    assertEquals(await readRows("parquet", url), ROWS);
  }
  const nested = [{ list: [1, { a: 2 }], bytes: Uint8Array.of(255, 0) }];
  assertEquals(
    await readRows("parquet", await writeRows("parquet", folder.path, [nested])),
    nested,
  );
});

Deno.test("writePart keeps large integers and toJSON() in the JSON columns of Parquet", async () => {
  using folder = new Folder();
  const user = { id: 2n ** 60n + 1n, score: 0.5 };
  const rows = [{ user, site: new URL("https://example.com/") }, { user: null, site: null }];
  const url = await writeRows("parquet", folder.path, [rows]);
  assertEquals(await readRows("parquet", url), [{ user, site: "https://example.com/" }, rows[1]]);
});

Deno.test("writePart does not quote the credentials in a URL", async () => {
  const write = () => writeRows("csv", "s3://key:sec/ret@bucket/a", [[1]]);
  await assertRejects(write, TypeError, "Cannot write s3://bucket/a/part-00000.csv");
});

Deno.test("writePart keeps text in CSV from becoming a formula, unless told not to", async () => {
  using folder = new Folder();
  const write = async (escapeFormulas?: boolean) => {
    const rows = [["=1+1", -1], ["@x", "-2+3"], ["\t=1", "-2"]];
    const url = await writeRows("csv", folder.path, [rows], { columns: ["=a", "b"], escapeFormulas });
    return Deno.readTextFileSync(url);
  };
  assertEquals(await write(), `'=a,b\n'=1+1,-1\n'@x,'-2+3\n"'\t=1",-2\n`);
  assertEquals(await write(false), `=a,b\n=1+1,-1\n@x,-2+3\n"\t=1",-2\n`);
});

Deno.test("writePart refuses rows that a file would lose, and leaves no file", async () => {
  using folder = new Folder();
  const cases = [
    ["ndjson", [{ a: new Map([[1, 2]]) }], "Map"],
    ["ndjson", [{ a: NaN }], "NaN"],
    ["ndjson", [undefined], "undefined"],
    ["csv", [{ a: 1 }, { a: 1, b: 2 }], 'the property "b"'],
    ["csv", [["key", 1]], "the option columns"],
    ["parquet", [{ a: 1 }, { a: "1" }], "has the type number"],
    ["parquet", [{ a: 2n ** 63n }], "can't hold the bigint"],
  ] as const;
  for (const [format, rows, message] of cases) {
    await assertRejects(() => writeRows(format, folder.path, [rows]), TypeError, message);
  }
  const failing = function* () {
    yield ROWS;
    throw new RangeError("from the job");
  };
  await assertRejects(
    () => writeRows("csv", folder.path, failing(), { compression: "gzip" }),
    RangeError,
  );
  assertEquals(namesIn(folder), []);
});

Deno.test("readParquet splits by row group, converts the named columns, and reports bad rows", async () => {
  using folder = new Folder();
  const rows = Array.from(
    { length: 100_010 },
    (_, i) => ({ Id: i === 100_005 ? null : BigInt(i), other: true }),
  );
  const url = await writeRows("parquet", folder.path, [rows]);
  const options = { columns: { id: "number" }, blockSize: 1000 } as const;
  const { splits, skipped } = await readSplits("parquet", url, { ...options, badRows: "skip" });
  assertEquals(
    [splits.map(({ length }) => length), splits[1]?.at(-1), skipped.length],
    [[100_000, 9], {
      id: 100_009,
    }, 1],
  );
  await assertRejects(
    () => readRows("parquet", url, options),
    BadFileError,
    'row 100006: the value in the column "id" is null',
  );
  await assertRejects(
    () => readRows("parquet", url, { columns: { x: "date" } }),
    BadFileError,
    'no column "x"',
  );
  await assertRejects(() => readRows("parquet", folder.file("a", "a,b\n1,2\n")), BadFileError, "as Parquet");
});

Deno.test("Parquet's decimals, times, lists and structs are written and read exactly", async () => {
  using folder = new Folder();
  const columns = {
    id: "decimal(38,0)",
    price: "decimal(38,18)",
    at: "timestamp(ns)",
    tags: "string[]",
    pos: { x: "int32" },
  } as const;
  const row = {
    id: "12345678901234567891",
    price: "590.730000000000000000",
    at: 1001n,
    tags: ["a"],
    pos: { x: 0 },
  };
  const url = await writeRows("parquet", folder.path, [[row]], { columns });
  assertEquals(await readRows("parquet", url, { columns }), [row]);
  assertEquals(await readRows("parquet", url, { columns: { id: "bigint", price: "number", at: "string" } }), [
    { id: 12345678901234567891n, price: 590.73, at: "1970-01-01T00:00:00.000001001Z" },
  ]);
  await assertRejects(
    () => readRows("parquet", url, { columns: { id: "json" } }),
    BadFileError,
    "would be rounded",
  );
  const zeros = [0, -0, 0, -0].map((zero) => ({ zero }));
  assertEquals(await readRows("parquet", await writeRows("parquet", folder.path, [zeros])), zeros);
});
