/** The dialects of CSV: each is read exactly, or refused with the option that reads it. */

import { assertEquals, assertRejects } from "@std/assert";
import { Folder, readRows, readSplits } from "../../tests/support/files/files.ts";
import type { ReadCsvOptions } from "./common/format.ts";

const AB = [{ a: "1", b: "2" }];
const NUMBERS = { columns: { b: "number" } } as const;
const SKIP = { badRows: "skip" } as const;

/** Text, the options with which it is refused, the words of that error, and the options that give `rows`. */
type Case = readonly [
  text: string,
  first: ReadCsvOptions,
  error: string,
  cure: ReadCsvOptions,
  rows: unknown[],
];

const CASES: readonly Case[] = [
  ['a\tb\n1\t"x\n2\ty"\n', SKIP, "quote: false", { quote: false }, [
    { a: "1", b: '"x' },
    { a: "2", b: 'y"' },
  ]],
  ['a\tb\n1\t"x\n2\ty"\n', {}, "quote: '\"'", { quote: '"' }, [{ a: "1", b: "x\n2\ty" }]],
  ['a,b\n1,"x\\"y\n\\\\"\n', {}, "escape:", { escape: "\\" }, [{ a: "1", b: 'x"y\n\\' }]],
  ["a,b\n1,'x,''y'\n", {}, "3 fields", { quote: "'" }, [{ a: "1", b: "x,'y" }]],
  ['# by "me\n# mm\na;b\n#,"\n1;2\n', {}, "comment", { comment: "#" }, AB],
  ["a b\n1 2\n", {}, "delimiter", { delimiter: " " }, AB],
  ["a,b\n1,2\n3\n", {}, "shortRows", { shortRows: "pad" }, [...AB, { a: "3", b: "" }]],
  ["a,b\n1,2\n\ufeffa,b\n", {}, "repeats the header", SKIP, AB],
  ["B,,\nz,a,b\n0,1,2\n", { columns: { b: "string" } }, "skipLines: 1", { skipLines: 1 }, [{ b: "2" }]],
  ['a,b\n1,"1,5"\n2,1.250\n', { ...NUMBERS, ...SKIP }, "decimal", { decimal: "," }, [
    { b: 1.5 },
    { b: 1250 },
  ]],
  [`a,b\n${"1,1.250\n".repeat(200)}2,"1,5"\n`, { ...NUMBERS, ...SKIP }, "decimal", { decimal: "," }, [
    ...Array(200).fill({ b: 1250 }),
    { b: 1.5 },
  ]],
  ["b\n2/3/2024 1:05 PM\n", { columns: { b: "date" }, ...SKIP }, "dateFormat", { dateFormat: "DD/MM/YYYY" }, [
    { b: new Date("2024-03-02T13:05Z") },
  ]],
  ["a,b\n1,?\n2,-9\n", { columns: { b: "number?" } }, "not a number", { nulls: ["?", "-9"] }, [
    { b: null },
    { b: null },
  ]],
];

Deno.test("readCsv refuses a doubtful dialect, and reads it with the option that the error names", async () => {
  using folder = new Folder();
  for (const [text, first, error, cure, rows] of CASES) {
    const path = folder.file("a.csv", text);
    await assertRejects(() => readRows("csv", path, first), Error, error);
    for (const blockSize of [3, 1000]) {
      if (blockSize * 100 > text.length) {
        assertEquals(await readRows("csv", path, { ...first, ...cure, blockSize }), rows, text);
      }
    }
  }
});

Deno.test("readCsv reads the forms that have one reading", async () => {
  using folder = new Folder();
  const read = (text: string, options?: ReadCsvOptions) =>
    readRows("csv", folder.file("a.csv", text), options);
  for (const text of ["a,b\n1,2,\n", "a,b,\n1,2\n", "a\x01b\n1\x012\n"]) assertEquals(await read(text), AB);
  await assertRejects(() => read("a,b\n1,2\n1,x,\n"), Error, "3 fields");
  assertEquals(await read("name\nname\nAnn Lee\n"), [{ name: "name" }, { name: "Ann Lee" }]);
  assertEquals(await read("my phone\nPixel 8\n"), [{ "my phone": "Pixel 8" }]);
  assertEquals(await read(",name\nx,name\n", { columns: { name: "string" } }), [{ name: "name" }]);
  assertEquals(await read('a,b\n1,"x\ny"\n'), [{ a: "1", b: "x\ny" }]);
  assertEquals(
    await read("v\n1\n\n#N/A\n(3.5)\n", { columns: { v: "number?" } }),
    [1, null, null, -3.5].map((v) => ({ v })),
  );
  assertEquals(await read("a,b\n,\n\n1.0,\n", { columns: { a: "bigint?" } }), [{ a: null }, { a: 1n }]);
  const days = [
    "2024/1/31",
    "31.01.2024",
    "31 Jan 2024",
    '"January 31, 2024"',
    "2024-01-31 00:00:00 UTC",
    "2024-01-31T01:00+01",
  ];
  assertEquals(
    await read(`d,x\n${days.join(",\n")},\n`, { columns: { d: "date" } }),
    days.map(() => ({ d: new Date("2024-01-31") })),
  );
  await assertRejects(() => read("d\n30.02.2024\n", { columns: { d: "date" } }), Error, "is not a date");
  await assertRejects(() => read("<!DOCTYPE html>\n<html>\n"), Error, "web page");
});

