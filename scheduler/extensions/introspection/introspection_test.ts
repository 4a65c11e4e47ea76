import { assert, assertEquals } from "@std/assert";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { ExtensionFixture } from "../../../tests/support/scheduler/extension_fixture.ts";
import { A, ALICE, B } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { Entries } from "../../../protocol/framing/incremental_encoding.ts";
import { taskFinished, updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";

Deno.test("Introspection requests describe tasks and workers", () => {
  const fixture = new ExtensionFixture();
  fixture.compute("x-1", "x-2");
  assertEquals(fixture.answer("ncores_running"), { [A]: 1, [B]: 1 });
  assertEquals(fixture.answer("ncores_running", { workers: B }), { [B]: 1 });
  assertEquals({ ...fixture.answer("nbytes", { keys: ["x-1"], summary: false }) as object }, { "x-1": 100 });
  const all = fixture.answer("nbytes", { keys: null, summary: false });
  assert(all instanceof Entries); // an object with that many keys would be slow to build
  assertEquals(all.whole()["x-1"], 100);
  assertEquals(fixture.answer("nbytes", { keys: null, summary: true }), { x: 200 });
  assertEquals(fixture.answer("nbytes", { keys: ["gone"] }), "KeyError: gone");
  assertEquals(
    { ...fixture.answer("get_task_status", { keys: ["x-1", "gone"] }) as object },
    { "x-1": "memory", gone: null },
  );
  // Each entry appears once, in event order, even if several keys or stimulus ids match it.
  const [, , , , stimulus] = (fixture.answer("get_story", { keys_or_stimuli: ["x-1"] }) as unknown[][])[0] ??
    [];
  const names = Array(50).fill(["x-1", stimulus]).flat();
  const story = (fixture.answer("get_story", { keys_or_stimuli: names }) as unknown[][])
    .filter(([key]) => key === "x-1");
  assertEquals(story.map(([, start, finish]) => `${start} → ${finish}`), [
    "released → waiting",
    "waiting → processing",
    "processing → memory",
  ]);
  assertEquals(story.map(([, , , followed]) => ({ ...followed as object })), [
    { "x-1": "processing" },
    {},
    {},
  ]);
  assertEquals(fixture.answer("check_idle"), 1000);
  assertEquals(fixture.answer("get_error_cause", { keys: ["x-1"] }), null);
  assertEquals(fixture.answer("get_runspec", { key: "x-1" }), "ValueError: Task x-1 is not a Python task");
  assertEquals(fixture.answer("get_runspec", { key: "gone" }), "KeyError: gone");
});

Deno.test("Introspection setters change where tasks may run", () => {
  const fixture = new ExtensionFixture();
  fixture.handle({
    op: "client-messages",
    client: ALICE,
    messages: [updateGraph([["x"]], { workers: ["nobody"] })],
  });
  const ts = fixture.machine.tasks.get("x" as Key);
  assertEquals(ts?.stateName, "no-worker");
  assertEquals(fixture.answer("set_restrictions", { worker: { gone: A } }), "KeyError: gone");
  fixture.ask("set_restrictions", { worker: { x: [B] } });
  assertEquals(ts?.restrictions, [B]);
  assertEquals(fixture.answer("set_resources", { worker: B, resources: { GPU: 2 } }), "OK");
  assertEquals([ts?.stateName, ts?.processingOn?.resources], ["processing", { GPU: 2 }]);
  assertEquals(fixture.answer("set_resources", { worker: "?", resources: {} }), "KeyError: ?");
});

Deno.test("adaptive_target and workers_to_close report how many workers are needed, and which can go", () => {
  const fixture = new ExtensionFixture();
  assertEquals(fixture.answer("workers_to_close", { n: 1, attribute: "name" }), [A]);
  assertEquals(fixture.answer("adaptive_target"), 0);
  const rows = Array.from({ length: 40 }, (_, i) => [`x-${i}`] as const);
  fixture.handle({ op: "client-messages", client: ALICE, messages: [updateGraph(rows)] });
  // Forty tasks with the default duration of 0.5 s.
  assertEquals(
    [fixture.answer("adaptive_target"), fixture.answer("adaptive_target", { target_duration: "1s" })],
    [4, 20],
  );
});

Deno.test("adaptive_target counts later steps of chains as work, but wants no more threads than chains", () => {
  const fixture = new ExtensionFixture();
  const rows = Array.from({ length: 600 }, (_, i) => [`x-${i}`, i < 6 ? [] : [`x-${i - 6}`]] as const);
  fixture.handle({ op: "client-messages", client: ALICE, messages: [updateGraph(rows)] });
  assertEquals(fixture.answer("adaptive_target"), 2, "they may take no time");
  const { processingOn, runId = 0 } = fixture.machine.tasks.get("x-0" as Key) ?? {};
  fixture.handle({
    op: "worker-messages",
    worker: processingOn?.address ?? A,
    messages: [taskFinished("x-0", runId, 8, 0.2)],
  });
  assertEquals(fixture.answer("adaptive_target"), 6);
  const others = Array.from({ length: 10 }, (_, i) => [`y-${i}`, [], "g"] as const);
  fixture.handle({ op: "client-messages", client: ALICE, messages: [updateGraph(others)] });
  assertEquals(fixture.answer("adaptive_target"), 8, "threads for these would not help the chains");
});

Deno.test("set_resources works on a worker that currently accepts no tasks", () => {
  const fixture = new ExtensionFixture();
  const report = (status: "paused" | "running") =>
    fixture.handle({
      op: "worker-messages",
      worker: B,
      messages: [{ op: "worker-status-change", status, stimulus_id: "s" }],
    });
  report("paused");
  assertEquals(fixture.answer("set_resources", { worker: B, resources: { GPU: 2 } }), "OK");
  report("running");
  assertEquals(fixture.machine.workers.get(B)?.resources, { GPU: 2 });
});

Deno.test("adaptive_target wants a worker for a Python graph that is not materialized yet", () => {
  const fixture = new ExtensionFixture({ idleTimeout: 60 });
  fixture.handle({ op: "graphs-wait", client: ALICE, count: 1 });
  assertEquals([fixture.answer("adaptive_target"), fixture.answer("check_idle")], [3, null]);
  const isEnded = () => fixture.handle({ op: "tick" }).events.some(({ event }) => event === "idle");
  fixture.now += 100;
  assertEquals(isEnded(), false);
  fixture.handle({ op: "graphs-wait", client: ALICE, count: 0 });
  fixture.now += 100;
  assertEquals([isEnded(), fixture.answer("adaptive_target")], [true, 0]);
});

Deno.test("adaptive_target keeps a worker that is materializing a graph, and counts that as work", () => {
  const fixture = new ExtensionFixture({ idleTimeout: 60 });
  const answers = () => [
    fixture.answer("adaptive_target"),
    fixture.answer("workers_to_close"),
    fixture.answer("workers_to_close", { target: 0 }),
    fixture.answer("check_idle") !== null,
  ];
  const isEnded = () => fixture.handle({ op: "tick" }).events.some(({ event }) => event === "idle");
  fixture.handle({ op: "making-graphs", worker: A, isMaking: true });
  fixture.now += 100;
  assertEquals([isEnded(), answers()], [false, [1, [B], [B], false]]);
  fixture.handle({ op: "making-graphs", worker: A, isMaking: false });
  assertEquals(answers(), [0, [A, B], [A, B], true]);
  fixture.handle({ op: "making-graphs", worker: A, isMaking: true });
  fixture.handle({ op: "remove-worker", worker: A, stimulusId: "s" });
  assertEquals(answers(), [0, [B], [B], true]);
  // its request ends after the worker has left
  fixture.handle({ op: "making-graphs", worker: A, isMaking: false });
});

Deno.test("adaptive_target counts each queued task with the duration of its own function", () => {
  const wanted = (...counts: readonly (readonly [name: string, count: number])[]) => {
    const fixture = new ExtensionFixture({ defaultTaskDurations: { long: 50, short: 0.125 } });
    for (const [name, length] of counts) {
      const rows = Array.from({ length }, (_, i) => [`${name}-${i}`, [], name] as const);
      fixture.handle({ op: "client-messages", client: ALICE, messages: [updateGraph(rows)] });
    }
    return fixture.answer("adaptive_target");
  };
  // 20 × 50 s and 400 × 0.125 s are to be done in 5 s.
  assertEquals([wanted(["long", 20], ["short", 400]), wanted(["short", 400], ["long", 20])], [210, 210]);
});

Deno.test("adaptive_target is finite if cancelled tasks hold all threads", () => {
  const fixture = new ExtensionFixture();
  const none = { op: "worker-threads", nthreads: 0, stimulus_id: "s" } as const;
  for (const worker of [A, B]) fixture.handle({ op: "worker-messages", worker, messages: [none] });
  assertEquals(fixture.answer("adaptive_target"), 0);
  fixture.handle({ op: "client-messages", client: ALICE, messages: [updateGraph([["x"]])] });
  assertEquals(fixture.answer("adaptive_target"), 3);
});
