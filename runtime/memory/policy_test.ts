import { assertEquals } from "@std/assert";
import {
  admission,
  hasDroppedEnough,
  hasGrownEnough,
  isAboutToPause,
  Ladder,
  type Limits,
  type MemoryThresholds,
  type Reading,
  type Steps,
} from "./policy.ts";

const MB = 1e6;
const THRESHOLDS: MemoryThresholds = { target: 0.6, spill: 0.7, pause: 0.8, terminate: 0.95 };
const LIMITS: Limits = { limit: 1000 * MB, pauseBytes: 800 * MB, killBytes: 950 * MB };
const NO_LIMITS: Limits = { limit: Infinity, pauseBytes: Infinity, killBytes: Infinity };

/** Returns a function that checks a busy worker of 1,000 MB, 100 ms after the previous check. */
function checker(thresholds: Partial<MemoryThresholds> = {}) {
  const ladder = new Ladder({ ...THRESHOLDS, ...thresholds });
  let now = 0;
  return (megabytes: number, more: Partial<Reading> = {}): Steps =>
    ladder.next({
      ...{ now: now += 100, limit: 1000 * MB, used: megabytes * MB, wanted: 0, reclaimable: 0, results: 0 },
      ...{ mayLeave: false, isBusy: true, ...more },
    });
}

const times = <T>(count: number, act: () => T) => Array.from({ length: count }, act);

Deno.test("Ladder does nothing below the spill threshold, and pauses only above the pause threshold", () => {
  assertEquals(checker()(690), { isTight: false, spill: 0, collect: false, pause: false });
  assertEquals(checker()(750), { isTight: true, spill: 150 * MB, collect: true, pause: false });
  assertEquals(checker()(850), { isTight: true, spill: 250 * MB, collect: true, pause: true });
  assertEquals(checker({ spill: Infinity })(850), { isTight: true, spill: 0, collect: true, pause: true });
});

Deno.test("Ladder does not spill for caches and garbage, unless the worker pauses", () => {
  const spill = (used: number, reclaimable: number) =>
    checker()(used, { reclaimable: reclaimable * MB }).spill;
  assertEquals([spill(750, 400), spill(750, 100), spill(850, 400)], [0, 50 * MB, 250 * MB]);
});

Deno.test("Ladder makes room for an allocation that waits, without a pause", () => {
  const steps = checker()(600, { wanted: 300 * MB });
  assertEquals(steps, { isTight: true, spill: 300 * MB, collect: true, pause: false });
});

Deno.test("Ladder pauses early if memory grows so fast that a nanny would kill the worker", () => {
  const pausedAt = (sizes: readonly number[], terminate = 0.95) => {
    const check = checker({ terminate });
    return sizes.filter((size) => check(size).pause);
  };
  assertEquals(pausedAt([450, 550, 650, 750, 790]), [750]);
  assertEquals(pausedAt([450, 550, 650, 750, 850], Infinity), [850], "no nanny");
  assertEquals(pausedAt([650, 700, 750, 800, 850]), [850], "slowly");
  assertEquals(pausedAt([500, 600, 710, 710, 790]), [710, 790], "after a pause");
  assertEquals(pausedAt([400, 400, 780, 780]), [], "a single jump");
});

Deno.test("Ladder resumes if there is nothing left to free, and pauses again if memory keeps growing", () => {
  const check = checker();
  /** Whether the worker is paused at the first and at the last of 100 checks. */
  const pauses = (used: number, more: Partial<Reading> = { isBusy: false }) =>
    times(100, () => check(used, more).pause).filter((_, i) => i % 99 === 0);
  assertEquals(pauses(850, { isBusy: true }), [true, true]);
  assertEquals(pauses(850, { isBusy: false, mayLeave: true }), [true, true]);
  assertEquals(pauses(850).at(-1), false);
  assertEquals([pauses(890), pauses(790), pauses(830)].flat(), times(6, () => false));
  assertEquals(pauses(910), [true, false]);
  assertEquals(pauses(970), [true, true], "a nanny is about to kill it");
  assertEquals([pauses(700), pauses(810, { isBusy: true })], [[false, false], [true, true]]);
});

Deno.test("Ladder resumes even above the limit if there is no nanny", () => {
  const check = checker({ terminate: Infinity });
  assertEquals(times(100, () => check(1100, { isBusy: false }).pause).at(-1), false);
});

Deno.test("Ladder collects once a second, at each check in a pause, and rarely while the worker is idle", () => {
  const collections = (check: () => Steps) => times(600, check).filter(({ collect }) => collect).length;
  const [busy, paused, idle] = [checker(), checker(), checker()];
  assertEquals(collections(() => busy(750)), 60);
  assertEquals(collections(() => paused(850)), 600);
  assertEquals(collections(() => idle(750, { isBusy: false })), 7);
  assertEquals(collections(() => idle(750)), 60);
});

Deno.test("hasDroppedEnough lets garbage wait while there is room for it", () => {
  const least = (limits: Limits, used: number, isIdle = false) =>
    [10, 40, 80, 130, 600].find((dropped) => hasDroppedEnough(limits, used * MB, dropped * MB, isIdle));
  assertEquals([least(LIMITS, 300), least(LIMITS, 650), least(LIMITS, 900)], [130, 80, 40]);
  assertEquals([least(NO_LIMITS, 300), least(NO_LIMITS, 300, true)], [600, 40]);
});

Deno.test("hasGrownEnough divides the room among the threads, and spares a large live heap", () => {
  const least = (limits: Limits, used: number, threads: number, liveHeap = 0) =>
    [10, 40, 110, 130, 300].find((growth) =>
      hasGrownEnough(limits, used * MB, { growth: growth * MB, liveHeap: liveHeap * MB, threads })
    );
  assertEquals([least(LIMITS, 300, 1), least(LIMITS, 300, 2), least(LIMITS, 600, 4)], [130, 110, 40]);
  assertEquals([least(LIMITS, 790, 1, 500), least(NO_LIMITS, 300, 1)], [300, undefined]);
});

Deno.test("admission waits only while that can help, and refuses only what would be fatal", () => {
  const verdicts = (demand: number, limits = LIMITS) =>
    [[true, 0], [false, 0], [true, 2000]]
      .map(([mayFree, ms]) => admission(limits, demand * MB, mayFree as boolean, ms as number));
  assertEquals(verdicts(790), ["admit", "admit", "admit"]);
  assertEquals(verdicts(900), ["wait", "admit", "admit"]);
  assertEquals(verdicts(960), ["wait", "wait", "refuse"]);
  assertEquals(verdicts(5000, { ...LIMITS, killBytes: Infinity }), ["wait", "admit", "admit"]);
});

Deno.test("isAboutToPause leaves each thread room for a significant allocation below the pause threshold", () => {
  const limits = { limit: 1000e6, pauseBytes: 800e6, killBytes: 950e6 };
  assertEquals([700e6, 780e6].map((used) => isAboutToPause(limits, used, 1)), [false, true]);
  assertEquals(isAboutToPause(limits, 700e6, 4), true);
  assertEquals(isAboutToPause({ ...limits, pauseBytes: Infinity }, 980e6, 1), true);
});
