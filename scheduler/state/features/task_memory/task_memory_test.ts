import { assert, assertEquals, assertInstanceOf, assertMatch } from "@std/assert";
import type { TaskRow } from "../../../../protocol/messages/streams/client_to_scheduler.ts";
import type { TaskFinished } from "../../../../protocol/messages/streams/worker_to_scheduler.ts";
import type { ClientId, Key } from "../../../../protocol/messages/types/field_validators.ts";
import { taskClientName } from "../../../../protocol/messages/types/programs.ts";
import { isSchedulerFull } from "../../../../protocol/messages/types/scheduler_full.ts";
import { encodeMsgpack } from "../../../../protocol/msgpack/encode.ts";
import { Serialized } from "../../../../protocol/msgpack/serialized.ts";
import { SHIPPED_OPTIONS } from "../../../../tests/support/scheduler/scheduler_driver.ts";
import {
  A,
  ALICE,
  BOB,
  keys,
  SchedulerFixture,
} from "../../../../tests/support/scheduler/scheduler_fixture.ts";
import {
  pythonGraph,
  taskFinished,
  updateGraph,
} from "../../../../tests/support/scheduler/scheduler_simulation.ts";
import { defaultTaskMemory } from "../../../driver/memory_limits.ts";
import { machineOf } from "../../scheduler_state.ts";

const KB = 1000;

/** A scheduler in which a single program may have 800 kB. */
class Fixture extends SchedulerFixture {
  constructor() {
    super({ taskMemory: 1000 * KB });
  }

  /**
   * Submits tasks with arguments of the given sizes, and returns the keys that the memory has no room for.
   */
  submit(
    client: ClientId,
    tasks: readonly (readonly [key: string, bytes: number, inputs?: string[]])[],
  ): string[] {
    const graph = updateGraph([["any"]]);
    const rows = tasks.map(([key, bytes, inputs = []]): TaskRow => [
      key as Key,
      new Uint8Array(bytes),
      inputs.map((input, i) => [input as Key, i]),
    ]);
    return refused(
      this.client(client, { ...graph, groups: graph.groups.map((one) => ({ ...one, tasks: rows })) }),
    );
  }
}

function refused(lines: readonly string[]): string[] {
  return lines.filter(isSchedulerFull).flatMap((line) =>
    /cancelled-keys (.*?):/.exec(line)?.[1]?.split(" ") ?? []
  );
}

function names(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, i) => `${prefix}-${i}`);
}

Deno.test("TaskMemory refuses only the largest user's new tasks, until it releases some", () => {
  const s = new Fixture();
  assertEquals(s.submit(ALICE, [["a", 700 * KB], ["b", 200 * KB], ["c", 0]]), ["b"]);
  assertEquals(s.submit(BOB, [["d", 200 * KB]]), []);
  assertEquals(s.submit(ALICE, [["e", 0], ["a", 700 * KB], ["d", 200 * KB]]), ["e"]);
  assertEquals(s.submit(BOB, [["f", 100 * KB], ["g", 0]]), ["f"]);
  assertEquals([...s.state.tasks.keys()].sort(), keys("a", "c", "d", "g"));
  assertEquals(s.state.takeEvents().filter(({ event }) => event === "tasks-refused").length, 1);
  s.client(ALICE, { op: "client-releases-keys", keys: keys("a") });
  assertEquals(s.submit(ALICE, [["b", 200 * KB]]), []);
});

Deno.test("TaskMemory counts dependencies, and gives later dependents of a refused task its reason", () => {
  const s = new Fixture();
  const inputs = names("in", 100);
  assertEquals(s.submit(ALICE, inputs.map((key) => [key, 0])), []);
  const left = s.submit(ALICE, names("out", 100).map((key) => [key, 0, inputs]));
  assert(left.length > 50 && left.length < 90, `${left.length} were refused`);
  s.client(ALICE, { op: "client-releases-keys", keys: keys("out-0") });
  assertEquals(s.submit(ALICE, [["late", 0, ["out-99"]]]), ["late"]);
  const [warning] = s.client(ALICE, { op: "fire-and-forget", keys: keys("late") });
  assertMatch(warning ?? "", /fireAndForget will not run: the scheduler has too little memory.*mapStream/);
});

