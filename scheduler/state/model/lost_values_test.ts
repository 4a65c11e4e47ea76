import { assertEquals } from "@std/assert";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { A, ALICE, B, keys, SchedulerFixture } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";
import { LostValues, reasonOfLoss } from "./lost_values.ts";
import type { TaskState } from "./records/task_state.ts";

const task = (key: string, lost: TaskState["lost"]): TaskState => ({ key, lost }) as unknown as TaskState;

Deno.test("LostValues remembers the thousand most recently lost values", () => {
  const values = new LostValues();
  const lose = (i: number): void => values.add({ key: `v${i}` as Key, worker: A });
  for (let i = 0; i < 1000; i++) lose(i);
  lose(0);
  lose(1000);
  const known = [0, 1, 2, 999, 1000].map((i) => values.reasonFor(`v${i}` as Key) !== undefined);
  assertEquals(known, [true, false, true, true, true]);
});

Deno.test("reasonOfLoss names the value that is gone, and who had it", () => {
  const v = "v" as Key;
  const reasons = [
    task("v", null),
    task("v", { key: v, worker: null }),
    task("v", { key: v, worker: A }),
    task("x", { key: v, worker: null }),
    task("x", { key: v, worker: A }),
  ].map(reasonOfLoss);
  assertEquals(reasons, [
    "lost: no worker holds this value any more, and no task can recompute it",
    "lost: no worker holds this value any more, and no task can recompute it",
    `lost: worker "${A}" had the only copy of this scattered value`,
    `its input "v" was a scattered value that was released, so it can't be computed again`,
    `its input "v" is lost: it was a scattered value, and worker "${A}" had the only copy`,
  ]);
});

/** `sum`, which took the values `v` and `w` before they were released, is on A. */
function withoutInputs(): SchedulerFixture {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.give(A, "v", "w");
  fixture.client(ALICE, updateGraph([["sum", ["v", "w"]]]));
  fixture.finish("sum");
  fixture.client(ALICE, { op: "client-releases-keys", keys: keys("v", "w") });
  assertEquals([...fixture.state.tasks.keys()], keys("sum"));
  fixture.addWorker(B);
  return fixture;
}

/** What becomes of `sum` when it is submitted again, and then lost. */
function lostAgain(fixture: SchedulerFixture): string[] {
  fixture.client(ALICE, updateGraph([["sum", ["v", "w"]]]));
  return fixture.removeWorker(A).filter((line) => line.includes("sum"));
}

Deno.test("A result whose inputs were released can be recomputed once all of them are scattered again", () => {
  const fixture = withoutInputs();
  fixture.give(B, "v", "w");
  assertEquals(lostAgain(fixture), [`${B} compute-task sum`, "alice lost-data sum"]);
});

Deno.test("A result can't be recomputed if an input is missing, or depends on the result itself", () => {
  const reason = `its input "w" was a scattered value that was released, so it can't be computed again`;
  const expected = ["alice lost-data sum", `alice cancelled-keys sum: ${reason}`];
  const half = withoutInputs();
  half.give(B, "v");
  assertEquals(lostAgain(half), expected);
  const circle = withoutInputs();
  circle.give(B, "v");
  circle.client(ALICE, updateGraph([["w", ["sum"], "g"]], { workers: [B] }));
  assertEquals(lostAgain(circle).slice(0, 2), expected);
});
