import { assertEquals, assertRejects, assertStrictEquals } from "@std/assert";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import type { Comm } from "../core/comm.ts";
import type { ConnectOptions } from "../core/connect.ts";
import { RelayFallback } from "./relay_fallback.ts";

const WORKER = "tls://10.0.0.7:4000" as Address;

/** A fallback whose dials and clock the test controls. */
function setUp() {
  const dials: { way: string; options: ConnectOptions; result: PromiseWithResolvers<Comm> }[] = [];
  const dialling = (way: string) => (_address: Address, options: ConnectOptions) => {
    const result = Promise.withResolvers<Comm>();
    dials.push({ way, options, result });
    return result.promise;
  };
  const clock = new ManualClock();
  const ways = () => nextTurn().then(() => dials.map(({ way }) => way));
  return { fallback: new RelayFallback(dialling("direct"), dialling("relay"), clock), dials, clock, ways };
}

function newComm(): Comm {
  const comm = { closed: false, abort: () => void (comm.closed = true) };
  return comm as unknown as Comm;
}

Deno.test("RelayFallback leaves the relay alone if the worker's own port answers in time", async () => {
  const { fallback, dials, clock, ways } = setUp();
  const connecting = fallback.connect(WORKER, {});
  dials[0]?.result.resolve(newComm());
  await connecting;
  clock.expire();
  assertEquals([await ways(), fallback.usesRelay(WORKER)], [["direct"], false]);
});

Deno.test("RelayFallback keeps to the relay for five minutes, and probes take it for longer", async () => {
  const { fallback, dials, clock, ways } = setUp();
  const connecting = fallback.connect(WORKER, {});
  clock.expire();
  assertEquals(await ways(), ["direct", "relay"]);
  const [relayed, late] = [newComm(), newComm()];
  dials[1]?.result.resolve(relayed);
  assertStrictEquals(await connecting, relayed);
  assertEquals(dials[0]?.options.signal?.aborted, true);
  dials[0]?.result.resolve(late);
  void fallback.connect(WORKER, {});
  clock.milliseconds = 5 * 60_000;
  void fallback.connect(WORKER, { isProbe: true });
  void fallback.connect(WORKER, {});
  assertEquals((await ways()).slice(2), ["relay", "relay", "direct"]);
  assertEquals([relayed.closed, late.closed], [false, true]);
});

Deno.test("RelayFallback goes on dialling directly if the relay refuses, and reports that error", async () => {
  const { fallback, dials, ways } = setUp();
  const connecting = fallback.connect(WORKER, {});
  dials[0]?.options.onFailure?.(new Error("connection refused"));
  assertEquals(await ways(), ["direct", "relay"]);
  dials[1]?.result.reject(new Error("this worker can't be relayed"));
  await nextTurn();
  assertEquals(dials[0]?.options.signal?.aborted, false);
  dials[0]?.result.reject(new Error("timed out"));
  await assertRejects(() => connecting, Error, "timed out");
});
