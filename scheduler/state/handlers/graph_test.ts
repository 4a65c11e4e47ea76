import { assertEquals, assertMatch } from "@std/assert";
import type { GraphAnnotations } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import type { FunctionHash, Key } from "../../../protocol/messages/types/field_validators.ts";
import { keyInUse } from "../../../protocol/messages/types/keys.ts";
import {
  A,
  ALICE,
  BOB,
  freed,
  keys,
  SchedulerFixture,
  toClients,
} from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";
import { comparePriority } from "../model/records/task_state.ts";

Deno.test("SchedulerState refuses tasks whose function was never sent, and their dependents", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  const graph = updateGraph([["x", [], "f"], ["y", ["x"], "g"], ["z", [], "g"]], {}, { g: new Uint8Array() });
  assertEquals(fixture.client(ALICE, graph), [
    `${A} register-functions g`,
    `${A} compute-task z`,
    "alice cancelled-keys x y: unknown function",
  ]);
});

Deno.test("SchedulerState refuses only those tasks of a graph that depend on something unknown", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  const lines = fixture.client(ALICE, updateGraph([["x", ["gone"]], ["y", ["x"]], ["z"]]));
  assertEquals(lines.filter((line) => line.startsWith("alice")), [
    "alice cancelled-keys x y: lost dependencies",
  ]);
  assertEquals([...fixture.state.tasks.keys()], keys("z"));
});

Deno.test("SchedulerState keeps the annotations of tasks, and passes them to workers and queries", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  const own = { team: "risk", cost: [1, 2] };
  fixture.state.handleClientMessage(
    ALICE,
    updateGraph([["x"]], { retries: 1, workers: [A], own }),
    fixture.now++,
  );
  const expected = { ...own, retries: 1, workers: [A] };
  const commands = fixture.state.takeOutbox().toWorker.get(A) ?? [];
  assertEquals(commands.flatMap((command) => command.op === "compute-task" ? [command.annotations] : []), [
    expected,
  ]);
  assertEquals(fixture.state.view.snapshot().tasks.map(({ annotations }) => annotations), [expected]);
});

Deno.test("SchedulerState refuses tasks that depend on themselves", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  const rows = [["a", ["b"]], ["b", ["c"]], ["c", ["a"]], ["d", ["a"]], ["e", ["e"]], ["z"]] as const;
  const [refused] = fixture.client(ALICE, updateGraph(rows)).filter((line) => line.startsWith("alice"));
  assertEquals(refused, "alice cancelled-keys a b c d e: cyclic dependencies");
  assertEquals([...fixture.state.tasks.keys()], keys("z"));
});

Deno.test("SchedulerState keeps the first definition of a key", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["x"], ["x", ["x"]]]));
  fixture.client(BOB, updateGraph([["y"], ["x", ["y"]]]));
  assertEquals(fixture.state.tasks.get("x" as Key)?.dependencies.size, 0);
  assertEquals(fixture.finish("x"), ["alice key-in-memory x", "bob key-in-memory x"]);
});

const NAMED: GraphAnnotations = { named: true };
const refusal = (key: string) => `bob cancelled-keys ${key}: ${keyInUse(key)}`;

Deno.test("SchedulerState refuses only the calls that differ from the task with their chosen key", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["a"], ["b"], ["x"], ["y", ["a"]], ["z"]], NAMED));
  assertEquals(fixture.client(BOB, updateGraph([["x", [], "another"], ["z"]], NAMED)), [refusal("x")]);
  assertEquals(fixture.client(BOB, updateGraph([["y", ["b"]]], NAMED)), [refusal("y")]);
  const tasks = [["a" as Key, new Uint8Array([1]), []]] as const;
  const groups = [{ function: "f" as FunctionHash, tasks }];
  assertEquals(fixture.client(BOB, { ...updateGraph([["a"]], NAMED), groups }), [refusal("a")]);
  assertEquals(Array.from(fixture.state.clients.get(BOB)?.wantsWhat ?? [], ({ key }) => key), keys("z"));
});

Deno.test("SchedulerState refuses the dependents of a refused call, until its key is released", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["x"]], NAMED));
  fixture.client(BOB, updateGraph([["x", [], "another"]], NAMED));
  assertEquals(fixture.client(BOB, updateGraph([["y", ["x"]], ["z", ["y"]]])), [
    `bob cancelled-keys y z: ${keyInUse("x")}`,
  ]);
  fixture.client(BOB, { op: "client-releases-keys", keys: keys("x", "y", "z") });
  assertEquals(fixture.client(BOB, updateGraph([["y", ["x"]]])), []);
  assertEquals(fixture.state.clients.get(BOB)?.refusedKeys.size, 0);
});

