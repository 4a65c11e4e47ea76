import { assert, assertEquals } from "@std/assert";
import type { Comm } from "../core/comm.ts";
import { systemClock } from "../../internal/async/clock.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { MIN_TRANSFER_RATE, MinRateMonitor, UnansweredError } from "./min_transfer_rate.ts";

Deno.test("MinRateMonitor distinguishes a silent connection from a live peer that does not reply", () => {
  for (const signs of [0, 1]) {
    let check = () => {};
    const clock = {
      ...systemClock,
      every: (_milliseconds: number, given: () => void) => {
        check = given;
        return () => {};
      },
    };
    const comm = { peerAddress: "tcp://10.0.0.1:1" as Address, sentBytes: 100, receivedBytes: 100 };
    using monitor = new MinRateMonitor(comm as Partial<Comm> as Comm, 1000, clock, new Set());
    comm.receivedBytes += signs;
    for (let i = 0; i < 8; i++) check();
    const { reason } = monitor.signal;
    assert(reason instanceof UnansweredError, String(reason));
    assertEquals(reason.isConnectionSilent, signs === 0);
  }
});

/** Returns the check at which the first of several requests times out. Checks are 1 ms apart. */
function givenUpAt(requests: number, bytesAt: (check: number) => number): number {
  const checks: (() => void)[] = [];
  const every = (_milliseconds: number, check: () => void) => (checks.push(check), () => {});
  const comm = { peerAddress: "tcp://10.0.0.1:1" as Address, sentBytes: 0, receivedBytes: 0 };
  const open = new Set<MinRateMonitor>();
  const watch = () => new MinRateMonitor(comm as Partial<Comm> as Comm, 10, { ...systemClock, every }, open);
  using monitor = watch();
  for (let i = 1; i < requests; i++) watch();
  watch()[Symbol.dispose](); // a finished request takes no share of the bandwidth
  for (let check = 1; check <= 1000; check++) {
    comm.receivedBytes += bytesAt(check);
    checks[0]?.();
    if (monitor.signal.aborted) return check;
  }
  return Infinity;
}

Deno.test("MinRateMonitor lets concurrent requests share the minimum rate", () => {
  const quarter = () => MIN_TRANSFER_RATE / 4;
  assertEquals([1, 2, 4].map((requests) => givenUpAt(requests, quarter)), [10, 14, Infinity]);
  assertEquals(givenUpAt(4, (check) => check % 5 === 0 ? 5 * quarter() : 0), Infinity, "in bursts");
});

Deno.test("MinRateMonitor gives a stalled peer no extra time because other requests are open", () => {
  const stops = (check: number) => check === 1 ? 20 * MIN_TRANSFER_RATE : 0;
  assertEquals([1, 100].map((requests) => givenUpAt(requests, stops)), [27, 27]);
  assertEquals(givenUpAt(100, () => 0), 7);
});
