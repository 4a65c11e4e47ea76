import { assertEquals } from "@std/assert";
import { Ledger } from "../../../../runtime/memory/ledger.ts";
import { InputCache } from "./input_cache.ts";

function makeCache(limits: { heapBytes: number; totalBytes: number }) {
  const timers: (() => void)[] = [];
  const ledger = new Ledger();
  ledger.publish({ limit: 4 * limits.totalBytes, pauseBytes: Infinity, killBytes: Infinity });
  const cache = new InputCache<string, string>(ledger, limits.heapBytes, (act) => timers.push(act));
  return {
    cache,
    add: (key: string, heapBytes: number, bufferBytes = 0, needed = "") =>
      cache.add(key, key, { heapBytes, bufferBytes, storedBytes: 0 }, (other) => needed.includes(other)),
    keys: () => [..."abcd"].filter((key) => cache.get(key) !== undefined).join(""),
    endPeriod: () => timers.shift()?.(),
    timers,
  };
}

Deno.test("InputCache makes room in the heap by dropping the least recently used entries", () => {
  const { cache, add, keys } = makeCache({ heapBytes: 30, totalBytes: Infinity });
  for (const key of "abc") add(key, 10);
  cache.get("a");
  assertEquals([add("d", 10), keys()], [true, "acd"]);
});

Deno.test("InputCache drops nothing for a value that can't fit beside the needed entries", () => {
  const { add, keys } = makeCache({ heapBytes: 30, totalBytes: Infinity });
  for (const key of "abc") add(key, 10);
  assertEquals([add("d", 15, 0, "ab"), keys()], [false, "abc"]);
  assertEquals([add("d", 15, 0, "a"), keys()], [true, "ad"]);
});

Deno.test("InputCache keeps buffers beyond its limit only while a task needs them", () => {
  const { cache, add, keys } = makeCache({ heapBytes: 30, totalBytes: 100 });
  add("a", 1, 500);
  add("b", 1, 50);
  cache.trim((key) => "ab".includes(key));
  assertEquals(keys(), "ab");
  cache.trim((key) => key === "b");
  assertEquals(keys(), "b");
});

Deno.test("InputCache drops entries that go unused for a period, and then leaves no timer", () => {
  const { cache, add, keys, endPeriod, timers } = makeCache({ heapBytes: 30, totalBytes: 100 });
  add("a", 1);
  add("b", 1);
  endPeriod();
  cache.get("b");
  endPeriod();
  assertEquals(keys(), "b");
  for (let i = 0; i < 3; i++) endPeriod();
  assertEquals([keys(), timers.length], ["", 0]);
});
