import { assertEquals, assertThrows } from "@std/assert";
import * as fc from "fast-check";
import { AssertionError } from "../../../../internal/assert.ts";
import { PriorityCounts } from "./priority_counts.ts";

Deno.test("PriorityCounts counts as a list of the tasks would", async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.tuple(fc.integer({ min: -3, max: 3 }), fc.boolean()), { size: "medium" }),
      (steps) => {
        const urgencies = new PriorityCounts();
        const tasks: number[] = [];
        for (const [urgency, leaves] of steps) {
          if (leaves && tasks.includes(urgency)) {
            tasks.splice(tasks.indexOf(urgency), 1);
            urgencies.remove(urgency);
          } else {
            tasks.push(urgency);
            urgencies.add(urgency);
          }
          assertEquals(urgencies.least, Math.max(...tasks));
          assertEquals(
            urgencies.countUpTo(urgency),
            tasks.filter((other) => other <= urgency).length,
          );
        }
      },
    ),
  );
  assertThrows(() => new PriorityCounts().remove(0), AssertionError, "negative");
});

Deno.test("PriorityCounts skips less urgent tasks, and stops counting at the limit", () => {
  const urgencies = new PriorityCounts();
  for (let urgency = 1000; urgency > 0; urgency--) urgencies.add(urgency);
  const count = (urgency: number, enough: number): [count: number, comparisons: number] => {
    let comparisons = 0;
    const counting = { valueOf: () => (comparisons++, urgency) } as number;
    return [urgencies.countUpTo(counting, enough), comparisons];
  };
  assertEquals([count(0, 3), count(2, 3), count(500, 3)], [[0, 2], [2, 4], [3, 4]]);
});
