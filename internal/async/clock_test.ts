import { assertEquals, assertRejects } from "@std/assert";
import { getEventListeners } from "node:events";
import { systemClock } from "./clock.ts";

Deno.test("systemClock does not fire very long or infinite timers at once", async () => {
  for (const milliseconds of [2 ** 31, 1e12, Infinity]) {
    let ranOut = false;
    const cancel = systemClock.timer(milliseconds, () => void (ranOut = true));
    const controller = new AbortController();
    const slept = systemClock.sleep(milliseconds, controller.signal);
    await systemClock.sleep(1);
    await systemClock.sleep(1); // a timer that overflowed to 1 ms would have fired by now
    controller.abort(new TypeError("woken"));
    await assertRejects(() => slept, TypeError, "woken");
    cancel();
    assertEquals(ranOut, false);
  }
});

Deno.test("systemClock.sleep uses one listener per signal, and removes it afterwards", async () => {
  const controller = new AbortController();
  const { signal } = controller;
  const listeners = () => getEventListeners(signal, "abort").length;
  const sleepers = (milliseconds: number) => [1, 2, 3].map(() => systemClock.sleep(milliseconds, signal));
  const short = sleepers(0);
  const during = listeners();
  await Promise.all(short);
  assertEquals([during, listeners()], [1, 0]);
  const long = sleepers(Infinity);
  controller.abort(new TypeError("woken"));
  await Promise.all(long.map((slept) => assertRejects(() => slept, TypeError, "woken")));
  assertEquals(listeners(), 0);
});
