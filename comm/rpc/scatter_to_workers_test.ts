import { assertEquals, assertRejects } from "@std/assert";
import type { Comm } from "../core/comm.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { serializeValue } from "../../protocol/values/serialize.ts";
import { Serialized } from "../../protocol/msgpack/serialized.ts";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import { copiesOf, scatterDeadline, scatterToWorkers, type Values } from "./scatter_to_workers.ts";

const WORKERS = ["a", "b", "c"] as Address[];
const VALUES = { x: serializeValue(1), y: serializeValue(2) };

function listed(whoHas: ReadonlyMap<string, readonly string[]>): Record<string, readonly string[]> {
  return Object.fromEntries(whoHas);
}

/** Records the values sent to each worker; the workers in `refuse` store nothing. */
function recorder(...refuse: string[]) {
  const given: [string, string[]][] = [];
  const give = (worker: Address, values: Values) => {
    given.push([worker, Object.keys(values)]);
    return Promise.resolve(!refuse.includes(worker));
  };
  return { given, give };
}

Deno.test("scatterToWorkers assigns keys to workers round-robin", async () => {
  const { given, give } = recorder();
  const whoHas = await scatterToWorkers(VALUES, WORKERS, 1, 2, give);
  assertEquals(listed(whoHas), { x: ["c"], y: ["a"] });
  assertEquals(given, [["c", ["x"]], ["a", ["y"]]]);
});

Deno.test("scatterToWorkers sends each worker one request with all of its values", async () => {
  const { given, give } = recorder();
  const whoHas = await scatterToWorkers(VALUES, WORKERS, 3, 0, give);
  assertEquals(Array.from(whoHas.values(), (holders) => holders.toSorted()), [WORKERS, WORKERS]);
  assertEquals(given, [["a", ["x", "y"]], ["b", ["x", "y"]], ["c", ["x", "y"]]]);
});

Deno.test("scatterToWorkers tries the next workers in place of those that fail", async () => {
  const { given, give } = recorder("a");
  const whoHas = await scatterToWorkers({ x: VALUES.x }, WORKERS, 2, 0, give);
  assertEquals(listed(whoHas), { x: ["b", "c"] });
  assertEquals(given.map(([worker]) => worker), ["a", "b", "c"]);
});

Deno.test("scatterToWorkers returns no holders for a value that no worker stored", async () => {
  const { given, give } = recorder("a", "b", "c");
  const whoHas = await scatterToWorkers({ x: VALUES.x }, WORKERS, 1, 1, give);
  assertEquals(listed(whoHas), { x: [] });
  assertEquals(given.map(([worker]) => worker), ["b", "c", "a"]);
});

Deno.test("scatterToWorkers rejects with the error that a request throws", async () => {
  const give = () => Promise.reject(new TypeError("broken"));
  await assertRejects(() => scatterToWorkers(VALUES, WORKERS, 1, 0, give), TypeError, "broken");
});

Deno.test("copiesOf is one without broadcast, all with it, and never more than there are workers", () => {
  const cases = [[false, 1], [true, 3], [1, 1], [2, 2], [2.5, 2], [0, 1], [-1, 1], [NaN, 1], [9, 3]] as const;
  for (const [broadcast, expected] of cases) assertEquals(copiesOf(broadcast, 3), expected);
});

Deno.test("scatterDeadline extends the deadline while bytes are sent to its worker, but not to others", () => {
  const secondsIfSendingTo = (address: string, until: number) => {
    const clock = new ManualClock();
    const comm = { peerAddress: address as Address, sentBytes: 0 };
    const pool = { openComms: [comm as Partial<Comm> as Comm] };
    const values = { x: new Serialized({}, [new Uint8Array(1e6)]) };
    using limit = scatterDeadline("a" as Address, values, undefined, pool, clock);
    for (const [callback, milliseconds] of clock.timers) {
      clock.timers.delete(callback);
      clock.milliseconds += milliseconds;
      comm.sentBytes = Math.min(clock.milliseconds, 1000 * until);
      callback();
    }
    assertEquals(
      limit.signal?.reason.message,
      `Worker "a" did not store the value of "x" within ${clock.milliseconds} ms`,
    );
    return Math.round(clock.milliseconds / 1000);
  };
  assertEquals([secondsIfSendingTo("a", 50), secondsIfSendingTo("b", 50)], [71, 11]);
  assertEquals(secondsIfSendingTo("a", 1000), 111, "other requests to it don't keep it open for ever");
});
