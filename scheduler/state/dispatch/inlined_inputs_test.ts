import { assert, assertEquals } from "@std/assert";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import { isNative } from "../../../protocol/messages/types/run_spec.ts";
import type { ComputeTask } from "../../../protocol/messages/streams/scheduler_to_worker.ts";
import type { TaskFinished } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import { decodeMsgpack, encodeMsgpack } from "../../../protocol/msgpack/msgpack.ts";
import { A, ALICE, B, keys, SchedulerFixture } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { taskFinished, updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";

const INPUTS = ["x", "y", "z"];

/** Has tasks of these names end on worker A, with these results. */
function withResults(results: Readonly<Record<string, unknown>>, manyInputs = 3): SchedulerFixture {
  const fixture = new SchedulerFixture({ manyInputs, stealingInterval: Infinity });
  fixture.addWorker(A);
  fixture.addWorker(B);
  fixture.client(ALICE, updateGraph(Object.keys(results).map((key) => [key]), { workers: [A] }));
  for (const [key, value] of Object.entries(results)) finishWith(fixture, key, encodeMsgpack(value));
  return fixture;
}

function finishWith(fixture: SchedulerFixture, key: string, result: Uint8Array): void {
  const finished = taskFinished(key, fixture.state.tasks.get(key as Key)?.runId ?? -1) as TaskFinished;
  fixture.worker(A, { ...finished, result });
}

/** Returns the tasks that were sent to a worker. */
function sentTo({ state }: SchedulerFixture, worker: Address): ComputeTask[] {
  return (state.takeOutbox().toWorker.get(worker) ?? []).filter((message) => message.op === "compute-task");
}

/** Says what a task that was sent to worker B carries, where to, and what it leaves to the worker. */
function partsOfSent(fixture: SchedulerFixture): unknown[] {
  const [task] = sentTo(fixture, B);
  assert(task !== undefined && isNative(task.run_spec));
  const [, , references, carried] = task.run_spec;
  assertEquals(task.inputs?.map(([key]) => key), [...new Set(references.map(([key]) => key))]);
  return [carried && decodeMsgpack(carried[0]), carried?.[1], references];
}

/** Submits the task "all" for worker B. */
function submitAll(fixture: SchedulerFixture, inputs: readonly string[] = INPUTS): void {
  fixture.state.handleClientMessage(
    ALICE,
    updateGraph([["all", inputs, "g"]], { workers: [B] }),
    fixture.now,
  );
}

const small = () => withResults({ x: 1, y: "two", z: [3] });

Deno.test("A task with many inputs has them inlined, and adjacent ones share one path entry", () => {
  const fixture = small();
  submitAll(fixture);
  assertEquals(partsOfSent(fixture), [[1, "two", [3]], [[3, 0]], []]);
});

Deno.test("A result of more than 256 bytes is fetched by the worker", () => {
  const fixture = withResults({ x: 1, y: "y".repeat(255), z: "z".repeat(254) });
  submitAll(fixture);
  assertEquals(partsOfSent(fixture), [[1, "z".repeat(254)], [[1, 0], [1, 2]], [["y", 1]]]);
});

Deno.test("A result that a task takes twice is fetched by the worker", () => {
  const fixture = small();
  submitAll(fixture, ["x", "y", "x", "z"]);
  assertEquals(partsOfSent(fixture), [["two", [3]], [[1, 1], [1, 3]], [["x", 0], ["x", 2]]]);
});

Deno.test("Nothing is inlined if a task has few inputs, or if inlining is turned off", () => {
  const fixture = small();
  submitAll(fixture, ["x", "y"]);
  assertEquals(partsOfSent(fixture), [undefined, undefined, [["x", 0], ["y", 1]]]);
  assertEquals(withResults({ x: 1 }, Infinity).state.tasks.get("x" as Key)?.smallResult, null);
});

Deno.test("Workers are asked for results that no client wants, if they could be inlined", () => {
  const fixture = withResults({});
  const graph = updateGraph([["x", ["w"]], ["y", ["w"]], ["z", ["w"]], ["few", ["w"]], ["w"]]);
  fixture.client(ALICE, graph);
  fixture.client(ALICE, updateGraph([["all", INPUTS], ["other", ["few"]]]));
  fixture.client(ALICE, { op: "client-releases-keys", keys: keys(...INPUTS, "few") });
  const root = fixture.state.tasks.get("w" as Key);
  assert(root?.processingOn);
  fixture.state.handleWorkerMessage(root.processingOn.address, taskFinished("w", root.runId), fixture.now);
  const sent = [...fixture.state.takeOutbox().toWorker.values()].flat();
  const asked = sent.flatMap((task) => task.op === "compute-task" && task.inline_result ? [task.key] : []);
  assertEquals(asked.toSorted(), keys(...INPUTS));
});

Deno.test("A result that is recomputed or replaced by a client is not inlined with its old value", () => {
  const fixture = small();
  fixture.worker(A, { op: "release-worker-data", key: "x" as Key, stimulus_id: "lost" });
  finishWith(fixture, "x", encodeMsgpack(100));
  fixture.give(A, "y");
  submitAll(fixture);
  assertEquals(partsOfSent(fixture), [[100, [3]], [[1, 0], [1, 2]], [["y", 1]]]);
});

Deno.test("A report that does not hold exactly one value can't displace another worker's inlined results", () => {
  const fixture = small();
  fixture.worker(A, { op: "release-worker-data", key: "x" as Key, stimulus_id: "lost" });
  finishWith(fixture, "x", Uint8Array.of(99, 99, 0x92)); // two values, and the head of a list
  submitAll(fixture);
  assertEquals(partsOfSent(fixture), [["two", [3]], [[2, 1]], [["x", 0]]]);
});

Deno.test("A task continues when the holder of its inlined inputs dies, and its worker gets these results", () => {
  const fixture = withResults({ x: 1, y: "two", z: [3], other: 4 });
  submitAll(fixture);
  fixture.flush();
  fixture.state.removeWorker(A, { now: fixture.now });
  const [order] = fixture.state.takeOutbox().toWorker.get(B) ?? [];
  assert(order?.op === "keep-results");
  assertEquals(order.results.map(([key, frame]) => [key, decodeMsgpack(frame)]), [
    ["x", 1],
    ["y", "two"],
    ["z", [3]],
  ]);
  assertEquals(["all", "x", "other"].map((key) => fixture.stateOf(key)), [
    "processing",
    "memory",
    "no-worker",
  ]);
  fixture.worker(B, { op: "release-worker-data", key: "x" as Key, stimulus_id: order.stimulus_id });
  assertEquals(fixture.stateOf("all"), "waiting");
});

Deno.test("A worker's report of a missing result counts only after it has acknowledged receiving that result", () => {
  const fixture = small();
  submitAll(fixture);
  fixture.flush();
  fixture.state.removeWorker(A, { now: fixture.now });
  const [order] = fixture.state.takeOutbox().toWorker.get(B) ?? [];
  assert(order?.op === "keep-results");
  const lacks = () => {
    fixture.worker(B, { op: "release-worker-data", key: "x" as Key, stimulus_id: "an old copy" });
    fixture.state.handle([{ op: "lacking", worker: B, keys: keys("y") }], fixture.now);
    return INPUTS.map((key) => fixture.stateOf(key));
  };
  fixture.worker(B, { op: "add-keys", keys: keys("x"), stimulus_id: "an old copy" });
  assertEquals(lacks(), ["memory", "memory", "memory"]);
  fixture.worker(B, { op: "add-keys", keys: keys(...INPUTS), stimulus_id: order.stimulus_id });
  assertEquals(lacks(), ["no-worker", "no-worker", "memory"]);
});

Deno.test("Tasks that are too large with their inputs are sent without them, and fail only then", () => {
  const fixture = small();
  fixture.client(ALICE, updateGraph([["all", INPUTS, "g"], ["too", INPUTS, "g"]], { workers: [B] }));
  const refuse = (key: Key) => {
    const runId = fixture.state.tasks.get(key)?.runId ?? -1;
    fixture.state.handle([{ op: "unsendable", worker: B, key, runId, reason: "too large" }], fixture.now);
  };
  for (const key of keys("all", "too")) {
    refuse(key);
    assertEquals(partsOfSent(fixture)[0], undefined);
  }
  refuse("all" as Key);
  assertEquals([fixture.stateOf("all"), fixture.stateOf("too")], ["erred", "processing"]);
});
