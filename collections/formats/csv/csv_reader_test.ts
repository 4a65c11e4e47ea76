import { assert, assertEquals, assertRejects } from "@std/assert";
import * as fc from "fast-check";
import { Buffer } from "node:buffer";
import { gzipSync } from "node:zlib";
import { Folder, readRows, readSplits } from "../../../tests/support/files/files.ts";
import type { ReadCsvOptions } from "../common/format.ts";
import { BadFileError } from "../common/reader.ts";

const columns = { city: "string", amount: "number" } as const;
const ROWS = [{ city: "Köln", amount: 1.5 }, { city: "Oslo", amount: -2000 }];
const CLEAN = "city,amount\nKöln,1.5\nOslo,-2000\n";

async function read(content: string | Uint8Array, options: ReadCsvOptions = {}): Promise<unknown[]> {
  using folder = new Folder();
  return await readRows("csv", folder.file("a.csv", content), options);
}

Deno.test("readCsv gives the same rows for files as people save them", async () => {
  const utf16 = Buffer.from(`\ufeff${CLEAN}`, "utf16le");
  const variants: Record<string, string | Uint8Array> = {
    "BOM": `\ufeff${CLEAN}`,
    "UTF-16": utf16,
    "UTF-16BE": Buffer.from(utf16).swap16(),
    "gzip of UTF-16": gzipSync(utf16),
    "CRLF": CLEAN.replaceAll("\n", "\r\n"),
    "CR": CLEAN.replaceAll("\n", "\r"),
    "CR CR LF": CLEAN.replaceAll("\n", "\r\r\n"),
    "mixed line ends": CLEAN.replace("5\n", "5\r\n"),
    "no last newline": CLEAN.trimEnd(),
    "tabs": CLEAN.replaceAll(",", "\t"),
    "spaces": 'city, amount\n"Köln", 1.5\nOslo, "-2000"\n',
    "decimal commas": "city;amount\nKöln;1,5\nOslo;-2.000\n",
    "thousands": 'city,amount\nKöln,1.5\nOslo,"-2,000"\n',
    "Excel's hint": `sep=;\n${CLEAN.replaceAll(",", ";")}`,
    "empty rows": "\n,\ncity,amount\n\nKöln,1.5\n,\n \nOslo,-2000\n\n",
    "another header": "Note,AMOUNT, City \nx,1.5,Köln\ny,-2000,Oslo\n",
    "title": `Sales, "2024\nby city,\n\n${CLEAN}`,
  };
  for (const [name, content] of Object.entries(variants)) {
    for (const blockSize of [7, 1000]) assertEquals(await read(content, { columns, blockSize }), ROWS, name);
  }
  assertEquals(await read(Buffer.from(CLEAN, "latin1"), { columns, encoding: "windows-1252" }), ROWS);
  assertEquals(await read("Köln;1,5\nOslo;-2000", { columns, header: ["city", "amount"] }), ROWS);
  assertEquals(await read("amount\n1,5\n", { columns: { amount: "number" } }), [{ amount: 1.5 }]);
  assertEquals([await read(""), await read("a,b"), await read("\n\n")], [[], [], []]);
});

Deno.test("readCsv refuses a file with two readings, and names the option that decides", async () => {
  const cases: [string | Uint8Array, ReadCsvOptions, string][] = [
    [Buffer.from(CLEAN, "utf16le"), {}, '{ encoding: "utf-16le" }'],
    [Buffer.from("город\nОсло\n", "utf16le"), {}, '{ encoding: "utf-16le" }'],
    [Buffer.from("город\nОсло\n", "utf16le").swap16(), {}, '{ encoding: "utf-16be" }'],
    ["city;amount\nOslo;1.234\n", { columns }, "could be 1.234 or 1234. Pass { decimal"],
    ['city,amount\nOslo,"1,234"\n', { columns }, "could be 1234 or 1.234"],
    ["a,b;c\n1,2;3\n", {}, "Pass the option delimiter"],
    [`Sales\n${CLEAN}`, {}, "skipLines"],
    [`Sales,\n${CLEAN}`, {}, "skipLines"],
    [`Bern,3\n${CLEAN}`, { columns }, "line 1: this looks like a row"],
    ["a,a\n1,2\n", {}, 'more than one column "a"'],
    ["town;amount\nOslo;1\n", { columns }, 'no column "city". It has "town", "amount"'],
    ['a,b\n1,"2\n3,4\n', {}, "line 2: a quote is not closed"],
    ['a,b\n1,"2\n3,4\n5,"6"\n', {}, "line 2: a quote joins lines"],
    ["PK\x03\x04....", {}, "Excel workbook"],
  ];
  for (const [content, options, message] of cases) {
    await assertRejects(() => read(content, { ...options, badRows: "skip" }), BadFileError, message);
  }
});

