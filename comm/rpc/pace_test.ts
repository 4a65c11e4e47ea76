import { assert, assertEquals } from "@std/assert";
import type { Comm } from "../core/comm.ts";
import { systemClock } from "../../internal/async/clock.ts";
import type { Address } from "../../protocol/messages/types/common.ts";
import { Pace, SLOWEST_RATE, UnansweredError } from "./pace.ts";

Deno.test("Pace tells a link on which nothing comes from a peer that is alive, and does not answer", () => {
  for (const signs of [0, 1]) {
    let look = () => {};
    const clock = {
      ...systemClock,
      every: (_milliseconds: number, given: () => void) => {
        look = given;
        return () => {};
      },
    };
    const comm = { peerAddress: "tcp://10.0.0.1:1" as Address, sentBytes: 100, receivedBytes: 100 };
    using pace = new Pace(comm as Partial<Comm> as Comm, 1000, clock, new Set());
    comm.receivedBytes += signs;
    for (let i = 0; i < 8; i++) look();
    const { reason } = pace.signal;
    assert(reason instanceof UnansweredError, String(reason));
    assertEquals(reason.isLinkSilent, signs === 0);
  }
});

/** Returns the look at which the first of some requests is given up. Looks are a millisecond apart. */
function givenUpAt(requests: number, bytesAt: (look: number) => number): number {
  const looks: (() => void)[] = [];
  const every = (_milliseconds: number, look: () => void) => (looks.push(look), () => {});
  const comm = { peerAddress: "tcp://10.0.0.1:1" as Address, sentBytes: 0, receivedBytes: 0 };
  const open = new Set<Pace>();
  const watch = () => new Pace(comm as Partial<Comm> as Comm, 10, { ...systemClock, every }, open);
  using pace = watch();
  for (let i = 1; i < requests; i++) watch();
  watch()[Symbol.dispose](); // one that has ended shares nothing
  for (let look = 1; look <= 1000; look++) {
    comm.receivedBytes += bytesAt(look);
    looks[0]?.();
    if (pace.signal.aborted) return look;
  }
  return Infinity;
}

Deno.test("Pace lets requests share the slowest rate", () => {
  const quarter = () => SLOWEST_RATE / 4;
  assertEquals([1, 2, 4].map((requests) => givenUpAt(requests, quarter)), [10, 14, Infinity]);
  assertEquals(givenUpAt(4, (look) => look % 5 === 0 ? 5 * quarter() : 0), Infinity, "in bursts");
});

Deno.test("Pace waits no longer for a peer that stops because other requests are open", () => {
  const stops = (look: number) => look === 1 ? 20 * SLOWEST_RATE : 0;
  assertEquals([1, 100].map((requests) => givenUpAt(requests, stops)), [27, 27]);
  assertEquals(givenUpAt(100, () => 0), 7);
});
