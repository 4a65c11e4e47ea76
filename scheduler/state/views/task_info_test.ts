import { assertEquals } from "@std/assert";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { A, ALICE, SchedulerFixture } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";

Deno.test("describeTask reports where a task is, and the size of its result once that is known", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["x"], ["y", ["x"]]]));
  fixture.finish("x", 0);
  const sent = ["x", "y", "unknown"].map((key) => {
    const facts = fixture.state.view.tasks.describe(key as Key);
    return facts && [facts.nbytes, facts.whoHas, facts.processingOn, facts.dependencies, facts.dependents];
  });
  assertEquals<unknown>(sent, [
    [0, [A], null, [], [["y", "processing"]]],
    [null, [], A, [["x", "memory"]], []],
    undefined,
  ]);
});
