import { assert, assertEquals, assertRejects } from "@std/assert";
import { type Clock, systemClock } from "../../internal/async/clock.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { benchmark } from "./hardware_benchmarks.ts";

/** A clock that advances 1 ms per reading, and records the longest time between two sleeps. */
function tickingClock(): Clock & { longest: number } {
  let [time, paused] = [0, 0];
  const clock = {
    ...systemClock,
    longest: 0,
    now: () => ++time,
    sleep(_milliseconds: number, signal?: AbortSignal): Promise<void> {
      clock.longest = Math.max(clock.longest, time - paused);
      paused = time;
      return Promise.try(() => signal?.throwIfAborted());
    },
  };
  return clock;
}

Deno.test("The memory benchmark yields to the event loop, however long it runs", async () => {
  const clock = tickingClock();
  const { signal } = new AbortController();
  const speeds = await benchmark("memory", () => Promise.resolve(), "", { clock, duration: 0.1, signal });
  assertEquals(Object.keys(speeds).length, 5);
  assert(clock.longest < 20, `${clock.longest} ms without a pause`);
});

Deno.test("benchmark stops soon after it is aborted", async () => {
  const over = new AbortController();
  let echoes = 0;
  const echo = () => Promise.resolve(++echoes === 3 && over.abort(new Error("gone")));
  const measuring = { clock: tickingClock(), duration: 10, signal: over.signal };
  await assertRejects(() => benchmark("tcp://127.0.0.1:1" as Address, echo, "", measuring), Error, "gone");
  assert(echoes < 20, `${echoes} echoes`);
});