Deno.test("readCsv assumes no decimal point where a like file has commas", async () => {
  using folder = new Folder();
  folder.file("1.csv", "a,b\n1,2.000\n");
  folder.file("2.csv", 'a,b\n1,"1.234,5"\n');
  await assertRejects(() => readRows("csv", folder.path, NUMBERS), Error, "could be 2000 or 2");
});

Deno.test("readCsv skips the record of an invalid byte, and reads Python's name of an encoding", async () => {
  using folder = new Folder();
  const path = folder.file("a.csv", Uint8Array.from('a,b\n0,"x\n\xeb"\n1,2\n', (char) => char.charCodeAt(0)));
  const { splits, skipped } = await readSplits("csv", path, SKIP);
  assertEquals([splits.flat(), skipped.length], [AB, 1]);
  assertEquals((await readRows("csv", path, { encoding: "latin-1" }))[0], { a: "0", b: "x\në" });
});

Deno.test("readCsv asks whether a first line that is like the rows is the header", async (t) => {
  using folder = new Folder();
  const read = (text: string, options?: ReadCsvOptions) =>
    readRows("csv", folder.file("a.csv", text), options);
  const QUESTION = "this line could be a row or the header";

  await t.step("if it has a number or date in each column of those", async () => {
    const lines = [
      "1001,Oslo,19.90,2024-01-15",
      "1,2",
      "7",
      '"1","2"',
      "-1.5e+03, .5",
      "1\tNaN\t\tNA\t-inf",
      "9007199254740993,(3.75)",
      "Köln;2.000;7",
      "Oslo,0150",
      "Ann,+4712345678",
      "Tea,-$3.50",
      "Tea;3 €",
      "Tea,12%",
      "Oslo,2024-01-15T10:00:00Z",
      "Oslo,31 Jan 2024",
      "Oslo,01/02/2024",
      "Oslo,1/15/24 9:30",
      "Oslo,13:45",
    ];
    for (const line of lines) {
      for (const count of [1, 3]) {
        const text = `${line}\n`.repeat(count);
        await assertRejects(() => read(text, SKIP), Error, `line 1: ${QUESTION}`, text);
        assertEquals((await read(text, { header: false })).length, count, text);
      }
    }
    const texts = [
      "name,2024,2025\nAnn,1,2\n",
      "1,2\na,b\n",
      "Köln;1,5;2.000,5\nOslo;2;3\n",
      "1,Oslo,NULL\n2,Rome,5\n",
      "1,5\n2,\n3,NA\n4,\n5,6\n",
      "Alien,1979\n1776,1972\nJaws,1975\n",
      "1,2\n3,2024-01-01\n",
      "a,15-Jan-24\nb,16-Jan-24\n",
      "Ann,12\nBob,14b\nCy,3\nDi,5\n",
    ];
    for (const text of texts) await assertRejects(() => read(text), Error, QUESTION, text);
    for (const options of [{ skipLines: 1 }, { comment: "#" }]) {
      await assertRejects(() => read("# a\nx,2\ny,3\n", options), Error, `line 2: ${QUESTION}`);
    }
    await assertRejects(
      () => read("x,15_01_2024\ny,16_01_2024\n", { dateFormat: "DD_MM_YYYY" }),
      Error,
      QUESTION,
    );
  });

  await t.step("but not if the line shows that it has names", async () => {
    const texts = [
      "city,name\nOslo,Ann\n",
      "id,2024\n1,2\n",
      "name,2024\nAnn,good\n",
      "NA,inf\n1,2\n",
      "name,2025\nAnn,\nBob,\n",
      ",name\n0,Ann\n",
      ",2024\n0,5\n",
      "age,0-10,65+,<5\nall,1,2,3\n",
      "country,2020-01-22\nItaly,3\n",
    ];
    for (const text of texts) assertEquals(await read(text), await read(text, { header: true }), text);
  });

  await t.step("and names the cure if the line has an empty cell above values", async () => {
    await assertRejects(() => read("1,,2\n3,4,5\n"), Error, "If it is a row, pass { header: false }.");
  });

  await t.step("not if an option answers", async () => {
    assertEquals(await read("1,2\n", { header: ["a", "b"] }), AB);
    assertEquals(await read('\ufeff\n"a\nb";1\r\nc;2\r\n', { header: false }), [
      { column0: "a\nb", column1: "1" },
      { column0: "c", column1: "2" },
    ]);
    assertEquals(await read("a,1\nb,2\n", { header: false, columns: { column1: "number" } }), [
      { column1: 1 },
      { column1: 2 },
    ]);
    assertEquals(await read("2023;2024\n1;2\n", { header: true }), [{ 2023: "1", 2024: "2" }]);
    assertEquals(await read("Title\nb, a\n2, 1\n", { header: true, ...NUMBERS }), [{ b: 2 }]);
    assertEquals(await read("2023,2024\n1,2\n", { columns: { 2024: "number" } }), [{ 2024: 2 }]);
  });

  await t.step("nor in a later file, which must have the names of the first", async () => {
    folder.file("two/a.csv", "id,2024\n1,2\n");
    folder.file("two/b.csv", "id,2024\n");
    assertEquals(await readRows("csv", `${folder.path}/two`), [{ id: "1", 2024: "2" }]);
    folder.file("two/b.csv", "3,4\n5,6\n");
    await assertRejects(() => readRows("csv", `${folder.path}/two`), Error, "Each file needs a header");
  });

  await t.step("also if columns names only those of folders", async () => {
    const path = folder.file("year=2024/a.csv", "Rome,2\nBern,3\n");
    await assertRejects(() => readRows("csv", path, { columns: { year: "number" } }), Error, QUESTION);
  });
});
