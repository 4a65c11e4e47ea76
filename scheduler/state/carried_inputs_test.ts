import { assert, assertEquals } from "@std/assert";
import type { Address, Key } from "../../messages/common.ts";
import { isNative } from "../../messages/run_spec.ts";
import type { ComputeTask } from "../../messages/scheduler_worker.ts";
import type { TaskFinished } from "../../messages/worker_scheduler.ts";
import { decodeMsgpack, encodeMsgpack } from "../../protocol/msgpack.ts";
import { A, ALICE, B, keys, SchedulerFixture } from "../../testing/scheduler_fixture.ts";
import { taskFinished, updateGraph } from "../../testing/scheduler_simulation.ts";

const INPUTS = ["x", "y", "z"];

/** Has tasks of these names end on worker A, with these results. */
function withResults(results: Readonly<Record<string, unknown>>, manyInputs = 3): SchedulerFixture {
  const fixture = new SchedulerFixture({ manyInputs, stealingInterval: Infinity });
  fixture.addWorker(A);
  fixture.addWorker(B);
  fixture.client(ALICE, updateGraph(Object.keys(results).map((key) => [key]), { workers: [A] }));
  for (const [key, value] of Object.entries(results)) finish(fixture, key, value);
  return fixture;
}

function finish(fixture: SchedulerFixture, key: string, value: unknown): void {
  const finished = taskFinished(key, fixture.state.tasks.get(key as Key)?.runId ?? -1) as TaskFinished;
  fixture.worker(A, { ...finished, result: encodeMsgpack(value) });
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

Deno.test("A task with many inputs carries them, and neighbours have one entry for their places", () => {
  const fixture = small();
  submitAll(fixture);
  assertEquals(partsOfSent(fixture), [[1, "two", [3]], [[3, 0]], []]);
});

Deno.test("A result of more than 256 bytes is fetched by the worker", () => {
  const fixture = withResults({ x: 1, y: "y".repeat(255), z: "z".repeat(254) });
  submitAll(fixture);
  assertEquals(partsOfSent(fixture), [[1, "z".repeat(254)], [[1, 0], [1, 2]], [["y", 1]]]);
});

Deno.test("A task carries nothing if it has few inputs, takes one twice, or the scheduler is told so", () => {
  for (const inputs of [["x", "y"], ["x", "y", "z", "x"]]) {
    const fixture = small();
    submitAll(fixture, inputs);
    assertEquals(partsOfSent(fixture), [undefined, undefined, inputs.map((key, i) => [key, i])]);
  }
  assertEquals(withResults({ x: 1 }, Infinity).state.tasks.get("x" as Key)?.smallResult, null);
});

Deno.test("Workers are asked for results that no client wants, if a task could carry them", () => {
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

Deno.test("A result that is computed again, or that a client replaces, is not carried as it was", () => {
  const fixture = small();
  fixture.worker(A, { op: "release-worker-data", key: "x" as Key, stimulus_id: "lost" });
  finish(fixture, "x", 100);
  fixture.give(A, "y");
  submitAll(fixture);
  assertEquals(partsOfSent(fixture), [[100, [3]], [[1, 0], [1, 2]], [["y", 1]]]);
});

Deno.test("The worker of a long task fetches what it carried, so that it goes on when their holder dies", () => {
  const fixture = small();
  submitAll(fixture);
  fixture.flush();
  assertEquals(fixture.state.nextDeadline, fixture.now + 1);
  const [[worker, [order] = []] = []] = fixture.state.tick(++fixture.now).toWorker;
  assert(order?.op === "acquire-replicas");
  assertEquals([worker, Object.keys(order.who_has)], [B, INPUTS]);
  fixture.flush();
  assertEquals(fixture.worker(B, { op: "add-keys", keys: keys(...INPUTS), stimulus_id: "fetched" }), []);
  fixture.removeWorker(A);
  assertEquals(fixture.stateOf("all"), "processing");
});

Deno.test("Nothing is fetched for a task that has ended, and a worker stops looking for what was freed", () => {
  const fixture = small();
  submitAll(fixture);
  fixture.flush();
  assertEquals(fixture.finish("all"), [`${ALICE} key-in-memory all`]);
  assertEquals(fixture.state.tick(fixture.now += 5).toWorker, []);
  fixture.client(ALICE, { op: "client-releases-keys", keys: keys("x") });
  const question = { op: "request-refresh-who-has", keys: keys("x"), stimulus_id: "missing" } as const;
  assertEquals(fixture.worker(B, question), [`${B} free-keys x`]);
});

Deno.test("A task that is too large with its inputs is sent without them, and fails only then", () => {
  const fixture = small();
  submitAll(fixture);
  const refuse = () => {
    const { key, runId } = fixture.state.tasks.get("all" as Key) ?? { key: "" as Key, runId: -1 };
    fixture.state.takeOutbox();
    fixture.state.handle([{ op: "unsendable", worker: B, key, runId, reason: "too large" }], fixture.now);
  };
  refuse();
  assertEquals(partsOfSent(fixture)[0], undefined);
  refuse();
  assertEquals(fixture.stateOf("all"), "erred");
});
