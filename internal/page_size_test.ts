import { assertEquals } from "@std/assert";
import { PageSize } from "./page_size.ts";

const MIB = 2 ** 20;
const [SMALL, LARGE] = [4096, 2 * MIB];

/** Returns the parts of a piece, in a process that grows by `growth` bytes when that is first written to. */
function partsOf(bytes: number, growth: number): [offset: number, length: number][] {
  const piece = new Uint8Array(7 + bytes).fill(1).subarray(7);
  const pages = new PageSize(() => 100 * MIB + (piece.includes(0) ? growth : 0));
  return pages.partsToWrite(piece).map(({ byteOffset, length }) => [byteOffset - 7, length]);
}

/** Tells for each piece whether it is taken to have small or large pages; in capitals if it was looked at. */
function verdicts(growths: readonly number[]): string {
  let readings: number[] = [];
  const pages = new PageSize(() => readings.shift() ?? NaN);
  const piece = new Uint8Array(4 * MIB);
  return growths.map((growth) => {
    readings = [0, growth];
    const letter = pages.partsToWrite(piece).length === 1 ? "s" : "l";
    return readings.length === 0 ? letter.toUpperCase() : letter;
  }).join("");
}

const times = (count: number, growth: number) => new Array<number>(count).fill(growth);

Deno.test("PageSize takes pages for large if one write grows the process by more than half of one", () => {
  for (const growth of [MIB + 1, LARGE]) assertEquals(partsOf(LARGE, growth), [[0, 1]]);
  for (const growth of [-LARGE, 0, SMALL, 65_536, MIB]) assertEquals(partsOf(LARGE, growth), [[0, LARGE]]);
});

Deno.test("PageSize has one byte of each large page written, and all of a piece that is smaller than one", () => {
  assertEquals(partsOf(LARGE - 1, LARGE), [[0, LARGE - 1]]);
  assertEquals(partsOf(4 * MIB, LARGE), [[0, 1], [LARGE, 1]]);
  assertEquals(partsOf(4 * MIB + 1, LARGE), [[0, 1], [LARGE, 1], [4 * MIB, 1]]);
});

Deno.test("PageSize is not misled beyond their own pieces by looks during which other threads got memory", () => {
  assertEquals(verdicts([SMALL, LARGE, SMALL, ...times(3, LARGE), SMALL, SMALL]), "SLSLLLSS");
});

Deno.test("PageSize seldom looks while pages are large, and notices when the system has none left", () => {
  assertEquals(verdicts([...times(12, LARGE), ...times(7, SMALL)]), "LLLLllllLlllllllSSS");
});
