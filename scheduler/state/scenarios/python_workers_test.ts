import { assert, assertEquals } from "@std/assert";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { PythonRow } from "../../../protocol/messages/types/python_graph.ts";
import { canonicalForm } from "../../../protocol/msgpack/canonical_keys.ts";
import { A, ALICE, B, SchedulerFixture } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import {
  pythonGraph,
  taskErred,
  taskFinished,
} from "../../../tests/support/scheduler/scheduler_simulation.ts";
import type { SchedulerStateOptions } from "../scheduler_state.ts";
import type { WorkerInfo } from "../model/records/worker_state.ts";

const C = "tls://10.0.0.3:1003" as Address;

/** A scheduler with workers of Python. */
class Fixture extends SchedulerFixture {
  constructor(workers: readonly Address[], options: SchedulerStateOptions = {}) {
    super({ encodeError: ({ name, message }) => `${name}: ${message}`, ...options });
    for (const address of workers) this.join(address);
  }

  /** A worker of Python joins; returns what is sent then. */
  join(address: Address, more: Partial<WorkerInfo> = {}): string[] {
    const worker = { address, name: address, status: "running", nthreads: 2, memory_limit: null } as const;
    this.state.addWorker({ ...worker, runtime: "python", ...more }, this.now++);
    return this.flush();
  }

  submit(...graph: Parameters<typeof pythonGraph>): string[] {
    this.state.handle(
      [{ op: "client-messages", client: ALICE, messages: [pythonGraph(...graph)] }],
      this.now++,
    );
    return this.flush();
  }

  placeOf(key: string): Address | undefined {
    return this.state.tasks.get(key as Key)?.processingOn?.address;
  }
}

Deno.test("Actors are spread over the workers, wherever their inputs are", () => {
  const fixture = new Fixture([A, B]);
  fixture.submit([["x", [], { workers: [A] }]], ["x"]);
  fixture.finish("x");
  const make = (name: string, workers?: readonly Address[]): Address | undefined => {
    fixture.submit([[name, ["x"], workers === undefined ? null : { workers }]], [name], { actors: true });
    const place = fixture.placeOf(name);
    fixture.finish(name);
    return place;
  };
  assertEquals([make("first"), make("second"), make("third")], [A, B, A]);
  assertEquals([make("bound", [A]), make("fourth"), make("fifth")], [A, B, B]);
  fixture.submit([["task", ["x"], { workers: [A] }]], ["task"]);
  assertEquals(make("sixth"), B, "as many are on A, which is busy");
  fixture.submit([["task2", ["x"]]], ["task2"]);
  assertEquals(fixture.placeOf("task2"), A, "it is no actor, and goes where its input is");
});

Deno.test("An actor fails with its worker, though others hold handles to it, and is not created again", () => {
  const fixture = new Fixture([A, B, C]);
  fixture.submit([["actor", [], { workers: [A] }]], ["actor"], { actors: true });
  fixture.finish("actor");
  fixture.copy(B, "actor");
  fixture.copy(C, "actor");
  fixture.submit([["call", ["actor"], { workers: [C] }]], ["call"]);
  assertEquals(fixture.removeWorker(B).filter((line) => line.startsWith(ALICE)), []);
  assertEquals([fixture.stateOf("actor"), fixture.stateOf("call")], ["memory", "processing"]);
  const lines = fixture.removeWorker(A);
  assertEquals(lines.filter((line) => line.startsWith(ALICE)), [
    "alice task-erred actor",
    "alice task-erred call",
  ]);
  assertEquals(lines.filter((line) => line.startsWith(C)), [
    `${C} free-keys actor call`,
    `${C} remove-worker ${A}`,
  ]);
  const failure = fixture.state.tasks.get("call" as Key)?.failure;
  assertEquals(
    [failure?.culprit, failure?.exception, failure?.traceback],
    ["actor" as Key, `RuntimeError: Worker holding Actor was lost: "actor"`, null],
  );
});

