import { assertEquals } from "@std/assert";
import { RateLimitedLog } from "./rate_limited_log.ts";

/** A `RateLimitedLog` with a fake clock, and the lines that it wrote. */
function logOf(): { log: RateLimitedLog; lines: string[]; time: { now: number } } {
  const lines: string[] = [];
  const time = { now: 0 };
  return { log: new RateLimitedLog((text) => lines.push(text), { now: () => time.now }), lines, time };
}

Deno.test("RateLimitedLog allows a burst of 200 lines per host, then 10 per second, and reports the suppression", () => {
  const { log, lines, time } = logOf();
  for (let i = 0; i < 1000; i++) log.write("10.0.0.1", `line ${i}`);
  assertEquals([lines.length, lines[0], lines[199]], [201, "line 0", "line 199"]);
  assertEquals(lines[200], "Further lines about 10.0.0.1 are suppressed: there are too many");
  time.now = 100;
  for (let i = 0; i < 10; i++) log.write("10.0.0.1", `later ${i}`);
  assertEquals(lines.slice(201), ["later 0 (800 earlier lines about peers were suppressed)"]);
  time.now = 100_000;
  log.write("10.0.0.1", "last");
  assertEquals(lines.slice(202), ["last (9 earlier lines about peers were suppressed)"]);
  for (let i = 0; i < 1000; i++) log.write("10.0.0.1", "x");
  assertEquals(
    [lines.length, lines.at(-1)],
    [203 + 200, "Further lines about 10.0.0.1 are suppressed: there are too many"],
  );
});

Deno.test("RateLimitedLog: one host does not use up the quota of another", () => {
  const { log, lines } = logOf();
  for (let i = 0; i < 1000; i++) log.write("10.0.0.1", "x");
  log.write("10.0.0.2", "honest");
  assertEquals(lines.at(-1), "honest");
});

Deno.test("RateLimitedLog limits the lines about all hosts together, and the number of remembered hosts", () => {
  const { log, lines, time } = logOf();
  for (let i = 0; i < 100_000; i++) log.write(`host-${i}`, "x");
  assertEquals(
    [lines.length, lines.at(-1)],
    [1001, "Further lines about peers are suppressed: there are too many"],
  );
  time.now = 1000;
  log.write("another", "y");
  assertEquals(lines.slice(1001), ["y (99000 earlier lines about peers were suppressed)"]);
});
