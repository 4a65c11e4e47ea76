import { assert, assertEquals } from "@std/assert";
import { planSuccession } from "./succession_plan.ts";

const MINUTE = 60_000;

function inMinutes(minutes: number, waited = 0, departures: number[] = []) {
  const tenure = { now: 0, endsAt: minutes * MINUTE, waitedMs: waited * MINUTE };
  const { requestAt, leaveAt, lastAt } = planSuccession(tenure, departures.map((time) => time * MINUTE));
  return [requestAt, leaveAt, lastAt].map((time) => time / MINUTE);
}

Deno.test("planSuccession requests a successor earlier if the queue was slow, but not before half time", () => {
  assertEquals(inMinutes(60), [48, 55, 55]);
  assertEquals(inMinutes(60, 5), [38, 55, 55]);
  assertEquals(inMinutes(60, 600), [27.5, 55, 55]);
  assertEquals(inMinutes(1), [0.4, 0.8, 0.8]);
  assertEquals(inMinutes(0), [0, 0, 0]);
});

Deno.test("planSuccession spreads the departures of workers that start together", () => {
  const departures: number[] = [];
  for (let i = 0; i < 5; i++) departures.push(inMinutes(60, 0, departures)[1] ?? NaN);
  assertEquals(departures, [55, 40, 47.5, 51.25, 43.75]);
});

Deno.test("planSuccession keeps its times in order, wherever the other departures are", () => {
  for (const others of [[-5], [1000], [55, 55], [39, 56], [0, 20, 47, 300]]) {
    const [request = NaN, leave = NaN, last = NaN] = inMinutes(60, 1, others);
    assert(0 < request && request < leave && 40 <= leave && leave <= last, `${others}: ${leave}`);
    assert(!others.includes(leave));
  }
});
