import { assertEquals, assertRejects, assertThrows } from "@std/assert";
import * as fc from "fast-check";
import { Buffer } from "node:buffer";
import { gzipSync, zstdCompressSync } from "node:zlib";
import { FileChangedError } from "../../storage/storage.ts";
import { Folder, readRows, readSplits } from "../../tests/support/files/files.ts";
import { sourceOf } from "./options.ts";
import { planSplits, readSplit } from "./read.ts";
import { BadFileError } from "./common/reader.ts";

Deno.test("readText gives each line once, for any block size", async () => {
  using folder = new Folder();
  const lines = fc.array(fc.string({ unit: fc.constantFrom("a", "😀", " ", '"'), maxLength: 6 }), {
    maxLength: 8,
  });
  const lineEnd = fc.constantFrom("\n", "\r\n");
  await fc.assert(
    fc.property(lines, lineEnd, fc.integer({ min: 1, max: 30 }), async (lines, lineEnd, blockSize) => {
      const path = folder.file("a.txt", `\ufeff${lines.map((line) => line + lineEnd).join("")}`);
      assertEquals(await readRows("text", path, { blockSize }), lines);
    }),
    { numRuns: 60 },
  );
});

Deno.test("readText reads concatenated gzip and zstd files, and refuses truncated ones", async () => {
  using folder = new Folder();
  const lines = Array.from({ length: 30_000 }, (_, i) => `line ${i * 7919}`);
  for (const compress of [gzipSync, zstdCompressSync]) {
    const bytes = compress(`${lines.join("\n")}\n`);
    const both = folder.file("both", Buffer.concat([compress("first\n"), bytes]));
    assertEquals(await readRows("text", both, { blockSize: 1000 }), ["first", ...lines]);
    const cut = folder.file("cut", bytes.subarray(0, -20));
    await assertRejects(() => readRows("text", cut), BadFileError, "damaged or incomplete");
  }
});

Deno.test("readText refuses a line above maxRecordSize", async () => {
  using folder = new Folder();
  const path = folder.file("a.txt", `a\n${"x".repeat(500)}\nb`);
  const read = () => readRows("text", path, { maxRecordSize: 100, blockSize: 64 });
  await assertRejects(read, BadFileError, "line 2: the line is longer than 100 bytes");
});

Deno.test("readNdjson keeps large integers, ignores blank lines, and reports bad lines", async () => {
  using folder = new Folder();
  const path = folder.file("a", '{"id":[9007199254740993,1e30]}\r\n\r\nnull\n{"a":\n\ufeff[1]');
  await assertRejects(
    () => readRows("ndjson", path, { blockSize: 9 }),
    BadFileError,
    "line 4: the line is not JSON",
  );
  const { splits, skipped } = await readSplits("ndjson", path, { blockSize: 9, badRows: "skip" });
  assertEquals([splits.flat(), skipped.length], [[{ id: [9007199254740993n, 1e30] }, null, [1]], 1]);
  const indented = folder.file("b", JSON.stringify([1, 2], null, 2));
  await assertRejects(
    () => readRows("ndjson", indented, { badRows: "skip" }),
    BadFileError,
    "one JSON document",
  );
});

Deno.test("readSplit refuses a file that changed after planning, and planSplits a missing one", async () => {
  using folder = new Folder();
  const [split] = await planSplits(sourceOf("text", folder.file("a", "one\n")));
  Deno.utimeSync(folder.file("a", "two\n"), 1, 1);
  await assertRejects(() => Array.fromAsync(split ? readSplit(split) : []), FileChangedError);
  await assertRejects(() => readRows("text", `${folder.path}/*.txt`), Error, "No file matches");
});

Deno.test("sourceOf names an invalid option", () => {
  assertThrows(() => sourceOf("csv", "a", { columns: { a: "float" as "number" } }), TypeError, "float");
  assertThrows(() => sourceOf("csv", "a", { delimiter: "ab" }), TypeError, "delimiter");
  assertThrows(() => sourceOf("text", "a", { encoding: "klingon" }), TypeError, "encoding");
  assertThrows(() => sourceOf("text", []), TypeError, "paths");
  const { message } = assertThrows(
    () => sourceOf("text", "a", { s3: { endpoint: "https://me:secret@a" } }),
    TypeError,
  );
  assertEquals(message.includes("secret"), false);
});

Deno.test("readText does not take NULs that pad lines for UTF-16", async () => {
  using folder = new Folder();
  const lines = ["Oslo\0", "\0\0\0\0\0Bern"];
  assertEquals(await readRows("text", folder.file("padded", lines.join("\n"))), lines);
});
