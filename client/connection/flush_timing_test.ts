import { assertEquals } from "@std/assert";
import { setImmediate } from "node:timers/promises";
import { FlushTiming } from "./flush_timing.ts";

/**
 * Returns the requests that each flush serves, for requests that are a few microtasks and `gaps` ms apart.
 */
async function served(gaps: readonly number[], between?: (timing: FlushTiming) => void): Promise<number[]> {
  let now = 0;
  const [waiting, counts]: [number[], number[]] = [[], []];
  const timing = new FlushTiming(() => now, () => counts.push(waiting.splice(0).length));
  for (const gap of gaps) {
    waiting.push(now += gap);
    timing.request(now);
    for (let i = 0; i < 10; i++) await undefined;
    between?.(timing);
  }
  await setImmediate();
  return counts;
}

const even = (count: number, gap: number) => new Array<number>(count).fill(gap);

Deno.test("FlushTiming flushes a fast loop once per millisecond, and the remainder in the same turn", async () => {
  assertEquals(await served(even(23, 1 / 8)), [1, 1, 9, 9, 3]);
});

Deno.test("FlushTiming holds nothing back in a loop that computes between its requests", async () => {
  assertEquals(await served(even(5, 2)), even(5, 1));
  assertEquals(await served([...even(4, 0), ...even(3, 2)]), [1, 1, 3, 1, 1]);
});

Deno.test("FlushTiming holds nothing back in a loop that waits for answers", async () => {
  assertEquals(await served(even(5, 0), (timing) => timing.endBurst()), even(5, 1));
});

Deno.test("FlushTiming ends its wait if the program computes between microtasks", async () => {
  let [now, flushedAt] = [0, 0];
  const timing = new FlushTiming(() => now, () => flushedAt = now);
  for (let i = 0; i < 6; i++) await timing.request(now);
  for (; now < 1000; now += 25) await undefined;
  assertEquals(flushedAt, 25);
});

Deno.test("FlushTiming holds nothing back if it may not wait", async () => {
  let flushes = 0;
  const timing = new FlushTiming(() => 0, () => flushes++);
  for (let i = 0; i < 6; i++) await timing.request(0, false);
  assertEquals(flushes, 6);
});
