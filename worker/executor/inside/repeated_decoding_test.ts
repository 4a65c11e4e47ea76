import { assertEquals } from "@std/assert";
import { RepeatedDecoding } from "./repeated_decoding.ts";

function warnings(numberOf: (task: number) => number, ms: number, taskMs: number): number {
  const repeated = new RepeatedDecoding();
  return Array.from({ length: 10_000 }, (_, i) => repeated.note(numberOf(i), ms, taskMs)).filter(Boolean)
    .length;
}

Deno.test("RepeatedDecoding warns once, and only where sharing would help", () => {
  assertEquals(warnings((i) => i % 10, 20, 30), 1);
  assertEquals(warnings((i) => Math.floor(i / 3), 20, 30), 0, "few tasks take each");
  assertEquals(warnings(() => 1, 20, 1000), 0, "the tasks are long");
  assertEquals(warnings(() => 1, 0.5, 0.6), 0, "the operand is small");
});
