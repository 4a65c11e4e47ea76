import { assertEquals, assertThrows } from "@std/assert";
import { Config } from "../../runtime/config/config.ts";
import { type Clock, systemClock, TIMER_MAX_MS } from "../../internal/async/clock.ts";
import { systemIds } from "../../internal/ids.ts";
import { Lifetime, lifetimeOf, type LifetimeOptions } from "./lifetime.ts";

/** Milliseconds until the lifetime expires; undefined if it never does. */
function lived(options: LifetimeOptions, random = 0.5): number | undefined {
  let now = 5;
  let next: (() => void) | undefined;
  const clock: Clock = {
    ...systemClock,
    now: () => now,
    timer: (milliseconds, callback) => {
      assertEquals(milliseconds <= TIMER_MAX_MS, true);
      next = () => {
        now += milliseconds;
        callback();
      };
      return () => next = undefined;
    },
  };
  let end: number | undefined;
  using lifetime = new Lifetime(options, () => end = now - 5, clock, { ...systemIds, random: () => random });
  for (let timer = next; timer !== undefined; timer = next) {
    next = undefined;
    timer();
  }
  assertEquals(lifetime.isOver, end !== undefined);
  return end;
}

Deno.test("Lifetime expires after its duration, plus or minus the stagger", () => {
  assertEquals(lived({}), undefined);
  assertEquals(lived({ lifetimeStagger: "1s" }), undefined);
  assertEquals(lived({ lifetime: "0s", lifetimeStagger: "1s" }), undefined);
  assertEquals(lived({ lifetime: 100 }), 100);
  assertEquals(lived({ lifetime: "10s", lifetimeStagger: "2s" }, 0), 8000);
  assertEquals(lived({ lifetime: "10s", lifetimeStagger: "2s" }, 0.75), 11_000);
  assertEquals(lived({ lifetime: "1s", lifetimeStagger: "2s" }, 0), 0);
  assertEquals(lived({ lifetime: "60 days" }), 60 * 86_400_000); // longer than the maximum timer delay
});

Deno.test("Lifetime does not expire once it is disposed of", () => {
  let cancelled = 0;
  const clock: Clock = { ...systemClock, timer: () => () => cancelled++ };
  new Lifetime({ lifetime: 1 }, () => {}, clock)[Symbol.dispose]();
  assertEquals(cancelled, 1);
});

Deno.test("lifetimeOf rejects stagger and restart without a lifetime", () => {
  const none = new Config();
  const lasting = none.with({ "distributed.worker.lifetime.duration": "1h" });
  for (const options of [{ lifetimeStagger: "5m" }, { lifetimeRestart: true }]) {
    assertThrows(() => lifetimeOf(options, none), TypeError, "set --lifetime");
    assertEquals(lifetimeOf(options, lasting).lifetime, 3_600_000);
  }
  assertEquals(lifetimeOf({ lifetimeRestart: false }, none), { lifetime: undefined, lifetimeStagger: 0 });
});
