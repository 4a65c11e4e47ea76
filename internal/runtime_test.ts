import { assertEquals, assertThrows } from "@std/assert";
import { bytesOfLargePages, hasLargePages, runtime } from "./runtime.ts";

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

Deno.test("bytesOfLargePages has one byte of each 2 MiB, and none outside of the memory", () => {
  const places = (bytes: number) =>
    bytesOfLargePages(new Uint8Array(5 * MIB).subarray(7, 7 + bytes)).map((
      one,
    ) => [one.byteOffset, one.length]);
  assertEquals(places(0), []);
  assertEquals(places(4 * MIB), [[7, 1], [7 + 2 * MIB, 1]]);
  assertEquals(places(4 * MIB + 1), [[7, 1], [7 + 2 * MIB, 1], [7 + 4 * MIB, 1]]);
});

Deno.test("runtime.faultOf takes only a fault of the system for a passing one, and no wrong path", () => {
  const faultAt = (path: string) => runtime.faultOf(assertThrows(() => runtime.readTextSync(path)));
  assertEquals(faultAt(`${import.meta.filename}.absent`), "absent");
  if (Deno.build.os !== "windows") assertEquals(faultAt(`${import.meta.filename}/below`), "no file");
  assertEquals(runtime.faultOf(new Error("Stale file handle (os error 116)")), "passing");
  assertEquals(runtime.faultOf(new Deno.errors.PermissionDenied("Denied (os error 13)")), "denied");
  assertEquals(runtime.faultOf(new Error("its content has changed")), undefined);
});
