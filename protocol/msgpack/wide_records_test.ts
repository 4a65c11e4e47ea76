import { assert, assertEquals } from "@std/assert";
import { printedWithNatives } from "../../tests/support/protocol/natives.ts";
import { SHAPE_CREDITS, SHAPES_MAX, WideRecords } from "./wide_records.ts";

function row(prefix: string): Record<string, unknown> {
  return Object.fromEntries(Array.from({ length: 20 }, (_, i) => [`${prefix}${i}`, i]));
}

/** Whether a row is adopted as the first of its shape. */
function isCopied(records: WideRecords, prefix: string): boolean {
  const given = row(prefix);
  return records.adopt(given) !== given;
}

Deno.test("deserializeValue makes no dictionary of any wide row, in any family", async () => {
  const program = `
    import { pickleValue } from "${import.meta.resolve("../values/python_payloads.ts")}";
    import * as values from "${import.meta.resolve("../values/serialize.ts")}";
    const isFast = new Function("row", "return %HasFastProperties(row)");
    const families = {
      plain: (rows) => values.serializeValue([rows]),
      clone: (rows) => values.serializeValue([rows, undefined]),
      pickle: (rows) => pickleValue([rows.map((row) => new Map(Object.entries(row)))]),
    };
    for (const [family, encode] of Object.entries(families)) {
      for (const length of [19, 20, 128]) {
        const rows = [1, 0.5, "text", null].map((value) => {
          const row = {};
          for (let i = 0; i < length; i++) row[family + length + i] = value;
          return row;
        });
        if (!values.deserializeValue(encode(rows))[0].every(isFast)) console.log(family, length);
      }
    }`;
  assertEquals(await printedWithNatives(program), "");
});

Deno.test("WideRecords copies the first record of a shape exactly", () => {
  const given = { ...row("a"), ["__proto__"]: { b: 1 }, none: undefined };
  assertEquals(Object.entries(new WideRecords().adopt(given)), Object.entries(given));
});

Deno.test("WideRecords leaves out numbers as names, and long names", () => {
  const records = new WideRecords();
  const copied = ["", "x".repeat(500), "a", "a"].map((prefix) => isCopied(records, prefix));
  assertEquals(copied, [false, false, true, false]);
});

Deno.test("WideRecords learns few shapes among records that all differ, and evicts the oldest", () => {
  const records = new WideRecords();
  const copies = (length: number, prefixOf: (i: number) => string) =>
    Array.from({ length }, (_, i) => isCopied(records, prefixOf(i))).filter(Boolean).length;
  assert(copies(SHAPES_MAX * SHAPE_CREDITS, (i) => `${i}-`) < 2 * SHAPES_MAX);
  assertEquals(copies(3 * SHAPE_CREDITS, () => "0-"), 1);
});
