import { assertEquals } from "@std/assert";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import type { PythonGraph } from "../../../protocol/messages/types/python_graph.ts";
import type { WorkerStreamMessage } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import { A, ALICE, SchedulerFixture } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { taskFinished, updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";
import type { TaskState } from "./records/task_state.ts";

/** A graph of a Python client whose tasks have these annotations. */
function graph(
  annotations: Readonly<Record<string, unknown>>,
  collections?: readonly unknown[],
): PythonGraph {
  return {
    op: "python-graph",
    functions: {},
    keys: Object.keys(annotations) as Key[],
    rows: Object.entries(annotations).map(([key, span], order) => ({
      key: key as Key,
      dependencies: [],
      order,
      task: Uint8Array.of(order),
      annotations: span === null ? null : { span },
    })),
    submittingTask: null,
    fifoTimeout: 0,
    actors: false,
    ...collections !== undefined && { collections },
  };
}

function spanIdOf({ state }: SchedulerFixture, key: string): string | undefined {
  return state.machine.spans.of(state.tasks.get(key as Key) as TaskState)?.id;
}

Deno.test("Tasks of a span send its id to workers, and the span records their results", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A, 2);
  const span = { name: ["flow", "load"], ids: ["1", "2"] };
  fixture.state.handleClientMessage(ALICE, updateGraph([["x"]], { own: { span } }), 2000);
  const sent = () =>
    (fixture.state.takeOutbox().toWorker.get(A) ?? []).flatMap((command) => {
      return command.op === "compute-task" ? [[command.key, command.span_id]] : [];
    });
  assertEquals(sent(), [["x", "2"]]);
  fixture.finish("x", 8, 0.5);
  fixture.state.handleClientMessage(ALICE, updateGraph([["y", [], "g"]]), 2001);
  assertEquals(sent(), [["y", null]]);
  assertEquals(fixture.state.view.snapshot().spans, [
    { ...span, enqueued: 2000, collections: [], results: 1, nbytes: 8, durations: { compute: 0.5 } },
  ]);
});

Deno.test("All tasks of a group are in one span, which keeps the client's collection descriptions once", () => {
  const fixture = new SchedulerFixture();
  const submit = (message: PythonGraph) =>
    fixture.state.handleClientMessage(ALICE, message as never, fixture.now++);
  const [a, b] = [{ name: ["a"], ids: ["1"] }, { name: ["b"], ids: ["2"] }];
  const array = { type: "dask.array.core.Array" };
  submit(graph({ "x-1": a, "x-2": b, "y-1": a, "z-1": null, "w-1": { name: ["c"], ids: [] } }, [array]));
  const spans = ["x-1", "x-2", "y-1", "z-1", "w-1"].map((key) => spanIdOf(fixture, key));
  assertEquals(spans, ["2", "2", "1", undefined, undefined]);
  assertEquals(fixture.state.tasks.get("x-1" as Key)?.annotations, { span: b });
  assertEquals(fixture.state.view.snapshot().spans.map(({ name, collections }) => [name, collections]), [
    [["a"], [array]],
    [["b"], [array]],
  ]);
});

Deno.test("The oldest spans are forgotten, and a reset group has no span", () => {
  const fixture = new SchedulerFixture({ validate: false });
  for (let i = 0; i < 1001; i++) {
    const own = { span: { name: ["s"], ids: [`${i}`] } };
    fixture.state.handleClientMessage(ALICE, updateGraph([[`x-${i}`, [], `f${i}`]], { own }), fixture.now++);
  }
  const { spans } = fixture.state.view.snapshot();
  assertEquals([spans.length, spans[0]?.ids], [1000, ["1"]]);
  fixture.client(ALICE, { op: "client-releases-keys", keys: ["x-0" as Key] });
  fixture.client(ALICE, updateGraph([["x-0", [], "f0"]]));
  assertEquals(spanIdOf(fixture, "x-0"), undefined);
});

Deno.test("A malformed span annotation is ignored", () => {
  const fixture = new SchedulerFixture();
  const odd = [5, {}, { name: "a" }, { name: ["a"], ids: [1] }, { name: ["a", 1], ids: ["1", "2"] }];
  const more = [{ name: ["a"], ids: ["1", "2"] }, { name: [], ids: [] }, { name: ["a"], ids: ["1"] }];
  const spans = [...odd, ...more].map((span, i) => {
    fixture.state.handleClientMessage(ALICE, graph({ [`t${i}-0`]: span }) as never, fixture.now++);
    return spanIdOf(fixture, `t${i}-0`);
  });
  assertEquals(spans, [...new Array(7).fill(undefined), "1"]);
});

Deno.test("A span times only named actions, and at most a hundred distinct ones", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  const span = { name: ["flow"], ids: ["1"] };
  fixture.state.handleClientMessage(ALICE, updateGraph([["x"]], { own: { span } }), 2000);
  const steps = Array.from({ length: 200 }, (_, i) => ({ action: `step ${i}`, start: 0, stop: 1 }));
  const odd = { action: { toString: 1, valueOf: 1 }, start: 0, stop: 1 };
  const runId = fixture.state.tasks.get("x" as Key)?.runId ?? -1;
  const message = { ...taskFinished("x", runId), startstops: [odd, ...steps] };
  fixture.worker(A, message as unknown as WorkerStreamMessage);
  const [known] = fixture.state.view.snapshot().spans;
  assertEquals(Object.keys(known?.durations ?? {}).length, 100);
});

Deno.test("A span counts the tasks of all groups and graphs that name it", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  const own = { span: { name: ["flow"], ids: ["1"] } };
  const begin = fixture.now;
  for (const name of ["f", "g"]) {
    fixture.client(ALICE, updateGraph([[name, [], name]], { own }));
    fixture.finish(name);
  }
  assertEquals(fixture.state.view.snapshot().spans.map(({ enqueued, results }) => [enqueued, results]), [[
    begin,
    2,
  ]]);
});
