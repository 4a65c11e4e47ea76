import { assertEquals, assertThrows } from "@std/assert";
import { AssertionError } from "../../internal/assert.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import {
  assertInstructions,
  clock,
  compute,
  failed,
  feed,
  free,
  HERE,
  make,
  simple,
  succeeded,
} from "../../tests/support/worker/worker_fixture.ts";
import { PrefetchDepth } from "./prefetch_depth.ts";

Deno.test("A failure reports the task's run time, if it had started", () => {
  const times = [
    [null, null, []],
    [1, 3, [{ action: "compute", start: 1, stop: 3 }]],
    [1, null, []],
  ] as const;
  for (const [start, stop, startstops] of times) {
    const state = make();
    feed(state, compute("x"));
    assertInstructions(feed(state, { ...failed("x"), start, stop }), [{ op: "task-erred", startstops }]);
  }
});

Deno.test("A rerun reports only its own timings, even if a dependent kept the task known", () => {
  const state = make();
  feed(state, compute("x"), succeeded("x"), compute("y", { x: [HERE] }), succeeded("y"), free("x"));
  feed(state, compute("x", {}, { run_id: 2 }));
  assertInstructions(feed(state, succeeded("x", { run_id: 2, start: 5, stop: 6 })), [
    { op: "task-finished", startstops: [{ action: "compute", start: 5, stop: 6 }] },
  ]);
});

Deno.test("A result is inlined if a client started waiting for it while the task ran", () => {
  const result = Uint8Array.of(1);
  for (const [before, after] of [[false, true], [true, false], [false, false]] as const) {
    const state = make();
    feed(state, compute("x", {}, { inline_result: before }));
    feed(state, compute("x", {}, { run_id: 2, inline_result: after }));
    const [message] = feed(state, succeeded("x", { result }));
    assertEquals(message !== undefined && "result" in message, before || after);
  }
});

Deno.test("Only lower-priority tasks are withdrawn for a high-priority one, each once", () => {
  const state = make();
  const given = (key: string, ...priority: number[]) => compute(key, {}, { priority });
  feed(state, given("first", 0), succeeded("first", { start: 1, stop: 1.001 })); // turns on prefetching
  feed(state, given("as urgent", -5, 1), given("plain", 0, 2), given("freed", 0, 3), free("freed"));
  assertInstructions(feed(state, given("urgent", -5, 4)), [
    { op: "withdraw", key: "plain" },
    { op: "execute", key: "urgent" },
  ]);
});

Deno.test("No lower-priority task is prefetched behind a chain step, unless the step is long", () => {
  const state = make();
  feed(state, compute("first"), succeeded("first", { start: 1, stop: 1.001 })); // turns on prefetching
  const urgent = { priority: [-1] };
  const tasks = [
    compute("a", {}, urgent),
    compute("b", { a: [] }, urgent),
    compute("x", {}, { priority: [0] }),
  ];
  assertInstructions(state.handle(tasks, clock.now).instructions, [{ op: "execute", key: "a" }]);
  assertInstructions(state.handle([], clock.now += 1).instructions, [{ op: "execute", key: "x" }]);
});

Deno.test("Lower-priority tasks are prefetched next to a chain step once they prove short", () => {
  const state = make({ nthreads: 2 });
  feed(state, compute("a", {}, { priority: [-1] }), compute("b", { a: [] }, { priority: [-1] }));
  feed(state, compute("c", { b: [] }, { priority: [-1] }), succeeded("a", { start: 1, stop: 1.001 }));
  for (const key of ["x", "y", "z"]) feed(state, compute(key, {}, { priority: [0] }));
  assertEquals(state.counts().executing, 2);
  feed(state, succeeded("x", { start: 1, stop: 1.001 }));
  assertEquals(state.counts().executing, 3);
});

Deno.test("A freed task is not withdrawn again when the worker pauses", () => {
  const state = make();
  assertInstructions(feed(state, compute("x"), free("x")), [{ op: "withdraw", key: "x" }]);
  assertEquals(feed(state, simple("pause")), []);
  assertEquals(state.counts(), { cancelled: 1 });
  assertEquals(state.executingTask("x" as Key), undefined);
});

Deno.test("A pause does not withdraw a task that may be reading its inputs", () => {
  const state = make();
  feed(state, compute("x"), succeeded("x", { start: 1, stop: 1.001 })); // turns on prefetching
  feed(state, compute("reads", { x: [] }), compute("behind", { x: [] }));
  assertInstructions(feed(state, simple("pause")), [{ op: "withdraw", key: "behind" }]);
});

Deno.test("A task whose input is being computed locally waits for it, then starts immediately", () => {
  const state = make();
  feed(state, compute("x"));
  assertEquals(feed(state, compute("y", { x: [HERE] })), []);
  assertInstructions(feed(state, succeeded("x")), [
    { op: "task-finished", key: "x" },
    { op: "execute", key: "y" },
  ]);
});

Deno.test("A task that was sent ahead of its input is dropped with that input, and nothing is fetched", () => {
  const state = make();
  feed(state, compute("x"), compute("y", { x: [HERE] }), failed("x"));
  assertEquals(feed(state, free("y", "x")), []);
  assertEquals(state.counts(), {});
});

