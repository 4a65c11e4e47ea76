import { assertEquals } from "@std/assert";
import { A, ALICE, B, SchedulerFixture } from "../../testing/scheduler_fixture.ts";
import { updateGraph } from "../../testing/scheduler_simulation.ts";

Deno.test("isWorkerFull gives the first worker that reports only its share of short tasks, unless results are small", () => {
  const tasksOfWorkers = (nbytes: number) => {
    const fixture = new SchedulerFixture();
    for (const worker of [A, B]) fixture.addWorker(worker, 1);
    fixture.client(ALICE, updateGraph(Array.from({ length: 41 }, (_, i) => [`x-${i}`])));
    fixture.finish("x-0", nbytes);
    return [...fixture.state.workers.values()].map(({ busy }) => busy).sort((a, b) => a - b);
  };
  assertEquals([tasksOfWorkers(1e6), tasksOfWorkers(8)], [[2, 20], [2, 38]]);
});
