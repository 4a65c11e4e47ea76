import { assertEquals } from "@std/assert";
import type { Comm } from "../../core/comm.ts";
import { systemClock } from "../../../internal/async/clock.ts";
import { StalledReaders } from "./stalled_readers.ts";

/** A fake comm with the fields that `StalledReaders` reads. */
function comm(
  queuedBytes: number | undefined,
  sentBytes: number,
): Comm & { queuedBytes: number; sentBytes: number } {
  return { queuedBytes, sentBytes } as Comm & { queuedBytes: number; sentBytes: number };
}

Deno.test("StalledReaders reports a comm once that makes no progress within the timeout", () => {
  const stalled: [Comm, number][] = [];
  const watch = new StalledReaders(60_000, (one, bytes) => stalled.push([one, bytes]), systemClock);
  const stuck = comm(500, 100);
  const [quiet, slow] = [comm(0, 100), comm(500, 0)];
  for (const one of [stuck, quiet, slow]) watch.add(one);
  for (let now = 0; now < 60_000; now += 15_000) {
    slow.sentBytes++;
    watch.check(now);
  }
  assertEquals(stalled, []);
  slow.sentBytes++;
  watch.check(60_000);
  watch.check(90_000);
  assertEquals(stalled, [[stuck, 500]]);
  watch.check(120_000);
  assertEquals(stalled.length, 2);
  watch.delete(quiet);
});

Deno.test("StalledReaders resets when the queue has drained", () => {
  let count = 0;
  const watch = new StalledReaders(60_000, () => count++, systemClock);
  const peer = comm(500, 100);
  watch.add(peer);
  watch.check(0);
  watch.check(50_000);
  peer.queuedBytes = 0;
  watch.check(55_000);
  peer.queuedBytes = 500;
  watch.check(61_000);
  watch.check(120_000);
  assertEquals(count, 0);
  watch.check(121_000);
  assertEquals(count, 1);
});

Deno.test("StalledReaders has a timer only while there is a comm between processes", () => {
  const watch = new StalledReaders(60_000, () => {}, systemClock);
  watch.add(comm(undefined, 0)); // with a timer this test would leak one
  const peer = comm(0, 0);
  watch.add(peer);
  watch.delete(peer);
});
