import { assertEquals } from "@std/assert";
import { Serialized } from "../../../protocol/msgpack/serialized.ts";
import { A, ALICE, keys, SchedulerFixture } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { taskErred, updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";
import { ADMINISTRATOR } from "./ownership.ts";

Deno.test("TaskQueries.latestFailures lists the tasks that raised errors, not their dependents", () => {
  const fixture = new SchedulerFixture({ failuresKept: 2 });
  const culprits = () => fixture.state.machine.failures.list(ADMINISTRATOR).map(({ culprit }) => culprit);
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["a"], ["b", ["a"]], ["c"], ["d"]]));
  for (const key of ["a", "c"]) fixture.fail(key);
  assertEquals([culprits(), fixture.stateOf("b")], [["c", "a"], "erred"]);
  fixture.client(ALICE, { op: "client-releases-keys", keys: keys("c") });
  assertEquals([culprits(), fixture.stateOf("c")], [["c", "a"], "unknown"]);
  fixture.fail("d");
  assertEquals(culprits(), ["d", "c"], "only two are kept");
});

Deno.test("TaskQueries.latestFailures keeps no large errors", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["a"]]));
  const exception = new Serialized({ serializer: "pickle" }, [new Uint8Array(200_000)]);
  fixture.worker(A, { ...taskErred("a", 1, "x"), exception } as never);
  assertEquals(
    fixture.state.machine.failures.list(ADMINISTRATOR)[0]?.exception,
    "The error was too large to be kept",
  );
});
