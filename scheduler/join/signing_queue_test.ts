import { assertEquals, assertRejects } from "@std/assert";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import { SigningQueue } from "./signing_queue.ts";

const NEVER = new AbortController().signal;

function setUp() {
  const clock = new ManualClock();
  const queue = new SigningQueue(clock);
  const started: string[] = [];
  return {
    clock,
    started,
    ask: (group: string, signal = NEVER) =>
      queue.turn(group, signal).then(() => void started.push(`${group} at ${clock.now()}`)),
    /** Runs the timers in virtual time, until there are none. */
    async drain() {
      for (const [callback, delay] of clock.timers) {
        clock.timers.delete(callback);
        clock.milliseconds += delay;
        const count = started.length;
        callback();
        while (started.length === count) await Promise.resolve();
      }
    },
  };
}

Deno.test("SigningQueue admits 1,000 simultaneous joins, at 100 per second", async () => {
  const { ask, drain, started } = setUp();
  await Promise.all([...Array.from({ length: 1000 }, () => ask("join")), drain()]);
  assertEquals(started, Array.from({ length: 1000 }, (_, i) => `join at ${i * 10}`));
});

Deno.test("SigningQueue serves a renewal before the joins that were queued earlier", async () => {
  const { ask, drain, started } = setUp();
  await Promise.all([ask("join"), ask("join"), ask("join"), ask("renew"), ask("renew"), drain()]);
  assertEquals(started, ["join at 0", "renew at 10", "join at 20", "renew at 30", "join at 40"]);
});

Deno.test("SigningQueue keeps its rate for requests that come one after another", async () => {
  const { ask, drain, started } = setUp();
  for (let i = 0; i < 3; i++) await Promise.all([ask("join"), drain()]);
  assertEquals(started, ["join at 0", "join at 10", "join at 20"]);
});

Deno.test("SigningQueue gives no turn to a request that was abandoned, and leaves no timer", async () => {
  const { ask, drain, started, clock } = setUp();
  const leaving = new AbortController();
  const abandoned = assertRejects(() => ask("gone", leaving.signal), Error, "left");
  leaving.abort(new Error("left"));
  await abandoned;
  assertEquals(clock.timers.size, 0);
  await assertRejects(() => ask("gone", leaving.signal), Error, "left");
  await Promise.all([ask("join"), drain()]);
  assertEquals(started, ["join at 0"]);
});
