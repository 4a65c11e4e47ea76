import { assertEquals } from "@std/assert";
import { type Clock, systemClock } from "../../internal/clock.ts";
import { guardWith, THRESHOLDS } from "../../testing/memory_guard.ts";

/** A worker of 1,000 bytes, of which it uses 750. At each look it has taken 50 more of its spare buffers. */
const USUAL = { unmanaged: 200, results: 400, spares: 150, garbage: 0, taken: 50, isWriting: true };

/** Returns a guard that has looked once, and so has had garbage collected. */
function circulating(thresholds = THRESHOLDS) {
  let [now, target, tick] = [USUAL, NaN, () => {}];
  const seen: string[] = [];
  const spares = { nbytes: 0, taken: 0 };
  const store = { recycler: { spares }, isWriting: true, capTarget: (nbytes: number) => target = nbytes };
  const clock: Clock = { ...systemClock, every: (_ms, callback) => (tick = callback, () => {}) };
  const guard = guardWith({
    clock,
    thresholds,
    store,
    used: () => now.unmanaged + now.results + now.spares + now.garbage,
    dropped: () => now.spares + now.garbage,
    results: () => ({ nbytes: now.results, mayLeave: true }),
    collect: () => seen.push("collect"),
    onPause: (isPaused) => seen.push(isPaused ? "pause" : "resume"),
    onWait: (isWaiting) => seen.push(isWaiting ? "wait" : "go on"),
  });
  /** Returns the store's target after some looks, and what was done in them. */
  const look = (changes: Partial<typeof USUAL> = {}, times = 1) => {
    now = { ...USUAL, ...changes };
    [spares.nbytes, store.isWriting] = [now.spares, now.isWriting];
    for (let i = 0; i < times; i++) {
      spares.taken += now.taken;
      tick();
    }
    return [target, ...seen.splice(0)];
  };
  assertEquals(look(), [450, "collect"]);
  return { look, reads: guard.reads, [Symbol.dispose]: () => guard[Symbol.dispose]() };
}

const BEHIND = { results: 560, spares: 0 };

Deno.test("While memory circulates, garbage is collected only at every thirtieth look", () => {
  using worker = circulating();
  assertEquals(worker.look({}, 29), [450]);
  assertEquals(worker.look(), [450, "collect"]);
});

Deno.test("Spare buffers are collected soon after the last was taken, to make room for other work", () => {
  using worker = circulating();
  assertEquals(worker.look({ taken: 0 }, 2), [450]);
  assertEquals(worker.look({ taken: 0 }), [450, "collect"]);
});

Deno.test("Memory stops circulating if it is ample, not reused, mostly garbage, or needed for other things", () => {
  const cases = [
    [{ spares: 0 }, 10, []],
    [{ taken: 0, results: 500, spares: 10 }, 10, ["collect"]],
    [{ spares: 0, garbage: 150 }, 1, ["collect"]],
    [{ unmanaged: 500, results: 100 }, 1, ["collect"]],
  ] as const;
  for (const [changes, looks, done] of cases) {
    using worker = circulating();
    assertEquals(worker.look(changes, looks), [Infinity, ...done], JSON.stringify(changes));
  }
});

Deno.test("While memory circulates, tasks and reads wait for a disk that is behind, without a collection", async () => {
  using worker = circulating();
  assertEquals(worker.look(BEHIND), [450, "wait"]);
  const reading = worker.reads.pass(1, (room) => Promise.race([room, "waits"]));
  assertEquals(worker.look(), [450, "go on"]);
  assertEquals(await reading, "waits");
});

Deno.test("Nobody waits for a disk that takes nothing, or in a worker that is never to pause", () => {
  for (const [pause, isWriting] of [[0.8, false], [Infinity, true]] as const) {
    using worker = circulating({ ...THRESHOLDS, pause });
    assertEquals(worker.look({ ...BEHIND, isWriting }), [450]);
  }
});

Deno.test("A process that is too large halts and collects though memory circulates; if that lasts, it pauses", () => {
  using worker = circulating();
  const large = { spares: 210, taken: 0 };
  assertEquals(worker.look(large), [450, "collect", "wait"]);
  assertEquals(worker.look(large, 9).filter((done) => done !== "collect"), [Infinity, "pause", "go on"]);
  assertEquals(worker.look(), [450, "resume"]);
});