Deno.test("A task runs only where its abstract resources are, however loose its other restrictions", () => {
  const fixture = new Fixture([A]);
  fixture.join(B, { resources: { GPU: 2, MEM: 1 } });
  const tasks = {
    "plain": [{ resources: {} }, A],
    "two": [{ resources: { GPU: 2 } }, B],
    "both": [{ resources: { GPU: 1, MEM: 1 } }, B],
    "three": [{ resources: { GPU: 3 } }, C],
    "other": [{ resources: { GPU: 1, DISK: 1 } }, C],
    "none": [{ resources: { DISK: 0 } }, C], // Python's workers fail at names that they lack
    "elsewhere": [{ resources: { GPU: 2 }, workers: [A] }, undefined],
    "named": [{ resources: { GPU: 2 }, workers: [A, B] }, B],
    "loose": [{ resources: { GPU: 2 }, workers: [A], allow_other_workers: true }, B],
    "loose-three": [{ resources: { GPU: 3 }, workers: [A], allow_other_workers: true }, C],
  } as const;
  for (const [name, [annotations, place]] of Object.entries(tasks)) {
    fixture.submit([[name, [], annotations]], [name]);
    const isWaiting = place === undefined || place === C;
    assertEquals(fixture.stateOf(name), isWaiting ? "no-worker" : "processing", name);
    if (isWaiting) continue;
    assertEquals(fixture.placeOf(name), place, name);
    fixture.finish(name);
  }
  fixture.join(C, { resources: { GPU: 3, DISK: 1 } });
  const later = Object.entries(tasks).filter(([, [, place]]) => place === C || place === undefined);
  for (const [name, [, place]] of later) assertEquals(fixture.placeOf(name), place, name);
});

Deno.test("A Python worker is asked for tasks one by one, and gives back those that it has not started", () => {
  const options = { workerSaturation: Infinity, stealingInterval: 60, unknownTaskDuration: 100 };
  const fixture = new Fixture([], options);
  fixture.join(A, { nthreads: 1 });
  const names = ["u", "v", "w", "x", "y", "z"];
  for (const name of names) fixture.submit([[name]], [name]);
  fixture.join(B, { nthreads: 4 });
  fixture.state.tick(fixture.now++);
  const { toWorker } = fixture.state.takeOutbox();
  const asked = toWorker.get(A)?.map((message) => "key" in message ? [message.op, message.key] : []);
  assertEquals(asked, ["w", "x", "y", "z"].map((key) => ["steal-request", key]));
  const answer = (key: string, state: string | null): string[] =>
    fixture.worker(A, { op: "steal-response", key: key as Key, state, stimulus_id: "steal" });
  assertEquals(answer("z", "ready"), [`${B} compute-task z`]);
  assertEquals(answer("y", "waiting"), [`${B} compute-task y`]);
  assertEquals(answer("x", "constrained"), [`${B} compute-task x`]);
  assertEquals(answer("w", "executing"), [], "it has begun");
  assertEquals(answer("v", "ready"), [], "it was not asked for");
  assertEquals(answer("unknown", "ready"), []);
  assertEquals([fixture.placeOf("v"), fixture.placeOf("w")], [A, A]);
});

Deno.test("A Python worker gets a task more than it has threads, however short the tasks are", () => {
  const fixture = new Fixture([A], { defaultTaskDurations: { t: 0.001 } });
  const rows = Array.from({ length: 50 }, (_, i) => [`t-${i}`] as const);
  fixture.submit(rows, rows.map(([key]) => key));
  assertEquals(fixture.state.workers.get(A)?.processing.size, 3);
});

Deno.test("A Python worker is sent no fields or operations that only Deno workers know", () => {
  const fixture = new Fixture([A]);
  fixture.submit([["x", [], { retries: 1 }]], ["x"], { actors: true });
  fixture.state.takeOutbox();
  const ts = fixture.state.tasks.get("x" as Key);
  assert(ts !== undefined);
  const first = ts.runId;
  fixture.state.handle([{
    op: "worker-messages",
    worker: A,
    messages: [taskErred("x", first)],
  }], fixture.now++);
  assertEquals(fixture.state.takeOutbox().toWorker.get(A)?.at(-1), {
    op: "compute-task",
    key: "x" as Key,
    run_id: first + 1,
    priority: [0, 1, 0],
    stimulus_id: "compute-task-1004", // as Dask calls it
    who_has: {},
    nbytes: {},
    run_spec: ts.runSpec as NonNullable<typeof ts.runSpec>,
    resource_restrictions: null,
    actor: true,
    annotations: { retries: 1 },
    span_id: null,
  });
});

