/** Sources of many files: their paths, their common schema, and their partitions. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { gzipSync } from "node:zlib";
import { type Bag, readCsv, readNdjson, readText } from "../../bag.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";
import { Folder, readRows, writeRows } from "../support/files/files.ts";

Deno.test("Folders such as year=2024 give columns, and includePath the file", async () => {
  using folder = new Folder();
  const first = folder.file("year=2023/city=Le%20Mans/a.csv", "v\n1\n");
  folder.file("year=2024/b.csv", "v,city\n2,Oslo\n");
  assertEquals(await readRows("csv", folder.path), [
    { v: "1", city: "Le Mans", year: "2023" },
    { v: "2", city: "Oslo", year: "2024" },
  ]);
  const options = { columns: { Year: "number" }, includePath: "file" } as const;
  assertEquals((await readRows("csv", folder.path, options))[0], { Year: 2023, file: first });
  assertEquals(
    await readRows("text", first, { includePath: true }),
    ["v", "1"].map((line) => ({ line, path: first })),
  );
  await assertRejects(
    () => readRows("csv", first, { columns: { city: "number" } }),
    Error,
    'in the folder "city"',
  );
  await assertRejects(() => readRows("csv", first, { includePath: "v" }), Error, "another name");
});

Deno.test("A file's own column wins over its folder, and both give one type", async () => {
  using folder = new Folder();
  const csv = folder.file("day=2024-01/a.csv", "v,day\n1,2024-01-31\n2,\n");
  assertEquals(await readRows("csv", csv, { columns: { day: "date?" } }), [
    { day: new Date("2024-01-31") },
    { day: null },
  ]);
  await writeRows("parquet", `${folder.path}/p`, [[{ v: 1, year: 2023 }]]);
  await writeRows("parquet", `${folder.path}/p/year=2024`, [[{ v: 2 }]]);
  assertEquals(await readRows("parquet", `${folder.path}/p`), [{ v: 1, year: 2023 }, { v: 2, year: 2024 }]);
  const timed = await writeRows("parquet", `${folder.path}/at=1970-01-01 00%3A00%3A00.001002`, [[{ v: 1 }]]);
  assertEquals(await readRows("parquet", timed, { columns: { at: "timestamp(us)" } }), [{ at: 1_002_000n }]);
});

Deno.test("A column that only some files have is in all rows", async () => {
  using folder = new Folder();
  folder.file("c/1.csv", "a\n1\n");
  folder.file("c/2.csv", "A,b\n2,3\n");
  const read = (columns?: Record<string, "number" | "number?">) =>
    readRows("csv", `${folder.path}/c`, { columns });
  assertEquals(await read(), [{ a: "1", b: "" }, { a: "2", b: "3" }]);
  assertEquals(await read({ a: "number", b: "number?" }), [{ a: 1, b: null }, { a: 2, b: 3 }]);
  await assertRejects(() => read({ a: "number", b: "number" }), Error, 'no column "b"');
  await assertRejects(() => read({ a: "number", c: "number?" }), Error, 'no column "c"');

  await writeRows("parquet", `${folder.path}/p/1`, [[{ k: 1 }]], { columns: { k: "int32" } });
  await writeRows("parquet", `${folder.path}/p/2`, [[{ k: 1n, late: "x" }]]);
  assertEquals(await readRows("parquet", `${folder.path}/p`), [{ k: 1n, late: null }, { k: 1n, late: "x" }]);
});

Deno.test("The folder of a table format is refused by name, but a file in it can be read", async () => {
  for (
    const [mark, name] of [
      ["_delta_log/0.json", "Delta Lake"],
      ["metadata/v1.metadata.json", "Iceberg"],
    ] as const
  ) {
    using folder = new Folder();
    const data = `${folder.path}/${name === "Iceberg" ? "data/" : ""}day=1`;
    const file = await writeRows("parquet", data, [[{ v: 1 }]]);
    folder.file(mark, "{}");
    for (const path of [folder.path, `${data}/*.parquet`]) {
      await assertRejects(() => readRows("parquet", path), Error, name);
    }
    assertEquals(await readRows("parquet", file), [{ v: 1, day: 1n }]);
    if (name === "Iceberg") continue;
    Deno.renameSync(data, `${folder.path}/3f`);
    await assertRejects(() => readRows("parquet", folder.path), Error, name);
  }
});

Deno.test("readJson reads an array, which readNdjson refuses only in a .json file", async () => {
  using folder = new Folder();
  const [text, rows] = ['[{"id": 9007199254740993}, NaN, -Infinity, "NaN"]', [
    { id: 2n ** 53n + 1n },
    NaN,
    -Infinity,
    "NaN",
  ]];
  assertEquals(await readRows("json", folder.file("a.json.gz", gzipSync(`\ufeff${text}`))), rows);
  assertEquals(await readRows("ndjson", folder.file("a.ndjson", text)), [rows]);
  await assertRejects(() => readRows("ndjson", folder.file("a.json", `${text}\n`)), Error, "readJson");
  await assertRejects(() => readRows("json", folder.file("b.json", "[1]\n[2]\n")), Error, "readNdjson");
  await assertRejects(
    () => readRows("json", `${folder.path}/a.json.gz`, { maxRecordSize: 9 }),
    Error,
    "larger than 9",
  );
});

Deno.test("Padding after gzip data is ignored, unless more data follows it", async () => {
  using folder = new Folder();
  const padded = [...gzipSync("a\n"), ...new Uint8Array(2_000_000)];
  assertEquals(await readRows("text", folder.file("a.gz", new Uint8Array(padded))), ["a"]);
  const longer = folder.file("b.gz", new Uint8Array([...padded, ...gzipSync("b\n")]));
  await assertRejects(() => readRows("text", longer), Error, "gzip data is damaged");
});

Deno.test("Jobs", async (t) => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  using folder = new Folder();
  const count = 700;
  for (let i = 0; i < count; i++) folder.file(`small/${String(i).padStart(3, "0")}.csv`, `k\n${i}\n`);
  const small = `${folder.path}/small`;
  const tasksOf = async (bag: Bag<unknown>) => {
    let tasks = 0;
    await bag.toArray({ progress: ({ all }) => tasks = all });
    return tasks;
  };

  await t.step("pack small files in their order, and size a shuffle by its data", async () => {
    const rows = readCsv(client, small, { columns: { k: "number" } });
    assertEquals(await rows.map(({ k }) => k).toArray(), Array.from({ length: count }, (_, i) => i));
    const [read, shuffled] = [await tasksOf(rows), await tasksOf(rows.groupBy(({ k }) => k % 7))];
    assert(read >= 64 && read < 80 && shuffled < 500, `${read} and ${shuffled} tasks`);
  });

  await t.step("keep a partition for each file where the program can tell", async () => {
    const some = [`${small}/0*.csv`, `${small}/1*.csv`];
    assert(await tasksOf(readCsv(client, some)) < 200, "They are enough to be packed");
    using kept = await readCsv(client, some).persist();
    for (const bag of [readCsv(client, some), kept]) {
      assertEquals(await bag.mapPartitions(() => [1]).count(), 200);
    }
    assertEquals(await tasksOf(readCsv(client.with({ timeout: "1m" }), some)), 200);
  });

  await t.step("skip a bad byte, but not every row", async () => {
    const skip = { badRows: "skip" } as const;
    const log = folder.file("a.log", Uint8Array.of(0x31, 10, 0xc3, 10, 0x32, 10));
    let first = "";
    assertEquals(await readText(client, log, skip).toArray({ onSkipped: (rows) => first = rows.first }), [
      "1",
      "2",
    ]);
    assert(first.includes("line 2: the text is not valid utf-8"), first);
    const bad = folder.file("bad.ndjson", "x\ny\n");
    assertEquals(await readNdjson(client, [bad, log], skip).count({ onSkipped() {} }), 2);
    await assertRejects(
      () => readNdjson(client, bad, skip).writeNdjson(`${folder.path}/out`),
      Error,
      "Every row",
    );
    await assertRejects(() => readRows("ndjson", `${folder.path}/out`), Error, "No file matches");
  });
});
