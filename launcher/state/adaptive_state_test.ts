import { assertEquals } from "@std/assert";
import { AdaptiveState, type AdaptiveStep } from "./adaptive_state.ts";

const LIMITS = { minimum: 0, maximum: 10, waitCount: 3 };
const STAY: AdaptiveStep = { start: 0, close: [] };

/** Looks at a cluster of `planned`, of which the scheduler can spare `spare`. */
function look(
  state: AdaptiveState,
  target: number,
  planned: readonly string[],
  spare: readonly string[] = [],
  starting: readonly string[] = [],
): AdaptiveStep {
  return state.handle({ wanted: state.within(target), planned, spare, starting: new Set(starting) });
}

Deno.test("AdaptiveState starts missing workers at once, within the limits", () => {
  const state = new AdaptiveState({ ...LIMITS, minimum: 2 });
  assertEquals(look(state, 0, []), { start: 2, close: [] });
  assertEquals(look(state, 5, ["a", "b"]), { start: 3, close: [] });
  assertEquals(look(state, 500, ["a", "b"]), { start: 8, close: [] });
  assertEquals(look(state, 2, ["a", "b"]), STAY);
});

Deno.test("AdaptiveState closes a worker that waitCount consecutive polls found unnecessary", () => {
  const state = new AdaptiveState(LIMITS);
  for (let i = 0; i < 2; i++) assertEquals(look(state, 1, ["a", "b"], ["b"]), STAY);
  assertEquals(look(state, 1, ["a", "b"], ["b"]), { start: 0, close: ["b"] });
});

Deno.test("AdaptiveState restarts the count after a poll at which the worker was needed", () => {
  const state = new AdaptiveState(LIMITS);
  for (let i = 0; i < 10; i++) {
    for (let j = 0; j < 2; j++) assertEquals(look(state, 1, ["a", "b"], ["b"]), STAY);
    assertEquals(look(state, 2, ["a", "b"]), STAY);
  }
  for (let i = 0; i < 10; i++) {
    for (let j = 0; j < 2; j++) assertEquals(look(state, 1, ["a", "b"], [j === i % 2 ? "a" : "b"]), STAY);
  }
});

Deno.test("AdaptiveState waits longer after closing a worker too early, until a close proves right", () => {
  const state = new AdaptiveState(LIMITS);
  const looksUntilClosed = () => {
    for (let polls = 1;; polls++) if (look(state, 0, ["a"], ["a"]).close.length > 0) return polls;
  };
  const missed = Array.from({ length: 5 }, () => {
    const polls = looksUntilClosed();
    look(state, 1, []);
    return polls;
  });
  assertEquals(missed, [3, 6, 12, 24, 24]);
  looksUntilClosed();
  for (let i = 0; i < 24; i++) look(state, 0, []);
  look(state, 1, []);
  assertEquals(looksUntilClosed(), 3);
});

Deno.test("AdaptiveState gives up workers that are still starting before those that run, the latest first", () => {
  const state = new AdaptiveState({ ...LIMITS, waitCount: 1 });
  const planned = ["a", "b", "c", "d"];
  assertEquals(look(state, 3, planned, ["a"], ["c", "d"]).close, ["d"]);
  assertEquals(look(state, 1, planned, ["a"], ["c", "d"]).close, ["d", "c", "a"]);
});

Deno.test("AdaptiveState closes only its own workers, and no more than the surplus", () => {
  const state = new AdaptiveState({ ...LIMITS, waitCount: 1 });
  assertEquals(look(state, 1, ["a", "b", "c"], ["z", "a", "b", "c"]).close, ["a", "b"]);
});

Deno.test("AdaptiveState backs off while worker starts fail, until one succeeds", () => {
  const state = new AdaptiveState(LIMITS);
  const pauses: number[] = [];
  let pause = 0;
  const lookUntil = (count: number) => {
    while (pauses.length < count) {
      if (look(state, 2, []).start === 0) {
        pause++;
        continue;
      }
      pauses.push(pause);
      pause = 0;
      for (let i = 0; i < 2; i++) state.onStartFailed();
    }
  };
  lookUntil(9);
  assertEquals(pauses, [0, 1, 2, 4, 8, 16, 32, 64, 64]);
  while (look(state, 2, []).start === 0);
  state.onStarted();
  state.onStartFailed();
  assertEquals([look(state, 2, []).start, look(state, 2, []).start], [0, 2]);
});
