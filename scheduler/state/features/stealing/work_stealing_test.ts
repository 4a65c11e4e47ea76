import { assert, assertEquals } from "@std/assert";
import type { Address, Key } from "../../../../protocol/messages/types/field_validators.ts";
import type { WorkerStreamMessage } from "../../../../protocol/messages/streams/worker_to_scheduler.ts";
import { A, ALICE, B, SchedulerFixture } from "../../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../../tests/support/scheduler/scheduler_simulation.ts";

const C = "tls://10.0.0.3:1003" as Address;

/** Worker A has tasks `names`, and B is idle. */
function crowded(...names: string[]): SchedulerFixture {
  // All go where there is a worker, and take longer than all that happens in a test.
  const fixture = new SchedulerFixture({ workerSaturation: Infinity, unknownTaskDuration: 100 });
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph(names.map((name) => [name])));
  fixture.addWorker(B);
  fixture.flush();
  return fixture;
}

/** A worker gives a task back. */
function givenBack(fixture: SchedulerFixture, key: string): WorkerStreamMessage {
  const run_id = fixture.state.tasks.get(key as Key)?.runId ?? -1;
  return { op: "reschedule", key: key as Key, run_id, stimulus_id: "recalled" };
}

/** What is sent when some time has passed. */
function wait(fixture: SchedulerFixture): string[] {
  fixture.state.handle([{ op: "tick" }], fixture.now++);
  return fixture.flush();
}

Deno.test("Tasks that wait behind another move to an idle worker once they were given back", () => {
  const fixture = crowded("v", "w", "x", "y", "z");
  assertEquals(wait(fixture), [`${A} recall-tasks y z`], "half of all: B has one thread, as A has");
  assertEquals(fixture.worker(A, givenBack(fixture, "z")), [
    `${B} register-functions f`,
    `${B} compute-task z`,
  ]);
  assertEquals(fixture.state.view.workers.processing().get(A), ["v", "w", "x", "y"]);
  assertEquals(wait(fixture), [], "y may be on its way");
  assertEquals(wait(fixture), [`${A} recall-tasks x`], "y has begun");
});

Deno.test("A task that was given back late stays where it runs now", () => {
  const fixture = crowded("x", "y");
  wait(fixture);
  const late = givenBack(fixture, "y");
  fixture.worker(A, givenBack(fixture, "y"));
  fixture.removeWorker(B);
  assertEquals(fixture.state.view.workers.processing().get(A), ["x", "y"]);
  assertEquals(fixture.worker(A, late), []);
  assertEquals(fixture.state.view.workers.processing().get(A), ["x", "y"]);
});

Deno.test("A worker is asked once for a task, and keeps one that it has begun", () => {
  const fixture = crowded("x", "y");
  assertEquals(wait(fixture), [`${A} recall-tasks y`]);
  assertEquals([wait(fixture), wait(fixture)], [[], []], "y may be on its way");
  assertEquals(wait(fixture), [`${A} recall-tasks x`], "y has begun");
  for (let looks = 0; looks < 3; looks++) assertEquals(wait(fixture), []);
  assert(fixture.advance(10) <= 1, "The scheduler still polls");
  assertEquals(fixture.flush(), []);
});

Deno.test("A Python worker keeps a task that it has begun, and one that it does not have is placed anew", () => {
  const fixture = crowded("x", "y");
  wait(fixture);
  const respond = (state: string | null) => {
    fixture.worker(A, { op: "steal-response", key: "y" as Key, state, stimulus_id: "steal" });
    return [A, B].map((address) => fixture.state.view.workers.processing().get(address)?.join(" "));
  };
  assertEquals(respond("executing"), ["x y", ""]);
  assertEquals(respond(null), ["x", "y"]);
  assertEquals(respond("released"), ["x", "y"], "it was not asked for this run");
});

