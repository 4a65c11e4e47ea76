import { assertEquals } from "@std/assert";
import { hasLargePages } from "./runtime.ts";

const MIB = 2 ** 20;

/** Returns the decision for a process that grows by `growth` bytes when the memory is first written to. */
function decide(bytes: number, growth: number): boolean {
  const memory = new Uint8Array(bytes).fill(1);
  return hasLargePages(memory, () => 100 * MIB + (memory.includes(0) ? growth : 0));
}

Deno.test("hasLargePages holds if one write grows the process by more than half a large page", () => {
  for (const growth of [MIB + 1, 2 * MIB]) assertEquals(decide(2 * MIB, growth), true);
  for (const growth of [-2 * MIB, 0, 4096, 65_536, MIB]) assertEquals(decide(2 * MIB, growth), false);
});

Deno.test("hasLargePages does not hold for memory that is smaller than a large page", () => {
  assertEquals(decide(2 * MIB - 1, 2 * MIB), false);
});
