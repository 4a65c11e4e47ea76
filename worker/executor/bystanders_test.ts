import { assertEquals } from "@std/assert";
import { type Bystander, spareBystanders } from "./bystanders.ts";
import type { ExecutionRequest } from "./executor.ts";

const task = (functionHash: string, more: Partial<Bystander> = {}): Bystander => {
  return {
    request: { functionHash } as ExecutionRequest,
    hasSeceded: false,
    isAlone: false,
    doubts: 0,
    ...more,
  };
};
const UNKNOWN = { culprit: undefined, functionHash: undefined };

Deno.test("spareBystanders lets a task that waits outlive any number of ends that others explain", () => {
  const waiting = task("f", { hasSeceded: true });
  const other = task("g");
  for (let i = 0; i < 10; i++) {
    assertEquals([...spareBystanders([waiting, other], UNKNOWN)], [waiting]);
    assertEquals([...spareBystanders([waiting, task("g", { isAlone: true })], UNKNOWN)], [waiting]);
    assertEquals([...spareBystanders([waiting], { ...UNKNOWN, functionHash: "g" })], [waiting]);
    assertEquals([...spareBystanders([waiting, other], { ...UNKNOWN, culprit: other })], [waiting]);
  }
});

Deno.test("spareBystanders gives up a task at the third end that nothing else explains, or if it is the culprit", () => {
  const waiting = task("f", { hasSeceded: true });
  const ends = [UNKNOWN, { ...UNKNOWN, functionHash: "f" }, UNKNOWN];
  assertEquals(ends.map((end) => spareBystanders([waiting, task("g")], end).size), [1, 1, 0]);
  const culprit = task("f", { hasSeceded: true });
  assertEquals(spareBystanders([culprit], { ...UNKNOWN, culprit }).size, 0);
});
