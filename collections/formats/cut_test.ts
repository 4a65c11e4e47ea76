/** Files that planning can't split are read in bounded batches, and cut into blocks at a linear cost. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { Buffer } from "node:buffer";
import { fileURLToPath } from "node:url";
import { gzipSync, zstdCompressSync } from "node:zlib";
import { parquetWriteBuffer } from "hyparquet-writer";
import { cutSplits, Folder, readRows, rowsOfSplits } from "../../tests/support/files/files.ts";
import { sourceOf } from "./options.ts";
import { planSplits, readSplit } from "./read.ts";

const rows = Array.from({ length: 3000 }, (_, i) => ({ id: `${i}`, text: `a,"${i * 7919 % 1009}"\n]\\é` }));
const ndjson = rows.map((row) => `${JSON.stringify(row)}\n`).join("");
const csv = `id,text\n${rows.map(({ id, text }) => `${id},"${text.replaceAll('"', '""')}"\n`).join("")}`;

/** Serves one file with ranges, and records those that were asked for. */
function serve(bytes: Uint8Array) {
  const ranges: [start: number, end: number][] = [];
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, ({ method, headers }) => {
    const [, from = "0", to = ""] = /bytes=(\d+)-(\d*)/.exec(headers.get("range") ?? "") ?? [];
    const [start, end] = [Number(from), Math.min(to === "" ? Infinity : Number(to) + 1, bytes.length)];
    if (method === "GET") ranges.push([start, end]);
    return new Response(bytes.slice(start, end), {
      status: headers.has("range") ? 206 : 200,
      headers: {
        etag: '"1"',
        "accept-ranges": "bytes",
        "content-range": `bytes ${start}-${end - 1}/${bytes.length}`,
      },
    });
  });
  return {
    url: `http://127.0.0.1:${server.addr.port}/file`,
    ranges,
    [Symbol.asyncDispose]: () => server.shutdown(),
  };
}

Deno.test("cutSplit gives blocks with the rows of the file, in whatever order they are read", async () => {
  using folder = new Folder();
  const files = [
    ["ndjson", gzipSync(ndjson)],
    ["csv", zstdCompressSync(csv)],
    ["csv", Buffer.from(`\ufeff${csv}`, "utf16le")],
    ["json", Buffer.from(JSON.stringify(rows, null, 1))],
    ["json", gzipSync(JSON.stringify(rows))],
  ] as const;
  for (const [i, [format, bytes]] of files.entries()) {
    const blocks = await cutSplits(format, folder.file(`${i}`, bytes), { blockSize: 5000 });
    assert(blocks.length > 10, `file ${i} has ${blocks.length} blocks`);
    const third = await rowsOfSplits(blocks.slice(2, 3));
    const [before, after] = [await rowsOfSplits(blocks.slice(0, 2)), await rowsOfSplits(blocks.slice(3))];
    assertEquals([...before, ...third, ...after], rows, `file ${i}`);
    await rowsOfSplits(blocks.slice(-1)); // ends the stream that is still open
  }
});

Deno.test("readSplit downloads a gzip file once for all of its blocks", async () => {
  await using server = serve(gzipSync(ndjson));
  const blocks = await cutSplits("ndjson", server.url, { blockSize: 5000 });
  server.ranges.length = 0;
  assertEquals(await rowsOfSplits(blocks), rows);
  assertEquals(server.ranges.length, 1);
});

Deno.test("readSplit yields the first rows of a JSON array before it has parsed the last", async () => {
  using folder = new Folder();
  const [split] = await planSplits(sourceOf("json", folder.file("a", `${JSON.stringify(rows)}x`)));
  const batches = readSplit(split as NonNullable<typeof split>);
  assertEquals((await batches.next()).value[0], rows[0]);
  await assertRejects(() => Array.fromAsync(batches), Error, "not one JSON array");
  for (const text of ["[1,]", "[,1]", "[1,,2]", "[1],[2]", "[1] [2,3]", "[1,2", "[1},2]"]) {
    await assertRejects(() => readRows("json", folder.file("b", text)), Error, "not one JSON array", text);
  }
});

Deno.test("readSplit fetches only its own row groups' part of a Parquet footer", async () => {
  const data = Array.from({ length: 4000 }, (_, i) => i + 0.5);
  const columnData = Array.from({ length: 20 }, (_, c) => ({ name: `c${c}`, data }));
  const bytes = Buffer.from(parquetWriteBuffer({ columnData, rowGroupSize: 10 }));
  const footer = bytes.readUInt32LE(bytes.length - 8);
  await using server = serve(bytes);
  const splits = await planSplits(
    sourceOf("parquet", server.url, { columns: { c3: "number" }, blockSize: 50_000 }),
  );
  assertEquals(await rowsOfSplits(splits), data.map((c3) => ({ c3 })));
  server.ranges.length = 0;
  await rowsOfSplits(splits.slice(splits.length / 2).slice(0, 1));
  const fetched = server.ranges.reduce((sum, [start, end]) => sum + end - start, 0);
  assert(fetched < footer / 4, `${fetched} bytes, for a footer of ${footer}`);
});

Deno.test("cutSplit divides a Parquet row group whose pages end within rows", async () => {
  const path = fileURLToPath(new URL("../../tests/bag/testdata/split_rows.parquet", import.meta.url));
  const expected = Array.from({ length: 200 }, (_, i) => (
    { list: Array.from({ length: i % 41 === 0 ? 300 : i % 13 }, (_, k) => (i + k) % 50) }
  ));
  for (const blockSize of [1, 3000]) {
    assertEquals(await rowsOfSplits(await cutSplits("parquet", path, { blockSize })), expected);
  }
});
