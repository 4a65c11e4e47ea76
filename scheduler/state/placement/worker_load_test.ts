import { assertEquals } from "@std/assert";
import { A, ALICE, SchedulerFixture } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { type GraphRowSpec, updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";

const LOADS = Array.from({ length: 20 }, (_, i): GraphRowSpec => [`load-${i}`, [], "load"]);
const STEPS = LOADS.map(([load], i): GraphRowSpec => [`sum-${i}`, i === 0 ? [load] : [`sum-${i - 1}`, load]]);

/** Returns how many loads wait behind the first step of a fold, after `count` loads of so many seconds. */
function loadsWaiting(count: number, seconds: number, nbytes = 1e6): number {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A, 1);
  fixture.client(ALICE, updateGraph([...LOADS, ...STEPS]));
  for (let i = 0; i < count; i++) fixture.finish(`load-${i}`, nbytes, seconds);
  return LOADS.filter(([key]) => fixture.stateOf(key) === "processing").length;
}

Deno.test("delaysFold keeps long tasks from the worker of a fold when the inputs of two more steps are there", () => {
  assertEquals([loadsWaiting(2, 1), loadsWaiting(3, 1)], [1, 0]);
});

Deno.test("delaysFold lets short tasks wait there, and those with small results", () => {
  assertEquals([loadsWaiting(3, 0.001), loadsWaiting(3, 1, 8)], [1, 1]);
});