Deno.test("A worker that has just begun or ended a task is asked for none", () => {
  const fixture = crowded("x", "y", "z");
  fixture.state.handle([{ op: "tick" }], fixture.now - 0.95); // 0.05 s after B joined
  assertEquals(fixture.flush(), []);
});

Deno.test("A task that only its worker may run is not moved", () => {
  const fixture = crowded();
  fixture.client(ALICE, updateGraph([["x"], ["y"]], { workers: [A] }));
  assertEquals(wait(fixture), []);
});

Deno.test("A task whose inputs take longer to move than it has waited is not moved", () => {
  const fixture = crowded("input");
  fixture.finish("input", 220e6); // 2.2 s at 100 MB/s
  fixture.client(ALICE, updateGraph([["x", ["input"]], ["y", ["input"]]]));
  assertEquals([wait(fixture), wait(fixture)], [[], []]);
  assertEquals(wait(fixture), [`${A} recall-tasks y`]);
});

Deno.test("A worker without a thread gets tasks only if there is no other, and gives them to the first idle one", () => {
  const fixture = new SchedulerFixture({ workerSaturation: Infinity });
  fixture.addWorker(A);
  const threads = (nthreads: number) =>
    fixture.worker(A, { op: "worker-threads", nthreads, stimulus_id: "held" });
  threads(0);
  assertEquals(fixture.state.view.workers.totalNthreads, 0);
  fixture.client(ALICE, updateGraph([["x"]]));
  assertEquals(fixture.stateOf("x"), "processing");
  fixture.addWorker(B);
  assertEquals(fixture.client(ALICE, updateGraph([["y"]])).at(-1), `${B} compute-task y`);
  assertEquals(fixture.finish("y")[0], `${A} recall-tasks x`);
  threads(99);
  assertEquals(fixture.state.view.workers.ncores().get(A), 1, "no more than it registered with");
});

Deno.test("A task that was given back when nobody is idle any more goes to another worker that takes tasks", () => {
  const fixture = crowded("x", "y");
  wait(fixture);
  fixture.client(ALICE, updateGraph([["z", [], "g"]], { workers: [B] }));
  assertEquals(fixture.worker(A, givenBack(fixture, "y")), [
    `${B} register-functions f`,
    `${B} compute-task y`,
  ]);
});

Deno.test("All tasks of a worker that pauses are asked back, and not only the share of the idle threads", () => {
  const fixture = crowded("x", "y");
  const paused = { op: "worker-status-change", status: "paused", stimulus_id: "paused" } as const;
  assertEquals(fixture.worker(A, paused), [`${A} recall-tasks x y`]);
});

Deno.test("A task that was given back goes to a worker that can have its inputs", () => {
  for (const unable of [B, C]) {
    const fixture = crowded("input");
    fixture.finish("input");
    fixture.client(ALICE, updateGraph([["x", ["input"], "f"], ["y", ["input"], "f"]], { workers: [A] }));
    fixture.addWorker(C);
    const y = fixture.state.tasks.get("y" as Key);
    const [a, b] = [A, unable].map((address) => fixture.state.workers.get(address));
    if (y === undefined || a === undefined || b === undefined) throw new TypeError("they are known");
    y.restrictions = null;
    fixture.state.machine.features.reachability.add(b, a, "no way", fixture.now);
    const able = unable === B ? C : B;
    assertEquals(fixture.worker(A, givenBack(fixture, "y")), [
      `${able} register-functions f`,
      `${able} compute-task y`,
    ]);
  }
});

Deno.test("Short tasks stay on a worker whose reports are a little late, but leave one that is stuck", () => {
  const fixture = new SchedulerFixture({ workerSaturation: Infinity, defaultTaskDurations: { t: 0.001 } });
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["t-0"], ["t-1"], ["t-2"]]));
  fixture.now--; // at the same time
  fixture.addWorker(B);
  fixture.now--;
  const recalledAfter = (seconds: number): number => {
    fixture.advance(seconds);
    return fixture.flush().filter((line) => line.includes("recall-tasks")).length;
  };
  assertEquals([recalledAfter(0.09), recalledAfter(0.12)], [0, 1]);
});

