import { assertEquals } from "@std/assert";
import { RepeatedDecodeWarning } from "./repeated_decode_warning.ts";

/** Counts the warnings for 3,000 tasks whose inputs each take `ms` to decode. */
function warnings(numbersOf: (task: number) => readonly number[], ms: number, taskMs: number): number {
  const repeated = new RepeatedDecodeWarning();
  return Array.from({ length: 3000 }, (_, i) => numbersOf(i))
    .flatMap((task) => task.filter((number) => repeated.note(task, number, ms, taskMs))).length;
}

Deno.test("RepeatedDecodeWarning warns once, and only where sharing would help", () => {
  assertEquals(warnings((i) => [i % 10], 20, 30), 1);
  assertEquals(warnings((i) => [Math.floor(i / 3)], 20, 30), 0, "few tasks take each");
  assertEquals(warnings((i) => [i % 200], 20, 30), 0, "they take turns among many");
  assertEquals(warnings(() => [1], 20, 1000), 0, "the tasks are long");
  assertEquals(warnings(() => [1], 0.9, 1), 0, "the operand is small");
});

Deno.test("RepeatedDecodeWarning counts the parts of a table together", () => {
  const parts = (i: number) => [1000 + i, ...Array.from({ length: 200 }, (_, part) => part + 1)];
  assertEquals(warnings(parts, 0.1, 30), 1);
  assertEquals(warnings(parts, 0.1, 100), 0, "the tasks are long");
});

Deno.test("RepeatedDecodeWarning keeps tracking a table among many changing inputs", () => {
  assertEquals(warnings((i) => [0, ...Array.from({ length: 100 }, (_, j) => 1 + 100 * i + j)], 20, 30), 1);
});
