import { assertEquals } from "@std/assert";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import type { PythonGraph } from "../../../protocol/messages/types/python_graph.ts";
import { A, ALICE, BOB, keys, SchedulerFixture } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { pythonGraph as graph } from "../../../tests/support/scheduler/scheduler_simulation.ts";
import type { TaskState } from "../model/records/task_state.ts";

/** A scheduler without workers, and ways to look at its tasks. */
class Fixture extends SchedulerFixture {
  submit(message: PythonGraph): string[] {
    this.state.handleClientMessage(ALICE, message as never, this.now++);
    return this.flush();
  }

  task(key: string): TaskState {
    const ts = this.state.tasks.get(key as Key);
    if (ts === undefined) throw new TypeError(`There is no ${key}`);
    return ts;
  }
}

Deno.test("SchedulerState creates only the wanted tasks of a Python graph, and their dependencies", () => {
  const fixture = new Fixture();
  fixture.submit(graph([["a"], ["b", ["a"]], ["c", ["b", "a"]], ["other", ["a"]]], ["c"]));
  assertEquals([...fixture.state.tasks.keys()].sort(), keys("a", "b", "c"));
  assertEquals(["a", "b", "c"].map((key) => fixture.task(key).whoWants.size), [0, 0, 1]);
  assertEquals([...fixture.task("c").dependencies].map(({ key }) => key).sort(), keys("a", "b"));
  assertEquals(["a", "b", "c"].map((key) => fixture.stateOf(key)), ["queued", "waiting", "waiting"]);
  fixture.submit(graph([["d", ["c"]]], ["d"])); // what is known needs no row
  assertEquals([...fixture.task("d").dependencies], [fixture.task("c")]);
});

Deno.test("SchedulerState refuses a Python graph that needs something unknown", () => {
  const fixture = new Fixture();
  assertEquals(fixture.submit(graph([["a", ["gone"]], ["b"]], ["a", "b"])), [
    "alice cancelled-keys a b: lost dependencies",
  ]);
  assertEquals(fixture.state.tasks.size, 0);
});

Deno.test("SchedulerState refuses a Python graph with a direct or indirect cycle", () => {
  const refused = "alice cancelled-keys a: cyclic dependencies";
  const graphs = [
    [[["a", ["a"]]], refused],
    [[["a", ["b"]], ["b", ["c", "d"]], ["c"], ["d", ["c", "a"]]], refused],
    [[["a", ["b"]], ["b", ["c"]], ["c", ["d"]], ["d", ["c"]]], refused],
    [[["a", ["b", "c", "b"]], ["b", ["d"]], ["c", ["d", "b"]], ["d"], ["e", ["e"]]], undefined],
  ] as const;
  for (const [rows, sent] of graphs) {
    const fixture = new Fixture();
    assertEquals(fixture.submit(graph(rows, ["a"])), sent === undefined ? [] : [sent]);
    assertEquals(fixture.state.tasks.size, sent === undefined ? 4 : 0);
    fixture.submit(graph([["known"]], ["known"]));
    assertEquals(
      fixture.submit(graph([["x", ["known"]], ["known", ["x"]]], ["x"])),
      [],
      "it is made already",
    );
  }
});

Deno.test("SchedulerState obeys the annotations of Python tasks", () => {
  const fixture = new Fixture();
  const annotations = {
    priority: 2,
    retries: 3,
    workers: ["w", 1],
    allow_other_workers: true,
    resources: { GPU: 1 },
  };
  const others = {
    workers: "w",
    resources: null,
    allow_other_workers: "yes",
    priority: "high",
    retries: null,
  };
  fixture.submit(
    graph(
      [["a", [], annotations], ["b", [], others], ["c", [], { workers: [] }], ["d"]],
      ["a", "b", "c", "d"],
    ),
  );
  const seen = ["a", "b", "c", "d"].map((key) => {
    const { priority, retries, restrictions, looseRestrictions, resources } = fixture.task(key);
    return [priority[0], retries, restrictions, looseRestrictions, resources];
  });
  assertEquals(seen, [
    [-2, 3, ["w", "\u00011"], true, { GPU: 1 }],
    [0, 0, ["w"], false, null],
    [0, 0, null, false, null],
    [0, 0, null, false, null],
  ]);
});