/** Submits many tasks of one group. Returns the keys of those that are sent. */
function submitMany(fixture: Fixture, name: string): string[] {
  const names = Array.from({ length: 200 }, (_, i) => canonicalForm([name, i]) ?? "");
  return tasksIn(fixture.submit(names.map((key) => [key]), names));
}

function tasksIn(lines: readonly string[]): string[] {
  return lines.flatMap((line) => line.split(" compute-task ").slice(1));
}

Deno.test("A Python worker gets more tasks than by Dask's rule if they are short and have small results", () => {
  const sentAfter = (nbytes: number, seconds: number) => {
    const fixture = new Fixture([A]);
    const first = submitMany(fixture, "x");
    assertEquals(first.length, 3, "nothing is known");
    return tasksIn(fixture.finish(first[0] ?? "", nbytes, seconds)).length;
  };
  assertEquals([sentAfter(8, 0.001), sentAfter(2 ** 20, 0.001), sentAfter(8, 0.1)], [62, 1, 1]);
});

Deno.test("A Python worker gets only a few MiB of tasks ahead, in their pickles or in buffers", () => {
  const sentOf = (large: Partial<PythonRow>) => {
    const fixture = new Fixture([A]);
    const names = Array.from({ length: 200 }, (_, i) => `x-${i}`);
    const rows = pythonGraph(names.map((key) => [key]), names).rows.map((row) => ({ ...row, ...large }));
    const [first = ""] = tasksIn(fixture.submit([], names, { rows }));
    fixture.finish(first);
    return fixture.state.workers.get(A)?.processing.size;
  };
  const sizes = [2 ** 10, 2 ** 18, 2 ** 22].map((size) => new Uint8Array(size));
  assertEquals(sizes.map((task) => sentOf({ task })), [64, 16, 3]);
  assertEquals(sizes.map((buffer) => sentOf({ buffers: [buffer] })), [64, 16, 3]);
});

Deno.test("A Python worker that is full of short tasks gets the next ones when half are done", () => {
  const fixture = new Fixture([A]);
  const given = submitMany(fixture, "x");
  const counts: number[] = [];
  for (const key of given) { // grows
    const more = tasksIn(fixture.finish(key));
    given.push(...more);
    if (more.length > 0) counts.push(more.length);
  }
  assertEquals(counts, [62, 33, 33, 33, 33, 3]);
});

Deno.test("The first Python worker that reports gets only its share of the short tasks", () => {
  const fixture = new Fixture([A, B, C]);
  const names = Array.from({ length: 61 }, (_, i) => `x-${i}`);
  fixture.finish(tasksIn(fixture.submit(names.map((key) => [key]), names))[0] ?? "");
  assertEquals(Math.max(...[...fixture.state.workers.values()].map((ws) => ws.processing.size)), 20);
});

Deno.test("A Python worker gets tasks that secede by Dask's rule, however soon they do", () => {
  const fixture = new Fixture([A]);
  const [first = "", second = ""] = submitMany(fixture, "x");
  const key = first as Key;
  const run_id = fixture.state.tasks.get(key)?.runId ?? -1;
  fixture.worker(A, { op: "long-running", key, run_id, compute_duration: 0.001, stimulus_id: "s" });
  assertEquals(tasksIn(fixture.finish(second)).length, 1);
});

Deno.test("Small results of one group say nothing about another group of the same name in Python", () => {
  const fixture = new Fixture([A]);
  const given = submitMany(fixture, `ones-${"a1".repeat(16)}`);
  for (const key of given) given.push(...tasksIn(fixture.finish(key)));
  assertEquals(submitMany(fixture, `ones-${"b2".repeat(16)}`).length, 3);
});