Deno.test("Tasks don't circulate between workers that are stuck and have less work than others", () => {
  for (const stuck of [[A], [A, B]]) {
    const fixture = new SchedulerFixture({ defaultTaskDurations: { short: 0.001, long: 1000 } });
    for (const worker of [A, B, C]) fixture.addWorker(worker);
    let tasks = 0;
    const give = (worker: Address, name: string, count: number) => {
      fixture.now = 2000;
      const rows = Array.from({ length: count }, () => [`${name}-${tasks++}`, [], name] as const);
      fixture.client(ALICE, updateGraph(rows, { workers: [worker], allow_other_workers: true }));
    };
    for (const worker of [C, B]) if (!stuck.includes(worker)) give(worker, "long", 1);
    for (const worker of stuck) give(worker, "short", 3);
    for (let looks = 0; looks < 5; looks++) assertEquals(wait(fixture), []);
  }
});

Deno.test("A large backlog is stolen over several scans, so that one scan does not block the scheduler", () => {
  const fixture = new SchedulerFixture({ workerSaturation: Infinity, validate: false });
  fixture.addWorker(A);
  const rows = Array.from({ length: 10_000 }, (_, i) => [`x-${i}`] as const);
  fixture.state.handleClientMessage(ALICE, updateGraph(rows), fixture.now);
  fixture.addWorker(B);
  fixture.state.takeOutbox();
  const asked = () => {
    fixture.state.tick(fixture.now += 0.2);
    const messages = fixture.state.takeOutbox().toWorker.get(A) ?? [];
    return messages.flatMap((message) => message.op === "recall-tasks" ? message.keys : []).length;
  };
  const counts = [asked(), asked(), asked()];
  const total = counts.reduce((sum, count) => sum + count);
  assert(Math.abs(total - 5000) <= 100, `${total} tasks were recalled, and not about half`);
  assert(Math.max(...counts) < total, "One scan recalled all of them");
});

Deno.test("A scan of few tasks on several workers does not delay the next scan", () => {
  const fixture = new SchedulerFixture({ workerSaturation: Infinity, unknownTaskDuration: 100 });
  const join = (i: number) => fixture.addWorker(`tls://10.0.1.${i}:1` as Address);
  [1, 2, 3, 4].forEach(join);
  fixture.client(ALICE, updateGraph(Array.from({ length: 40 }, (_, i) => [`x-${i}`])));
  const worker = { status: "running", nthreads: 40, memory_limit: null } as const;
  fixture.state.addWorker({ ...worker, address: B, name: B }, fixture.now++);
  assertEquals(wait(fixture).filter((line) => line.includes("recall-tasks")).length, 4);
  const scannedAt = fixture.now - 1;
  assertEquals(fixture.state.nextDeadline, scannedAt + fixture.state.machine.stealingInterval);
});

Deno.test("A task with a large input moves as soon as an idle worker has a copy of that", () => {
  const fixture = crowded("input");
  fixture.finish("input", 25e9); // 250 s at 100 MB/s
  fixture.client(ALICE, updateGraph([["x", ["input"]], ["y", ["input"]]]));
  assertEquals(wait(fixture), []);
  fixture.copy(B, "input");
  assertEquals(fixture.worker(B, { op: "keep-alive" }), [`${A} recall-tasks y`]);
});

Deno.test("No task is stolen if stealing is off, not even in a first scan", () => {
  const options = { workerSaturation: Infinity, unknownTaskDuration: 100, stealingInterval: Infinity };
  const fixture = new SchedulerFixture(options);
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["x"], ["y"], ["z"]]));
  fixture.addWorker(B);
  fixture.flush();
  assertEquals([wait(fixture), wait(fixture)], [[], []]);
});
