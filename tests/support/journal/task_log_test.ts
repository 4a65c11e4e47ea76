import { assertEquals } from "@std/assert";
import { findRepeats } from "./task_log.ts";

Deno.test("findRepeats forbids a second run unless the first overlaps an outage", () => {
  const firstRuns = [
    { name: "before", start: 0, end: 99 },
    { name: "recent", start: 0, end: 100 },
    { name: "stopped", start: 50, end: Infinity },
    { name: "during", start: 200, end: 210 },
    { name: "after", start: 201, end: 210 },
  ];
  const secondRuns = firstRuns.map(({ name }) => ({ name, start: 300, end: 310 }));
  const runs = [{ name: "once", start: 0, end: 10 }, ...firstRuns, ...secondRuns];
  assertEquals(findRepeats(runs, [{ from: 100, until: 200 }]), {
    twice: ["before", "recent", "stopped", "during", "after"],
    safe: ["once", "before"],
    forbidden: ["before", "after"],
  });
});
