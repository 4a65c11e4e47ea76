import { assertEquals } from "@std/assert";
import {
  atMost,
  bareLine,
  either,
  faster,
  type Line,
  markdownOf,
  overLinks,
  partOfDask,
  sectionOf,
  smaller,
  tableOf,
  verdictOf,
} from "./judge.ts";

function line(readings: Line["readings"], tcpCounts = false): Line {
  return { what: "a thing", target: "good", readings, tcpCounts };
}

Deno.test("faster and smaller tell a ratio with its numbers, and reach a target that is just met", () => {
  assertEquals(faster(15_000, 300, "tasks/s", 50), {
    value: 50,
    text: "50× (15,000 against 300 tasks/s)",
    isReached: true,
  });
  assertEquals(faster(14_999, 300, "tasks/s", 50).isReached, false);
  assertEquals(smaller(1.25, 25, "ms", 1 / 20), {
    value: 0.05,
    text: "1/20 (1.25 against 25 ms)",
    isReached: true,
  });
  assertEquals(smaller(3, 2, "ms", 1), { value: 1.5, text: "1.5× (3 against 2 ms)", isReached: false });
});

Deno.test("either is reached if one of its two readings is", () => {
  const [good, bad] = [atMost(1, " ms", 1), atMost(2, " ms", 1)];
  const reached = [either(good, bad, "x"), either(bad, good, "x"), either(bad, bad, "x")];
  assertEquals(reached.map(({ isReached }) => isReached), [true, true, false]);
});

Deno.test("partOfDask judges a time, and tells what its target leaves beside a bare program", () => {
  const timeOf = (kind: string, link: string) => kind === "python" ? 10 : link === "tls" ? 0.5 : 1;
  const table = (bare: number) =>
    partOfDask({ what: "a task", times: 20, unit: "ms", timeOf, bare: ["a byte", bare] })
      .map((line) => markdownOf("a", line));
  const own = "| `a`: a task | ≤ 1/20 of Dask's | 1/20 (0.5 against 10 ms); 1/10 (1 against 10 ms) | yes |";
  const bare = (rest: string) => `| \`a\`: without this package: a byte | none | ${rest} |`;
  assertEquals(table(0.4), [own, bare("1/25 (0.4 against 10 ms), which leaves 0.1 ms; tls only | reported")]);
  assertEquals(table(0.6)[1], bare("1/16.7 (0.6 against 10 ms), which leaves nothing; tls only | reported"));
  assertEquals(table(NaN), [own, bare("it failed, and the run printed why | not measured")]);
});

Deno.test("bareLine never counts as reached", () => {
  assertEquals(verdictOf(bareLine("a link", faster(2, 1, "MB/s", 1))), "reported");
});

Deno.test("verdictOf goes by tls, and by tcp only where that counts", () => {
  const over = (tls: number, tcp: number) => overLinks((link) => atMost({ tls, tcp }[link], " ms", 10));
  assertEquals(verdictOf(line(over(5, 50))), "yes");
  assertEquals(verdictOf(line(over(50, 5))), "no");
  assertEquals(verdictOf(line(over(5, 50), true)), "no");
  assertEquals(verdictOf(line(over(5, 5), true)), "yes");
});

Deno.test("verdictOf never says yes without a number and a limit", () => {
  assertEquals(verdictOf(line("it failed")), "not measured");
  assertEquals(verdictOf(line([])), "not measured");
  assertEquals(verdictOf(line([faster(1, 0, "tasks/s", 50)])), "not measured");
  assertEquals(verdictOf(line([atMost(NaN, " ms", 10)])), "not measured");
  assertEquals(verdictOf(line([{ value: 1, text: "1" }])), "reported");
});

Deno.test("markdownOf says if only one scheme was measured, and keeps an error within its cell", () => {
  const tls = overLinks(() => atMost(20, " ms", 10), ["tls"]);
  assertEquals(markdownOf("a", line(tls)), "| `a`: a thing | good | 20 ms; tls only | **no** |");
  assertEquals(markdownOf("a", line("x | y")), "| `a`: a thing | good | x \\| y | not measured |");
});

Deno.test("tableOf replaces all lines of the rows that were measured, and keeps the others in order", () => {
  const order = ["a", "a-b", "c"];
  const lines = (...values: number[]) => values.map((value) => line([atMost(value, " ms", 10)]));
  const old = tableOf(order, new Map([["a", lines(1, 2)], ["a-b", lines(3)], ["c", lines(4)]]));
  assertEquals(
    tableOf(order, new Map([["c", lines(6)], ["a", lines(5)]]), `Some facts.\n\n${old}\n`),
    tableOf(order, new Map([["a", lines(5)], ["a-b", lines(3)], ["c", lines(6)]])),
  );
});

Deno.test("sectionOf keeps the circumstances of rows that stay, until all are measured again", () => {
  const after = (old: string, facts: string, ...rows: string[]) =>
    sectionOf(["a", "b"], new Map(rows.map((row) => [row, [line("x")]])), facts, old);
  const prose = (section: string) => section.split("\n\n").filter((part) => !part.startsWith("|"));
  const third = after(after(after("\n", "First.", "a", "b"), "Second.", "a"), "Third.", "b");
  assertEquals(prose(third), ["First.", "Measured later: `a`. Second.", "Measured later: `b`. Third."]);
  assertEquals(prose(after(third, "Fourth.", "a", "b")), ["Fourth."]);
});
