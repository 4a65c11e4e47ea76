import { assertEquals } from "@std/assert";
import { collectAtOnce } from "../../internal/garbage.ts";
import { ManualClock } from "../../testing/manual_clock.ts";
import { trimWhenQuiet } from "./reused_memory.ts";

Deno.test("trimWhenQuiet trims after the last collection, and every 15 s while they go on", () => {
  const clock = new ManualClock();
  const trims: number[] = [];
  const stop = trimWhenQuiet(clock, () => trims.push(clock.now()));
  const collectAt = (...times: number[]) => {
    for (clock.milliseconds of times) collectAtOnce();
  };
  collectAt(0, 14_000, 15_000, 16_000);
  assertEquals([trims, [...clock.timers.values()]], [[15_000], [3000]]);
  clock.expire();
  collectAt(60_000);
  stop();
  collectAt(90_000);
  assertEquals([trims, clock.timers.size], [[15_000, 16_000], 0]);
});
