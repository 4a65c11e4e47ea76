import { assertEquals } from "@std/assert";
import { A, ALICE, B, SchedulerFixture } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";

Deno.test("monitoringCounts counts workers by load and status", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.addWorker(B, 1, "paused");
  const { workers } = fixture.state.view.monitoringCounts();
  assertEquals(workers, { idle: 1, partially_saturated: 0, saturated: 0, paused: 1, retiring: 0 });
});

Deno.test("monitoringCounts counts tasks by their state", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A, 4);
  fixture.client(ALICE, updateGraph([["bad"], ["x"], ["y"], ["sum", ["x", "y"]]]));
  fixture.client(ALICE, updateGraph([["pinned"]], { workers: [B] }));
  fixture.fail("bad");
  const { all, erred, processing, unrunnable, waiting } = fixture.state.view.monitoringCounts().tasks;
  assertEquals([all, erred, processing, unrunnable, waiting], [5, 1, 2, 1, 1]);
});

Deno.test("monitoringCounts counts results with their copies", () => {
  const fixture = new SchedulerFixture();
  for (const worker of [A, B]) fixture.addWorker(worker);
  fixture.give(A, "v", "w");
  fixture.copy(B, "v");
  const { held, heldBytes } = fixture.state.view.monitoringCounts();
  assertEquals([held, heldBytes], [3, 24]);
});

Deno.test("monitoringCounts counts the workers that died running a task, but not expected removals", () => {
  const fixture = new SchedulerFixture();
  fixture.client(ALICE, updateGraph([["load-1"]]));
  for (const expected of [false, true, false]) {
    fixture.addWorker(A);
    fixture.removeWorker(A, expected);
  }
  assertEquals(fixture.state.view.monitoringCounts().totals.get("load")?.deaths, 2);
});