Deno.test("Python tasks with the same annotations share their restrictions", () => {
  const fixture = new Fixture();
  const annotations = { workers: ["v", "w"], resources: { GPU: 1 } };
  fixture.submit(graph([["a", [], annotations], ["b", [], annotations]], ["a", "b"]));
  const [a, b] = [fixture.task("a"), fixture.task("b")];
  assertEquals([a.restrictions, a.restrictions === b.restrictions], [["v", "w"], true]);
  assertEquals(a.resources === b.resources, true);
});

Deno.test("SchedulerState ignores Python priorities that would break the order of other tasks", () => {
  const fixture = new Fixture();
  const odd = [NaN, Infinity, -Infinity, "1", null].map((priority, i) =>
    [`t${i}`, [], { priority }] as const
  );
  fixture.submit(graph(odd, odd.map(([key]) => key)));
  assertEquals(odd.map(([key]) => fixture.task(key).priority[0]), [0, 0, 0, 0, 0]);
  fixture.submit(graph([["zero", [], { priority: 0 }]], ["zero"]));
  assertEquals(Object.is(fixture.task("zero").priority[0], 0), true, "and not -0");
});

Deno.test("SchedulerState runs a Python task's subtasks before others of its generation, and marks actors", () => {
  const fixture = new Fixture();
  fixture.submit(graph([["parent"]], ["parent"]));
  fixture.submit(graph([["late"]], ["late"], { actors: true }));
  fixture.submit(graph([["child"], ["actor"]], ["child", "actor"], {
    submittingTask: "parent" as Key,
    actors: keys("actor", "unknown"),
  }));
  fixture.submit(graph([["orphan"]], ["orphan"], { submittingTask: "gone" as Key }));
  const names = ["parent", "late", "child", "actor", "orphan"];
  assertEquals(names.map((key) => fixture.task(key).priority[1]), [1, 2, -0.01, -0.01, 2]);
  assertEquals(names.map((key) => fixture.task(key).isActor), [false, true, false, true, false]);
});

Deno.test("SchedulerState tells a client why its Python graph could not be turned into tasks", () => {
  const fixture = new Fixture();
  fixture.addWorker(A);
  const failure = { op: "failed-graph", keys: keys("a", "b"), exception: "no", traceback: null } as const;
  fixture.state.handleClientMessage(BOB, failure as never, fixture.now++);
  const { toClient } = fixture.state.takeOutbox();
  assertEquals([...toClient], [[BOB, [
    { op: "task-erred", key: "a", exception: "no", traceback: null },
    { op: "task-erred", key: "b", exception: "no", traceback: null },
  ]]] as never);
});

Deno.test("SchedulerState reports tasks that wait for large or invalid amounts of resources", () => {
  const fixture = new Fixture();
  const odd = { toString: 1, valueOf: 1 };
  const annotations = { resources: { MEMORY: 2n ** 60n, ODD: odd }, workers: [odd, "w"] };
  fixture.submit(graph([["a", [], annotations]], ["a"]));
  for (let i = 0; i < 3; i++) fixture.state.tick(fixture.now += 10);
  assertEquals(
    [fixture.task("a").resources, fixture.task("a").restrictions],
    [{
      MEMORY: 2 ** 60,
      ODD: Infinity,
    }, [
      "an object",
      "w",
    ]],
  );
});

Deno.test("Python graphs of one generation overlap in the order, as in Dask", () => {
  const fixture = new Fixture();
  for (const [a, b] of [["a", "b"], ["c", "d"]] as const) {
    fixture.submit(graph([[a], [b]], [a, b], { fifoTimeout: 60 }));
  }
  assertEquals(["a", "b", "c", "d"].map((key) => fixture.task(key).priority[2]), [0, 1, 0, 1]);
});

Deno.test("A Python graph does not wait behind that of another client", () => {
  const fixture = new Fixture();
  fixture.submit(graph([["a"], ["b"]], ["a", "b"]));
  fixture.state.handleClientMessage(BOB, graph([["his"]], ["his"]) as never, fixture.now++);
  assertEquals(fixture.task("his").priority, fixture.task("a").priority);
});