Deno.test("readCsv converts fields exactly, or refuses them", async () => {
  const one = async (type: "number" | "bigint" | "boolean" | "date" | "number?", field: string) =>
    ((await read(`x,y\n${field},0\n`, { columns: { x: type } }))[0] as { x: unknown }).x;
  assertEquals(await one("bigint", "9007199254740993"), 9007199254740993n);
  assertEquals(await one("boolean", "FALSE"), false);
  assertEquals(await one("date", "2024-02-29 10:00:00+02"), new Date("2024-02-29T08:00Z"));
  assertEquals(await one("date", "2024-02-29T10:00"), new Date("2024-02-29T10:00Z"));
  assertEquals(await one("number?", ""), null);
  for (const field of ["", "0x10", "-", ".", "1.2.3", "1e999", "12 kg", "9007199254740993"]) {
    await assertRejects(() => one("number", field), BadFileError, "line 2", field);
  }
  for (const field of ["2023-02-29", "01/02/2024"]) {
    await assertRejects(() => one("date", field), BadFileError);
  }
  const decimals = fc.tuple(fc.integer(), fc.nat(99_999)).map(([whole, part]) => `${whole}.${part}`);
  const fields = await fc.sample(fc.oneof(decimals, fc.double().map(String)), { numRuns: 3000 });
  const rows = await read(`x,y\n${fields.map((field) => `${field},0\n`).join("")}`, {
    columns: { x: "number" },
  });
  assertEquals(rows, fields.map((field) => ({ x: Number(field) })));
  assertEquals(JSON.stringify(await read("__proto__,b\n1,2\n")), '[{"__proto__":"1","b":"2"}]');
});

Deno.test("readCsv gives each row once, wherever blocks cut through quotes and newlines", async () => {
  using folder = new Folder();
  const field = fc.string({
    unit: fc.constantFrom('"', '"', ",", "\n", "\r\n", "a", "é", " ", "\ufeff"),
    maxLength: 5,
  });
  const table = fc.integer({ min: 1, max: 3 }).chain((width) =>
    fc.array(fc.array(field, { minLength: width, maxLength: width }), { minLength: 1, maxLength: 8 })
  );
  const lineEnd = fc.constantFrom("\n", "\r\n");
  await fc.assert(
    fc.property(table, lineEnd, fc.integer({ min: 2, max: 40 }), async (records, lineEnd, blockSize) => {
      const names = ["a", "b", "c"].slice(0, records[0]?.length);
      const encode = (text: string, index: number) =>
        /^"|[,\r\n]/.test(text) || (index === 0 && text.trim() === "")
          ? `"${text.replaceAll('"', '""')}"`
          : text;
      const text = [names, ...records].map((record) => record.map(encode).join(",")).join(lineEnd);
      assertEquals(
        await readRows("csv", folder.file("a.csv", text), {
          blockSize,
          delimiter: ",",
          quote: '"',
          maxRecordSize: 50,
        }),
        records.map((record) => Object.fromEntries(record.map((value, i) => [names[i], value]))),
      );
    }),
    { numRuns: Number(Deno.env.get("CSV_RUNS") ?? 150) },
  );
});

