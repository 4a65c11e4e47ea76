import { assertEquals, assertThrows } from "@std/assert";
import { AssertionError } from "../../../../internal/assert.ts";
import { Multiset } from "./multiset.ts";

Deno.test("Multiset lists the kinds with a positive count, in insertion order", () => {
  const counts = new Multiset<string>();
  for (const kind of ["a", "b", "a", "c"]) counts.add(kind);
  assertEquals([...counts], [["a", 2], ["b", 1], ["c", 1]]);
  counts.remove("a");
  counts.remove("b");
  counts.add("b");
  assertEquals([...counts], [["a", 1], ["c", 1], ["b", 1]]);
  counts.remove("a");
  assertEquals([...counts], [["c", 1], ["b", 1]]);
  assertEquals([counts.of("c"), counts.of("a")], [1, 0]);
  for (const kind of ["b", "c"]) counts.remove(kind);
  assertEquals([...counts], []);
  assertThrows(() => counts.remove("d"), AssertionError, "negative");
});

Deno.test("Multiset keeps the order of very many kinds, and the oldest comes first again when they are few", () => {
  const counts = new Multiset<number>();
  for (let kind = 0; kind < 100; kind++) counts.add(kind);
  counts.remove(0);
  counts.add(50);
  counts.add(0);
  assertEquals([counts.first, counts.of(50), [...counts].at(-1)], [undefined, 2, [0, 1]]);
  for (let kind = 1; kind < 99; kind++) counts.remove(kind);
  assertEquals([counts.first, [...counts]], [50, [[50, 1], [99, 1], [0, 1]]]);
});
