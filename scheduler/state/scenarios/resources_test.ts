/** Where tasks run that wait for an abstract resource, on workers with threads to spare. */

import { assert, assertEquals } from "@std/assert";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { A, ALICE, B, SchedulerFixture } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";

/** Two workers with many threads and a GPU. A has an input of `nbytes`, and tasks that take it. */
function waiting(names: readonly string[], nbytes = 8): SchedulerFixture {
  const fixture = new SchedulerFixture({ unknownTaskDuration: 100 });
  const add = (address: typeof A) => {
    const facts = {
      address,
      status: "running",
      nthreads: 10_000,
      name: address,
      memory_limit: null,
    } as const;
    fixture.state.addWorker({ ...facts, resources: { GPU: 1 } }, fixture.now++);
  };
  add(A);
  fixture.client(ALICE, updateGraph([["input"]]));
  fixture.finish("input", nbytes);
  fixture.client(ALICE, updateGraph(names.map((name) => [name, ["input"], "g"]), { resources: { GPU: 1 } }));
  add(B);
  fixture.flush();
  return fixture;
}

function look(fixture: SchedulerFixture): string[] {
  fixture.state.handle([{ op: "tick" }], fixture.now++);
  return fixture.flush();
}

Deno.test("Half of the tasks that wait for a GPU move to a worker with another, and are asked for once", () => {
  const fixture = waiting(["v", "w", "x", "y", "z"]);
  assertEquals([look(fixture), look(fixture)], [[`${A} recall-tasks y z`], []]);
  const run_id = fixture.state.tasks.get("z" as Key)?.runId ?? -1;
  const sent = fixture.worker(A, { op: "reschedule", key: "z" as Key, run_id, stimulus_id: "recalled" });
  assertEquals(sent.at(-1), `${B} compute-task z`);
});

Deno.test("A task waits for a GPU until that has been held for longer than its input takes to move", () => {
  const fixture = waiting(["x", "y"], 11e9); // 110 s at 100 MB/s
  assertEquals(look(fixture), []);
  const began = fixture.now;
  let sent: string[] = [];
  while (sent.length === 0 && fixture.now < began + 1000) {
    fixture.advance(10);
    sent = fixture.flush();
  }
  assertEquals(sent[0], `${A} recall-tasks y`);
  assert(fixture.now - began > 100 && fixture.now - began < 200, `It waited ${fixture.now - began} s`);
});

Deno.test("Restricted tasks don't hide stealable ones, and one scan recalls a limited number", () => {
  const names = (prefix: string, length: number) => Array.from({ length }, (_, i) => `${prefix}${i}`);
  const fixture = waiting(names("x", 9000));
  const options = { resources: { GPU: 1 }, workers: [A] };
  fixture.client(ALICE, updateGraph(names("named", 100).map((name) => [name, [], "g"]), options));
  const recalled = () => fixture.state.workers.get(A)?.recalled.size;
  if (recalled() === 0) look(fixture);
  assert((recalled() ?? 0) > 1000 && (recalled() ?? 0) <= 4096, `${recalled()} tasks were recalled`);
});

Deno.test("A worker that leaves is not asked for tasks that waited for its GPU", () => {
  const fixture = waiting(["x", "y"]);
  fixture.removeWorker(A);
  assertEquals(look(fixture).filter((line) => line.startsWith(A)), []);
});