Deno.test("TaskMemory counts subtasks and scattered values for their program", () => {
  const s = new Fixture();
  const ofTask = `Client-${taskClientName(ALICE)}-1` as ClientId;
  s.state.addClient(ofTask, s.now++);
  s.addWorker(A);
  assertEquals(s.submit(ofTask, [["a", 796 * KB], ["b", 100 * KB]]), ["b"]);
  const x = "x" as Key;
  const scatter = (client: ClientId) =>
    refused(s.client(client, { op: "update-data", who_has: { [x]: [A] }, nbytes: { [x]: 1 }, client }));
  assertEquals([scatter(ALICE), scatter(BOB)], [["x"], []]);
});

Deno.test("TaskMemory refuses a Python graph as a whole, and counts a buffer that its tasks share once", () => {
  const s = new Fixture();
  const submit = (wanted: string[], buffer: Uint8Array) => {
    const graph = pythonGraph(wanted.map((key) => [key]), wanted);
    const rows = graph.rows.map((row) => ({ ...row, buffers: [buffer] }));
    return refused(s.client(ALICE, { ...graph, rows } as never));
  };
  assertEquals(submit(["a", "b", "c"], new Uint8Array(500 * KB)), []);
  assertEquals(submit(["d", "e"], new Uint8Array(500 * KB)), ["d", "e"]);
  assertEquals(submit(["f"], new Uint8Array(200 * KB)), []);
});

Deno.test("TaskMemory counts the copies of small results, and keeps none that does not fit", () => {
  const s = new Fixture();
  s.addWorker(A, 2);
  s.submit(ALICE, [["a", 0], ["b", 794 * KB]]);
  const copies = keys("a", "b").map((key) => {
    const ts = s.state.tasks.get(key);
    const finished = taskFinished(key, ts?.runId ?? 0) as TaskFinished;
    s.worker(A, { ...finished, checksum: 1, result: encodeMsgpack("x".repeat(1000)) });
    return [ts?.stateName, ts?.smallResult !== null];
  });
  assertEquals(copies, [["memory", true], ["memory", false]]);
});

Deno.test("TaskMemory admits a function with its first task, and counts it once", () => {
  const s = new Fixture();
  const submit = (name: string, bytes: number, ...prefixes: string[]) => {
    const graph = updateGraph(prefixes.map((prefix) => [`${prefix}-${"0".repeat(32)}`, [], name]));
    const functions = graph.functions.map(([hash]) => [hash, new Uint8Array(bytes)] as const);
    return refused(s.client(ALICE, { ...graph, functions })).map((key) => key[0]);
  };
  assertEquals(submit("huge", 2000 * KB, "a", "b"), ["a", "b"]);
  assertEquals(submit("g", 500 * KB, "c", "d"), []);
  assertEquals(submit("g", 500 * KB, "e"), []);
  assertEquals(submit("h", 500 * KB, "f"), ["f"]);
  assert(submit("small", 0, ...names("name", 1000)).length > 800);
  assertEquals(s.submit(BOB, [["g", 100 * KB]]), []);
});

Deno.test("TaskMemory reports errors that do not fit, but does not keep them at the cost of others", () => {
  const s = new Fixture();
  s.addWorker(A, 1000);
  const all = keys(...names("bad", 600));
  assertEquals(s.submit(ALICE, all.map((key) => [key, 0])), []);
  for (const key of all) {
    assertEquals(s.fail(key), [`${ALICE} task-erred ${key}`]);
  }
  assertEquals(s.submit(BOB, [["other", 100 * KB]]), []);
  const errorOf = (key: string) => s.state.tasks.get(key as Key)?.failure?.exception;
  assertInstanceOf(errorOf("bad-0"), Serialized);
  assertMatch(String(errorOf("bad-599")), /too little memory to keep/);
});

Deno.test("TaskMemory admits a million tasks in a heap of 2 GiB", () => {
  const s = new SchedulerFixture({ taskMemory: defaultTaskMemory(2 * 2 ** 30) });
  const { features: { taskMemory }, clients } = machineOf(s.state);
  const alice = clients.get(ALICE);
  assert(alice !== undefined && Number.isFinite(SHIPPED_OPTIONS.taskMemory));
  assertEquals(taskMemory.admission(alice)(1e6 * taskMemory.estimate("k".repeat(50) as Key, 50, 0)), "");
});