Deno.test("readCsv gives malformed text the same outcome in blocks as in one piece", async () => {
  using folder = new Folder();
  const body = fc.string({
    unit: fc.constantFrom('"', ",", ",", "\n", "\n", "x", '","', "\r"),
    maxLength: 30,
    size: "max",
  });
  await fc.assert(
    fc.property(body, fc.integer({ min: 2, max: 12 }), async (body, blockSize) => {
      const path = folder.file("a.csv", `a,b\n${body}`);
      const outcome = (blockSize: number) =>
        readSplits("csv", path, { blockSize, badRows: "skip" })
          .then(({ splits, skipped }) => [splits.flat(), skipped], (error: Error) => error.message);
      assertEquals(await outcome(blockSize), await outcome(1000));
    }),
    { numRuns: Number(Deno.env.get("CSV_RUNS") ?? 100) },
  );
});

Deno.test("readCsv divides ordinary files evenly, with or without quoted newlines", async () => {
  using folder = new Folder();
  for (const note of ["plain", '"two\nlines"']) {
    const path = folder.file("a.csv", `id,note\n${`1,${note}\n`.repeat(40_000)}`);
    const { splits } = await readSplits("csv", path, {
      blockSize: Deno.statSync(path).size / 4,
      maxRecordSize: 1000,
    });
    assertEquals(splits.flat().length, 40_000);
    assertEquals(splits.map((rows) => Math.round(rows.length / 100)), [100, 100, 100, 100]);
  }
});

Deno.test("readCsv reports the file's line for a bad row in a later block, and can skip it", async () => {
  using folder = new Folder();
  const good = '"two\nlines",1\n'.repeat(10_000);
  const text = `Title\ncity,amount\n${good}Oslo,many\n${good}Oslo\n`;
  for (const path of [folder.file("a.csv", text), folder.file("a.csv.gz", gzipSync(text))]) {
    const options = { columns, blockSize: 100_000 };
    const first = `${path}, line 20003: "many" in the column "amount" is not a number.`;
    await assertRejects(
      () => readRows("csv", path, options),
      BadFileError,
      `${first} To leave out such rows`,
    );
    const { splits, skipped } = await readSplits("csv", path, { ...options, badRows: "skip" });
    assertEquals(splits.flat().length, 20_000);
    assertEquals(skipped.map((text) => text.replace(/ To fill.*/, "")), [
      first,
      `${path}, line 40004: the row has 1 field instead of 2.`,
    ]);
  }
});

Deno.test("readCsv refuses a record above maxRecordSize, and reads it with a higher limit", async () => {
  for (const unit of ["x", "x\n"]) {
    const long = unit.repeat(2_200_000 / unit.length);
    const text = `a,b\n1,2\n3,"${long}"\n`;
    const error = await assertRejects(
      () => read(text, { blockSize: 1e6, badRows: "skip" }),
      BadFileError,
      "line 3",
    );
    assert(/2097152 bytes.*maxRecordSize/.test(error.message), error.message);
    assertEquals((await read(text, { blockSize: 1e6, maxRecordSize: 3e6 }))[1], { a: "3", b: long });
  }
});

Deno.test("readCsv spells the columns of all files as the first file does", async () => {
  using folder = new Folder();
  folder.file("1.csv", "city,amount\nOslo,1\n");
  folder.file("2.csv", "Amount;City\n2;Bern\n");
  assertEquals(await readRows("csv", folder.path), [
    { city: "Oslo", amount: "1" },
    { city: "Bern", amount: "2" },
  ]);
});

Deno.test("readCsv refuses a file that lacks a column of the first, as after split(1)", async () => {
  using folder = new Folder();
  folder.file("xaa", "city,amount\nOslo,1\n");
  folder.file("xab", "Bern,2\nRome,3\n");
  await assertRejects(
    () => readRows("csv", folder.path),
    BadFileError,
    'xab, line 1: the file has no column "city"',
  );
  folder.file("xab", "City,Amount,note\nBern,2,new\n");
  assertEquals((await readRows("csv", folder.path))[1], { city: "Bern", amount: "2", note: "new" });
});
