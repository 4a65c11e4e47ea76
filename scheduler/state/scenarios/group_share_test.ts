import { assertEquals } from "@std/assert";
import { A, ALICE, B, SchedulerFixture } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { type GraphRowSpec, updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";

const map = (name: string, length: number) =>
  Array.from({ length }, (_, i): GraphRowSpec => [`${name}-${i}`, [], name]);

Deno.test("isWorkerFull gives the first worker that reports only its share of a group, whatever else is queued", () => {
  for (const others of [0, 100]) {
    const fixture = new SchedulerFixture();
    for (const worker of [A, B]) fixture.addWorker(worker, 1);
    fixture.client(ALICE, updateGraph([...map("x", 40), ...map("y", others)]));
    fixture.finish("x-0");
    assertEquals([...fixture.state.workers.values()].map(({ busy }) => busy), [19, 2]);
  }
});
