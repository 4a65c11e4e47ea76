import { assertEquals } from "@std/assert";
import { systemClock } from "../../internal/async/clock.ts";
import { RequestPacer } from "./pace.ts";

Deno.test("RequestPacer has requests wait that come without a pause, and not those of a browser", async () => {
  let now = 0;
  const waits: number[] = [];
  const sleep = (ms: number) => {
    waits.push(ms);
    return Promise.resolve();
  };
  const pace = new RequestPacer({ ...systemClock, now: () => now, sleep });
  const { signal } = new AbortController();
  for (let i = 0; i < 50; i++) await pace.turn(signal);
  assertEquals(waits, []);
  for (let i = 0; i < 3; i++) await pace.turn(signal);
  assertEquals(waits, [5, 10, 15]);
  await pace.turn(signal, 40);
  assertEquals(waits.pop(), 215);
  now += 1000;
  await pace.turn(signal);
  assertEquals(waits.length, 3);
});