Deno.test("A Python worker gets the first tasks of chains by Dask's rule, however short and small", () => {
  for (const common of [[], ["settings"]]) {
    const fixture = new Fixture([A]);
    const roots = Array.from({ length: 200 }, (_, i) => `root-${i}`);
    const ends = roots.map((root) => [`end-${root}`, [root, ...common]] as const);
    const rows = [...[...common, ...roots].map((root) => [root] as const), ...ends];
    const given = tasksIn(fixture.submit(rows, ends.map(([key]) => key)));
    for (const key of given) { // grows
      given.push(...tasksIn(fixture.finish(key)));
      assert((fixture.state.workers.get(A)?.processing.size ?? 0) <= 3);
    }
    assertEquals(given.length, rows.length);
  }
});

Deno.test("A Python worker that has room for small results has none for tasks of which nothing is known", () => {
  const fixture = new Fixture([A], { defaultTaskDurations: { input: 0, other: 0 } });
  fixture.submit([["input"]], ["input"]);
  const [first = ""] = submitMany(fixture, "small");
  const names = Array.from({ length: 200 }, (_, i) => `other-${i}`);
  fixture.submit(names.map((key) => [key, ["input"]]), names);
  assertEquals(tasksIn(fixture.finish(first)).length, 62);
  const given = fixture.state.workers.get(A)?.processing ?? [];
  for (const { key } of [...given].slice(1, 33)) assertEquals(tasksIn(fixture.finish(key)), []);
  const sent = tasksIn(fixture.finish("input")); // half are done now, and the others become ready
  assertEquals(sent.filter((key) => key.startsWith("other")), []);
});

Deno.test("A Python worker gets tasks by Dask's rule if its death could be their last failure", () => {
  const strict = new Fixture([A], { allowedFailures: 0 });
  assertEquals(tasksIn(strict.finish(submitMany(strict, "x")[0] ?? "")).length, 1);
  const fixture = new Fixture([A, B]);
  const [first = "", second = ""] = submitMany(fixture, "x").sort();
  for (const key of [first, second]) fixture.finish(key);
  fixture.removeWorker(A);
  assertEquals(tasksIn(fixture.join(C)).length, 3);
});

Deno.test("One large result stops prefetching for a Python worker, however many earlier ones were small", () => {
  const fixture = new Fixture([A]);
  const given = submitMany(fixture, "x");
  const held = () => fixture.state.workers.get(A)?.processing.size;
  for (const [i, key] of given.entries()) { // grows
    given.push(...tasksIn(fixture.finish(key, i === 10 ? 2 ** 20 : 8)));
    if (i === 100) assertEquals(held(), 3);
  }
  assertEquals(given.length, 200);
});

Deno.test("A Python worker gets tasks with very many dependents by Dask's rule", () => {
  const sent = (users: number) => {
    const fixture = new Fixture([A]);
    const roots = Array.from({ length: 20 }, (_, i) => `root-${i}`);
    const ends = Array.from({ length: users }, (_, i) => [`end-${i}`, roots] as const);
    const [first = ""] = tasksIn(
      fixture.submit([...roots.map((root) => [root] as const), ...ends], ends.map(([key]) => key)),
    );
    return tasksIn(fixture.finish(first)).length;
  };
  assertEquals([sent(8), sent(9)], [17, 1]);
});

Deno.test("Branches fill free threads of Python's workers, if they are long and their input is plain data", () => {
  const moved = (typename: string, seconds: number, root = "b-0"): number | undefined => {
    const fixture = new Fixture([A]);
    fixture.submit([[root]], [root]);
    const finished = taskFinished(root, fixture.state.tasks.get(root as Key)?.runId ?? NaN, 8, seconds);
    assert(finished.op === "task-finished");
    fixture.worker(A, { ...finished, typename, type: new TextEncoder().encode(typename) });
    fixture.join(B);
    const branches = ["b-1", "b-2", "b-3", "b-4", "b-5", "b-6"];
    fixture.submit(branches.map((key) => [key, [root]]), branches);
    return fixture.state.view.workers.processing().get(B)?.length;
  };
  assertEquals(moved("numpy.ndarray", 0.02), 2);
  assertEquals(moved("sqlite3.Connection", 0.02), 0);
  assertEquals(moved("int", 0.001), 0);
  assertEquals(moved("int", 0.02, "root"), 0, "their duration is unknown");
});
