import { assertEquals } from "@std/assert";
import type { TaskRow } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import type { FunctionHash, Key } from "../../../protocol/messages/types/field_validators.ts";
import { Pickled } from "../../../protocol/msgpack/serialized.ts";
import { A, ALICE, B, keys, SchedulerFixture } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { taskErred } from "../../../tests/support/scheduler/scheduler_simulation.ts";

const F = "f" as FunctionHash;
const PICKLE = new Pickled({ "pickled-obj": Uint8Array.of(1), "compression": [] }, []);

/** A worker of each runtime. */
class Fixture extends SchedulerFixture {
  constructor() {
    super();
    this.addWorker(A);
    const python = { address: B, name: B, status: "running", nthreads: 1, memory_limit: null } as const;
    this.state.addWorker({ ...python, runtime: "python" }, this.now++);
    this.flush();
  }

  submit(...tasks: readonly TaskRow[]): string[] {
    const functions = [[F, Uint8Array.of(1)]] as const;
    const groups = [{ function: F, tasks }];
    return this.client(ALICE, { op: "update-graph", groups, functions, annotations: {}, fifo_timeout: 0 });
  }
}

Deno.test("SchedulerState sends each task of a graph to a worker of its runtime", () => {
  const fixture = new Fixture();
  const arrays: TaskRow = ["arrays" as Key, PICKLE, []];
  const ours: TaskRow = ["ours" as Key, new Uint8Array(), [["arrays" as Key, 0]]];
  const back: TaskRow = ["back" as Key, PICKLE, [["ours" as Key, 0]]];
  assertEquals(fixture.submit(arrays, ours, back), [`${B} compute-task arrays`]);
  const toOurs = fixture.finish("arrays");
  assertEquals(toOurs.filter((line) => line.startsWith(A)), [
    `${A} register-functions f`,
    `${A} compute-task ours`,
  ]);
  assertEquals(fixture.finish("ours").filter((line) => line.startsWith(B)), [`${B} compute-task back`]);
});

Deno.test("SchedulerState creates native tasks for the TypeScript tasks in a Python graph", () => {
  const fixture = new Fixture();
  const row = { dependencies: [], order: 0, annotations: { runtime: "deno" } };
  const lines = fixture.client(
    ALICE,
    {
      op: "python-graph",
      keys: keys("ours"),
      rows: [{ ...row, key: "ours" as Key, task: [F, new Uint8Array(), []] }],
      functions: { [F]: Uint8Array.of(1) },
      submittingTask: null,
      fifoTimeout: 0,
      actors: false,
    } as never, // it comes from the scheduler, and not from a link
  );
  assertEquals(lines, [`${A} register-functions f`, `${A} compute-task ours`]);
});

Deno.test("A task whose input its worker can't read fails with that reason, and the input stays", () => {
  const fixture = new Fixture();
  fixture.submit(["input" as Key, new Uint8Array(), []], ["task" as Key, PICKLE, [["input" as Key, 0]]]);
  fixture.finish("input");
  const lines = fixture.worker(B, taskErred("input", -1, "unreadable"));
  assertEquals(lines, [`${B} free-keys task input`, "alice task-erred task"]);
  assertEquals([fixture.stateOf("input"), fixture.stateOf("task")], ["memory", "erred"]);
});