Deno.test("SchedulerState warns a client once if its restrictions are ignored because the task exists", () => {
  const told = (first: GraphAnnotations, second: GraphAnnotations, client = BOB) => {
    const fixture = new SchedulerFixture();
    fixture.addWorker(A);
    fixture.client(ALICE, updateGraph([["x"], ["y"], ["z"]], first));
    return [updateGraph([["x"], ["y"]], second), updateGraph([["z"]], second)]
      .flatMap((graph) => fixture.client(client, graph)).filter((line) => line.includes(" event "));
  };
  const different: readonly (readonly [GraphAnnotations, GraphAnnotations])[] = [
    [{ workers: ["nobody"] }, {}],
    [{}, { workers: [A] }],
    [{ workers: ["a", "b"] }, { workers: ["a", "c"] }],
    [{ workers: ["a"] }, { workers: ["a"], allow_other_workers: true }],
    [{ resources: { GPU: 1 } }, {}],
    [{ resources: { GPU: 1 } }, { resources: { GPU: 2 } }],
  ];
  for (const [first, second] of different) {
    const [line = "", ...more] = told(first, second);
    assertMatch(
      line,
      /^bob event Task "x" already exists with different workers or resources, .* leave out pure/,
    );
    assertEquals(more, []);
    assertEquals(told(first, second, ALICE), [], "its client knows that");
  }
  assertEquals(told({ workers: ["a", "b"] }, { workers: ["b", "a"], priority: 1 }), []);
  assertEquals(told({ resources: { a: 1, b: 2 } }, { resources: { b: 2, a: 1 } }), []);
  assertEquals(told({ workers: [], resources: {}, allow_other_workers: true }, {}), []);
  for (const first of [{}, { permissions: { read: true as const } }]) {
    assertMatch(
      told(first, { permissions: {} }).join(),
      /^bob event Task "x" already exists with different permissions/,
    );
  }
  assertEquals(told({ permissions: {} }, { permissions: {} }), []);
});

Deno.test("SchedulerState warns a client whose retries have no effect on an unfinished task", () => {
  const told = (first: GraphAnnotations, second: GraphAnnotations, isFinished = false) => {
    const fixture = new SchedulerFixture();
    fixture.addWorker(A);
    fixture.client(ALICE, updateGraph([["x"]], first));
    if (isFinished) fixture.finish("x");
    return fixture.client(BOB, updateGraph([["x"]], second)).filter((line) => line.includes(" event "));
  };
  for (const first of [{}, { retries: 1 }]) {
    assertMatch(
      told(first, { retries: 5 }).join(),
      /^bob event Task "x" already exists with different retries, /,
    );
  }
  assertEquals(told({ retries: 5 }, { retries: 5 }), []);
  assertEquals(told({ retries: 5 }, {}), []);
  assertEquals(told({}, { retries: 5 }, true), []);
});

Deno.test("SchedulerState does not warn a client without restrictions if the result is in memory", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["x"]], { workers: [A] }));
  fixture.finish("x");
  assertEquals(fixture.client(BOB, updateGraph([["x"]])), ["bob key-in-memory x"]);
});

Deno.test("SchedulerState runs tasks as submitted, and uses results before it computes more", () => {
  const fixture = new SchedulerFixture();
  fixture.client(
    ALICE,
    updateGraph([["f1"], ["f2"], ["f3"], ["g1", ["f1"]], ["g2", ["f2"]], ["sum", ["g1", "g2"]]]),
  );
  const order = [...fixture.state.tasks.values()].toSorted((a, b) =>
    (a.priority[2] ?? 0) - (b.priority[2] ?? 0)
  );
  assertEquals(order.map((ts) => ts.key), keys("f1", "g1", "f2", "g2", "sum", "f3"));
});

Deno.test("SchedulerState orders tasks after their inputs, whatever their order in the message", () => {
  const fixture = new SchedulerFixture();
  fixture.client(ALICE, updateGraph([["sum", ["g", "f2"]], ["g", ["f1"]], ["f1"], ["f2"], ["f3"]]));
  const order = [...fixture.state.tasks.values()].toSorted(comparePriority);
  assertEquals(order.map((ts) => ts.key), keys("f1", "g", "f2", "sum", "f3"));
});

