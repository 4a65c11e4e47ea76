/** The layout of printed rows. `tests/table/` prints real Tables. */

import { assertEquals } from "@std/assert";
import { AlignedText } from "./aligned_text.ts";

const COLUMNS = [{ name: "a", type: "VARCHAR" }, { name: "b", type: "INTEGER" }, { name: "c", type: "DATE" }];

Deno.test("AlignedText puts the columns that don't fit into a line below the others", () => {
  const linesOf = (width: number) => new AlignedText(COLUMNS).lines([["abc", "12", "day"]], width);
  assertEquals(linesOf(12), "a     b  c\n───  ──  ───\nabc  12  day\n");
  assertEquals(linesOf(11), "a     b\n───  ──\nabc  12\n\nc\n───\nday\n");
  assertEquals(linesOf(1), "a\n───\nabc\n\n b\n──\n12\n\nc\n───\nday\n");
});

Deno.test("AlignedText counts the cells of wide and combining characters", () => {
  const rows = ["東京", "e\u0301", "😀", "한글", "𝒳"].map((text) => [text, "1"]);
  assertEquals(new AlignedText(COLUMNS.slice(0, 2)).lines(rows).split("\n").slice(2, -1), [
    "東京  1",
    "e\u0301     1",
    "😀    1",
    "한글  1",
    "𝒳     1",
  ]);
});
