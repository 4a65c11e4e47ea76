import { assertEquals, assertRejects } from "@std/assert";
import { Folder, readRows, readSplits } from "../../tests/support/files.ts";
import { sinkOf } from "./options.ts";
import { BadFileError } from "./reader.ts";
import { removeOtherParts, writePart } from "./write.ts";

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
    const csv = await writePart(sinkOf("csv", folder.path, { compression }), 0, [[], ROWS, ROWS]);
    assertEquals([await readRows("csv", csv.url ?? "", { columns }), csv.rows], [[...ROWS, ...ROWS], 6]);
    const values = [{ id: 2n ** 60n + 1n, list: ["\n"] }, "text", null];
    const ndjson = await writePart(sinkOf("ndjson", folder.path, { compression }), 0, [values]);
    assertEquals(await readRows("ndjson", ndjson.url ?? ""), values);
  }
  for (const options of [{}, { columns }]) {
    const { url = "" } = await writePart(sinkOf("parquet", folder.path, options), 0, [ROWS]);
    assertEquals(await readRows("parquet", url), ROWS);
  }
  const nested = [{ list: [1, { a: 2 }], bytes: Uint8Array.of(255, 0) }];
  assertEquals(
    await readRows("parquet", (await writePart(sinkOf("parquet", folder.path), 0, [nested])).url ?? ""),
    nested,
  );
});

Deno.test("writePart keeps large integers and toJSON() in the JSON columns of Parquet", async () => {
  using folder = new Folder();
  const user = { id: 2n ** 60n + 1n, score: 0.5 };
  const rows = [{ user, site: new URL("https://example.com/") }, { user: null, site: null }];
  const { url = "" } = await writePart(sinkOf("parquet", folder.path), 0, [rows]);
  assertEquals(await readRows("parquet", url), [{ user, site: "https://example.com/" }, rows[1]]);
});

Deno.test("writePart does not quote the credentials in a URL", async () => {
  const write = () => writePart(sinkOf("csv", "s3://key:sec/ret@bucket/a"), 0, [[1]]);
  await assertRejects(write, TypeError, "Cannot write s3://bucket/a/part-00000.csv");
});

Deno.test("writePart keeps text in CSV from becoming a formula, unless told not to", async () => {
  using folder = new Folder();
  const write = async (escapeFormulas?: boolean) => {
    const sink = sinkOf("csv", folder.path, { columns: ["=a", "b"], escapeFormulas });
    const { url = "" } = await writePart(sink, 0, [[["=1+1", -1], ["@x", "-2+3"], ["\t=1", "-2"]]]);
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
    await assertRejects(() => writePart(sinkOf(format, folder.path), 0, [rows]), TypeError, message);
  }
  const failing = function* () {
    yield ROWS;
    throw new RangeError("from the job");
  };
  await assertRejects(
    () => writePart(sinkOf("csv", folder.path, { compression: "gzip" }), 0, failing()),
    RangeError,
  );
  assertEquals(namesIn(folder), []);
});

Deno.test("removeOtherParts deletes the parts of an earlier job, and nothing else", async () => {
  using folder = new Folder();
  for (const name of ["part-00001.csv", "part-00002.csv.gz", "part-00002.parquet", "notes.csv"]) {
    folder.file(name, "");
  }
  const sink = sinkOf("csv", folder.path);
  await removeOtherParts(sink, [await writePart(sink, 0, [ROWS]), await writePart(sink, 1, [])]);
  assertEquals(namesIn(folder), ["notes.csv", "part-00000.csv", "part-00002.parquet"]);
});

Deno.test("readParquet splits by row group, converts the named columns, and reports bad rows", async () => {
  using folder = new Folder();
  const rows = Array.from(
    { length: 100_010 },
    (_, i) => ({ Id: i === 100_005 ? null : BigInt(i), other: true }),
  );
  const { url = "" } = await writePart(sinkOf("parquet", folder.path), 0, [rows]);
  const options = { columns: { id: "number" }, blockSize: 1000 } as const;
  const { splits, skipped } = await readSplits("parquet", url, { ...options, badRows: "skip" });
  assertEquals([splits.map(({ length }) => length), splits[1]?.at(-1), skipped.length], [[100_000, 9], {
    id: 100_009,
  }, 1]);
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
