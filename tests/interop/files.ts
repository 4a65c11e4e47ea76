/** Exchanges files with pyarrow and DuckDB. Run by `deno task test interop`. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { announceMemory, taskMemory } from "../../runtime/memory/task_memory.ts";
import { installDuckDb } from "../../tools/setup/duckdb.ts";
import { cutSplits, Folder, readRows, rowsOfSplits, writeRows } from "../support/files/files.ts";
import { runToEnd } from "../support/processes.ts";
import { pythonProgram } from "../support/python/python.ts";

const ROWS = [
  {
    text: 'a "b",\n😀',
    number: -0.1,
    big: 2n ** 60n + 1n,
    flag: true,
    time: new Date("2024-02-29T10:00:00.123Z"),
  },
  { text: "plain", number: null, big: null, flag: null, time: null },
  { text: " x; y ", number: 1e21, big: -7n, flag: false, time: new Date(-1500) },
];

Deno.test("pyarrow and DuckDB read the files that writePart writes, and readParquet reads theirs", async () => {
  using folder = new Folder();
  await writeRows("parquet", folder.path, [ROWS]);
  for (const format of ["csv", "ndjson"] as const) {
    for (const compression of [undefined, "gzip", "zstd"] as const) {
      await writeRows(format, folder.path, [ROWS], { compression });
    }
  }
  const script = fileURLToPath(new URL("files.py", import.meta.url));
  const env = { PYTHONPATH: await installDuckDb(pythonProgram()) };
  const { code, stdout, stderr } = await runToEnd({ command: [pythonProgram(), script, folder.path], env });
  assertEquals(code, 0, stderr);
  const results = Object.entries(JSON.parse(stdout));
  const expected = ROWS.map((
    { text, number, big, flag, time },
  ) => [text, number, big?.toString() ?? null, flag, time?.getTime() ?? null]);
  assertEquals(results.length, 14);
  for (const [name, rows] of results) assertEquals(rows, expected, name);
  assertEquals(await readRows("parquet", `${folder.path}/other-*`), new Array(7).fill(ROWS).flat());
});

Deno.test("readParquet verifies the checksums of pages", async () => {
  using folder = new Folder();
  const path = `${folder.path}/a.parquet`;
  const script =
    "import pyarrow as pa, pyarrow.parquet as pq, sys; pq.write_table(pa.table({'a': ['marker']}), " +
    "sys.argv[1], compression='none', write_page_checksum=True)";
  assertEquals((await runToEnd({ command: [pythonProgram(), "-c", script, path] })).code, 0);
  assertEquals(await readRows("parquet", path), [{ a: "marker" }]);
  const bytes = readFileSync(path);
  bytes.write("M", bytes.indexOf("marker"));
  await assertRejects(() => readRows("parquet", folder.file("b.parquet", bytes)), Error, "checksum");
});

Deno.test("readParquet reads pyarrow's maps, which have a logical type", async () => {
  using folder = new Folder();
  const path = `${folder.path}/a.parquet`;
  const script = "import pyarrow as pa, pyarrow.parquet as pq, sys; " +
    "maps = pa.array([{'a': 1, 'b': None}, {}, None], pa.map_(pa.string(), pa.int32())); " +
    "pq.write_table(pa.table({'m': maps}), sys.argv[1])";
  assertEquals((await runToEnd({ command: [pythonProgram(), "-c", script, path] })).code, 0);
  assertEquals(await readRows("parquet", path), [{ m: { a: 1, b: null } }, { m: {} }, { m: null }]);
});

Deno.test("readParquet reads a row group in slices and in blocks, wherever pyarrow has ended its pages", async () => {
  using folder = new Folder();
  const script = fileURLToPath(new URL("pages.py", import.meta.url));
  const { code, stdout, stderr } = await runToEnd({ command: [pythonProgram(), script, folder.path] });
  assertEquals(code, 0, stderr);
  using restore = new DisposableStack();
  restore.adopt(taskMemory, announceMemory);
  announceMemory({ ...taskMemory, readAheadBytes: () => 20_000 });
  const expected = JSON.parse(stdout);
  for (const { name } of Deno.readDirSync(folder.path)) {
    const path = `${folder.path}/${name}`;
    assertEquals(await readRows("parquet", path), expected, name);
    const blocks = await cutSplits("parquet", path, { blockSize: 50_000 });
    assert(blocks.length > 5, name);
    assertEquals(await rowsOfSplits(blocks), expected, name);
  }
});