Deno.test("An outcome for a task that is not in the executor throws, with the task's story", () => {
  const state = make();
  feed(state, compute("x"), succeeded("x"), compute("y"));
  const again = { op: "execute-reschedule", stimulus_id: "again" } as const;
  for (const end of [succeeded("unknown"), succeeded("x"), { ...again, key: "x" as Key }]) {
    assertThrows(() => feed(state, end), AssertionError, "was not in the executor. Story:");
  }
  assertThrows(
    () => feed(state, succeeded("y", { run_id: 7 })),
    AssertionError,
    "run 7 was not the run in progress",
  );
});

Deno.test("Failures also feed the estimate of task durations", () => {
  const state = make();
  feed(state, compute("x"), { ...failed("x"), start: 1, stop: 1.001 });
  feed(state, compute("a"), compute("b"), compute("c"));
  assertEquals(state.counts(), { error: 1, executing: 3 });
});

Deno.test("A thread prefetches only as many tasks as their inputs' memory allows", () => {
  const state = make();
  const short = { start: 1, stop: 1.0001 };
  const inputs = ["a", "b", "c", "d"] as Key[];
  const data = new Map(inputs.map((key) => [key, 30e6]));
  feed(state, compute("first"), succeeded("first", short), { op: "update-data", data, stimulus_id: "data" });
  const takes = ["a", "b", "b", "c", "c", "d"];
  for (const [i, key] of takes.entries()) feed(state, compute(`${i}`, { [key]: [HERE] }, { priority: [i] }));
  const running = () => Object.keys(state.executing(clock.now));
  assertEquals(running(), ["0", "1", "2"]);
  feed(state, succeeded("0", short));
  assertEquals(running(), ["1", "2", "3", "4"]);
  feed(state, succeeded("1", short));
  assertEquals(running(), ["2", "3", "4"]); // still needs "b"
  feed(state, succeeded("2", short));
  assertEquals(running(), ["3", "4", "5"]);
});

Deno.test("A thread that is free gets a task, however large its inputs are", () => {
  const state = make({ nthreads: 2 });
  const data = new Map(["a", "b", "c"].map((key) => [key as Key, 1e9]));
  feed(state, { op: "update-data", data, stimulus_id: "data" });
  feed(state, ...[...data.keys()].map((key) => compute(`of ${key}`, { [key]: [HERE] })));
  assertEquals(state.counts(), { memory: 3, executing: 2, ready: 1 });
  feed(state, { op: "secede", key: "of a" as Key, compute_duration: 1, stimulus_id: "secede" });
  assertEquals(state.counts(), { memory: 3, "long-running": 1, executing: 2 });
});

Deno.test("PrefetchDepth prefetches 20 ms of work, backs off at once after a long task, and recovers slowly", () => {
  const ahead = new PrefetchDepth(2);
  const slots = (...durations: number[]): number => {
    for (const seconds of durations) ahead.add(seconds);
    return ahead.slots;
  };
  assertEquals([ahead.slots, slots(0.004), slots(0.0196), slots(0.024)], [2, 10, 8, 4]);
  assertEquals([slots(0.004), slots(...new Array(40).fill(0.004))], [4, 6]);
  assertEquals(slots(...new Array(500).fill(0)), 2 * 256);
  ahead.setThreads(1);
  assertEquals(ahead.slots, 256);
  assertEquals([slots(0.049), slots(0.05)], [2, 1]);
  for (const none of [0, -1]) {
    assertThrows(() => new PrefetchDepth(none), AssertionError, "at least one thread");
  }
});

Deno.test("staysBusyAfter is true if a local task uses the result, or the worker has a backlog", () => {
  const goesOn = (seconds: number, ...waiting: ReturnType<typeof compute>[]): boolean => {
    const state = make();
    feed(state, compute("x"), ...waiting, succeeded("x", { start: 0, stop: seconds }));
    return state.staysBusyAfter("x" as Key);
  };
  const others = (count: number) => Array.from({ length: count }, (_, i) => compute(`other-${i}`));
  assertEquals([goesOn(0.001), goesOn(0.001, compute("y", { x: [HERE] }))], [false, true]);
  assertEquals([goesOn(0.001, ...others(35)), goesOn(0.001, ...others(45))], [false, true]);
  const lessUrgent = others(45).map((task) => ({ ...task, priority: [1] }));
  assertEquals(goesOn(0.001, ...lessUrgent), false);
  assertEquals([goesOn(1, ...others(1)), goesOn(1, ...others(2))], [false, true]);
});

Deno.test("A task that leaves its thread makes room for the large inputs of prefetched tasks", () => {
  const state = make();
  const data = new Map(["a", "b", "c"].map((key) => [key as Key, 30e6]));
  const first = succeeded("first", { start: 1, stop: 1.0001 });
  feed(state, compute("first"), first, { op: "update-data", data, stimulus_id: "data" });
  feed(state, ...[...data.keys()].map((key) => compute(`of ${key}`, { [key]: [HERE] })));
  assertEquals(state.counts(), { memory: 4, executing: 2, ready: 1 });
  feed(state, { op: "secede", key: "of a" as Key, compute_duration: 0.0001, stimulus_id: "secede" });
  assertEquals(state.counts(), { memory: 4, "long-running": 1, executing: 2 });
});
