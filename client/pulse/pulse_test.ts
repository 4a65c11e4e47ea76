import { assertEquals } from "@std/assert";
import type { Address, ClientId } from "../../messages/common.ts";
import type { ConnectionPool } from "../../rpc/pool.ts";
import { ManualClock } from "../../testing/manual_clock.ts";
import { Pulse } from "./pulse.ts";

const TASK = {
  scheduler: "tcp://127.0.0.1:1" as Address,
  client: "client" as ClientId,
  secret: "secret",
  intervalMs: 60_000,
  security: {},
};

/** Returns the milliseconds at which signs of life are promised, with a link that is busy for `busyMs`. */
function promisedAt(busyMs: number, stopsAtMs = Infinity): number[] {
  const clock = new ManualClock();
  const link = { sentBytes: 0, receivedBytes: 0 };
  const times: number[] = [];
  const call = () => Promise.resolve(times.push(clock.now()));
  const pulse = new Pulse(TASK, link, { call } as unknown as ConnectionPool, clock);
  for (const [callback, ms] of clock.timers) {
    if (clock.now() < busyMs) link.receivedBytes++;
    clock.milliseconds += ms;
    clock.timers.delete(callback);
    callback();
    if (clock.now() >= stopsAtMs) pulse.stop();
  }
  pulse.stop();
  return times;
}

Deno.test("The thread for signs of life starts after a second, when the link is idle", () => {
  assertEquals(promisedAt(0), [1000]);
  assertEquals(promisedAt(3000), [3200]);
});

Deno.test("A link that is never idle puts the thread off for ten seconds", () => {
  assertEquals(promisedAt(Infinity), [10_000]);
});

Deno.test("A client that is closed while its thread is put off starts none", () => {
  assertEquals(promisedAt(Infinity, 2000), []);
});