Deno.test("SchedulerState runs urgent graphs before others, and old ones before new ones", () => {
  const fixture = new SchedulerFixture();
  fixture.client(ALICE, updateGraph([["f1"]]));
  fixture.client(ALICE, updateGraph([["late"]]));
  fixture.client(ALICE, updateGraph([["urgent"]], { priority: 10 }));
  const priorities = ["f1", "late", "urgent"].map((key) =>
    fixture.state.tasks.get(key as Key)?.priority.slice(0, 2)
  );
  assertEquals(priorities, [[0, 1], [0, 2], [-10, 3]]);
});

Deno.test("SchedulerState gives graphs that follow each other closely one generation", () => {
  const fixture = new SchedulerFixture();
  fixture.client(ALICE, { ...updateGraph([["a"]]), fifo_timeout: 60 });
  fixture.client(ALICE, { ...updateGraph([["b"]]), fifo_timeout: 60 });
  fixture.client(ALICE, { ...updateGraph([["c"]]), fifo_timeout: 0 });
  assertEquals([...fixture.state.tasks.values()].map((ts) => ts.priority[1]), [1, 1, 2]);
});

Deno.test("SchedulerState continues the order of a generation with each of its graphs", () => {
  const fixture = new SchedulerFixture();
  const graphs = [[["a"], ["b"]], [["c"], ["d", ["c"]]], [["e"]]] as const;
  for (const rows of graphs) fixture.client(ALICE, { ...updateGraph(rows), fifo_timeout: 60 });
  assertEquals([...fixture.state.tasks.values()].map((ts) => ts.priority[2]), [0, 1, 2, 3, 4]);
});

Deno.test("SchedulerState fails a new task at once if it depends on a failed one", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["x"]]));
  fixture.fail("x");
  assertEquals(fixture.client(BOB, updateGraph([["y", ["x"]], ["z", ["y"]]])), [
    "bob task-erred y",
    "bob task-erred z",
  ]);
  assertEquals(fixture.state.tasks.get("z" as Key)?.failure?.culprit, "x" as Key);
});

Deno.test("SchedulerState forgets a chain of any length", () => {
  const fixture = new SchedulerFixture({ validate: false });
  const length = 20_000;
  fixture.client(
    ALICE,
    updateGraph(Array.from({ length }, (_, i) => [`c-${i}`, i > 0 ? [`c-${i - 1}`] : []] as const).reverse()),
  );
  assertEquals(fixture.state.tasks.size, length);
  const message = { op: "cancel-keys", keys: keys("c-0"), force: false, reason: "", msg: null } as const;
  fixture.client(ALICE, message);
  assertEquals(fixture.state.tasks.size, 0);
});

Deno.test("SchedulerState sends the more urgent of several tasks that become ready together first", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A, 4);
  fixture.client(ALICE, updateGraph([["x"]]));
  fixture.client(ALICE, updateGraph([["late", ["x"]]]));
  fixture.client(ALICE, updateGraph([["urgent", ["x"]]], { priority: 1 }));
  fixture.client(ALICE, updateGraph([["later", ["x"]]]));
  const sent = fixture.finish("x").filter((line) => line.includes("compute-task"));
  assertEquals(sent, [`${A} compute-task urgent`, `${A} compute-task late`, `${A} compute-task later`]);
});

Deno.test("SchedulerState computes a released input again if a client submits or desires it", () => {
  for (const ask of [updateGraph([["x"]]), { op: "client-desires-keys", keys: keys("x") }] as const) {
    const fixture = new SchedulerFixture();
    fixture.addWorker(A);
    fixture.client(ALICE, updateGraph([["x"], ["y", ["x"]]]));
    fixture.client(ALICE, { op: "client-releases-keys", keys: keys("x") });
    fixture.finish("x");
    fixture.finish("y");
    assertEquals(fixture.stateOf("x"), "released", "y is done and may have to be done again");
    assertEquals(fixture.client(BOB, ask), [`${A} compute-task x`], ask.op);
    assertEquals(fixture.finish("x"), ["bob key-in-memory x"]);
  }
});

Deno.test("SchedulerState leaves a result alone when its input is computed again for another task, and fails", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["x"], ["y", ["x"]], ["z", ["y"]]]));
  fixture.client(ALICE, { op: "client-releases-keys", keys: keys("x", "y") });
  for (const key of ["x", "y", "z"]) fixture.finish(key);
  fixture.client(BOB, updateGraph([["other", ["y"]]]));
  const sent = fixture.fail("x");
  assertEquals([toClients(sent), freed(sent, A).includes("z")], [["bob task-erred other"], false]);
  assertEquals(["x", "y", "z", "other"].map((key) => fixture.stateOf(key)), [
    "erred",
    "erred",
    "memory",
    "erred",
  ]);
});
