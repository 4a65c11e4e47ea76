import { assert, assertEquals, assertMatch } from "@std/assert";
import type { Address, Key } from "../../../../protocol/messages/types/field_validators.ts";
import {
  A,
  ALICE,
  B,
  keys,
  SchedulerFixture,
  status,
} from "../../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../../tests/support/scheduler/scheduler_simulation.ts";

const C = "tls://10.0.0.3:1003" as Address;
const D = "tls://10.0.0.4:1004" as Address;

/** Workers, and a result x on A; `isGiven`: x was scattered. Errors are their messages. */
function withResultOnA(others: readonly Address[], isGiven = false, isPinned = false): SchedulerFixture {
  const fixture = new SchedulerFixture({ encodeError: ({ message }) => message });
  fixture.addWorker(A, 2);
  if (isGiven) {
    const value = { who_has: { x: [A] }, nbytes: { x: 100 }, client: ALICE } as const;
    fixture.client(ALICE, { op: "update-data", ...value });
  } else {
    fixture.client(ALICE, updateGraph([["x"]], isPinned ? { workers: [A] } : {}));
    fixture.finish("x", 100);
  }
  for (const other of others) fixture.addWorker(other, 2);
  return fixture;
}

/** A worker can't fetch x from A, which lives. */
function fail(fixture: SchedulerFixture, reader: Address, worker = A): string[] {
  fixture.worker(worker, { op: "keep-alive" });
  fixture.now -= 0.5; // soon after that
  return failUnheard(fixture, reader, worker);
}

/** A worker can't fetch x from another one. */
function failUnheard(fixture: SchedulerFixture, reader: Address, worker: Address): string[] {
  const reason = `worker ${reader} can't reach worker ${worker}`;
  return fixture.worker(reader, { op: "fetch-failed", worker, keys: keys("x"), reason, stimulus_id: "f" });
}

function placeOf(fixture: SchedulerFixture, key: string): Address | undefined {
  return fixture.state.tasks.get(key as Key)?.processingOn?.address;
}

function errorOf(fixture: SchedulerFixture, key: string): unknown {
  return fixture.state.tasks.get(key as Key)?.failure?.exception;
}

Deno.test("A task runs on a third worker if its own can't fetch an input", () => {
  const fixture = withResultOnA([B, C]);
  fixture.client(ALICE, updateGraph([["y", ["x"]]], { workers: [B, C] }));
  const first = placeOf(fixture, "y");
  assert(first === B || first === C);
  fixture.state.takeEvents();
  assertEquals(fail(fixture, first)[0], `${first} free-keys x y`);
  assertEquals(placeOf(fixture, "y"), first === B ? C : B);
  assertEquals(fixture.state.takeEvents(), [
    { event: "worker-unreachable", worker: A, reason: `worker ${first} can't reach worker ${A}` },
  ]);
  assertEquals(fixture.state.view.tasks.whoHas(keys("x")).get("x" as Key), [A]);
});

Deno.test("An input that the only other worker can't fetch is computed there", () => {
  const fixture = withResultOnA([B]);
  fixture.client(ALICE, updateGraph([["y", ["x"]]], { workers: [B] }));
  const said = fail(fixture, B).toSorted();
  const expected = [`${A} free-keys x`, `${B} compute-task x`, `${B} free-keys x y`, "alice lost-data x"];
  assertEquals(said, expected.toSorted());
  assertEquals([fixture.stateOf("y"), placeOf(fixture, "x")], ["waiting", B]);
  fixture.finish("x");
  assertEquals(placeOf(fixture, "y"), B);
});

Deno.test("An input in use by running tasks is kept, if its dependent can run on that worker, too", () => {
  const fixture = withResultOnA([B]);
  fixture.client(ALICE, updateGraph([["running", ["x"]]], { workers: [A] }));
  fixture.client(ALICE, updateGraph([["y", ["x"], "g"]], { workers: [B], allow_other_workers: true }));
  assertEquals(placeOf(fixture, "y"), B);
  fail(fixture, B);
  assertEquals([placeOf(fixture, "running"), placeOf(fixture, "y")], [A, A]);
});

Deno.test("A scattered input is not moved: its dependent runs there, or fails with the reason", () => {
  const fixture = withResultOnA([B], true);
  fixture.client(ALICE, updateGraph([["y", ["x"]], ["pinned", ["x"], "g"]], { workers: [B] }));
  fixture.client(ALICE, updateGraph([["free", ["x"]]]));
  fail(fixture, B);
  assertEquals([fixture.stateOf("y"), fixture.stateOf("pinned")], ["erred", "erred"]);
  assertEquals(
    errorOf(fixture, "y"),
    `Cannot run task "y": its input "x" is on worker ${A}, and can't be fetched from there: ` +
      `worker ${B} can't reach worker ${A}. The input can't be recomputed on another worker, either`,
  );
  assertEquals([placeOf(fixture, "free"), fixture.stateOf("x")], [A, "memory"]);
});

Deno.test("An input that only its holder may compute fails dependents elsewhere, immediately the next time", () => {
  const fixture = withResultOnA([B], false, true);
  fixture.client(ALICE, updateGraph([["y", ["x"]]], { workers: [B] }));
  fail(fixture, B);
  assertMatch(String(errorOf(fixture, "y")), /its input "x" is on worker tls:\/\/10\.0\.0\.1:1001/);
  fixture.client(ALICE, updateGraph([["z", ["x"]]], { workers: [B] }));
  assertEquals([fixture.stateOf("z"), fixture.stateOf("x")], ["erred", "memory"]);
});

Deno.test("A task does not fail for an unreachable input while that input's worker may be dead", () => {
  const fixture = withResultOnA([B], true);
  fixture.client(ALICE, updateGraph([["y", ["x"]]], { workers: [B] }));
  assertEquals(failUnheard(fixture, B, A), []); // seconds after the last message of A
  assertEquals([fixture.stateOf("y"), placeOf(fixture, "y")], ["processing", B]);
  fail(fixture, B);
  assertEquals(fixture.stateOf("y"), "erred");
});

Deno.test("A fetch failure is remembered for five minutes", () => {
  const fixture = withResultOnA([B], true);
  fixture.client(ALICE, updateGraph([["y", ["x"]]], { workers: [B] }));
  fail(fixture, B);
  fixture.now += 300;
  fixture.client(ALICE, updateGraph([["z", ["x"]]], { workers: [B] }));
  assertEquals([fixture.stateOf("y"), placeOf(fixture, "z")], ["erred", B]);
});

Deno.test("Nobody is told to fetch from a worker that several peers can't reach", () => {
  const fixture = withResultOnA([B, C, D], true);
  for (const [key, reader] of [["b", B], ["c", C]] as const) {
    fixture.client(ALICE, updateGraph([[`before ${key}`, ["x"]]], { workers: [D] }));
    assertEquals(fixture.stateOf(`before ${key}`), "processing");
    fixture.client(ALICE, updateGraph([[key, ["x"]]], { workers: [reader] }));
    fail(fixture, reader);
  }
  fixture.client(ALICE, updateGraph([["after", ["x"]]], { workers: [D] }));
  assertEquals(fixture.stateOf("after"), "erred");
  assertMatch(String(errorOf(fixture, "after")), /: worker tls:\/\/10\.0\.0\.2:1002 can't reach worker /);
});

Deno.test("A worker that can't reach several others is the one to blame", () => {
  const fixture = withResultOnA([B, C, D]);
  fixture.copy(C, "x");
  fixture.copy(D, "x");
  fixture.client(ALICE, updateGraph([["y", ["x"]]], { workers: [B] }));
  for (const holder of [A, C, D]) fail(fixture, B, holder);
  const { features: { reachability: reach }, workers } = fixture.state.machine;
  const [a, c] = [workers.get(A), workers.get(C)];
  assert(a !== undefined && c !== undefined);
  assertEquals([reach.failure(a, c), reach.failure(null, a)], [undefined, undefined]);
});

Deno.test("A worker's fetch failure is ignored for results that it was not told to fetch", () => {
  const fixture = withResultOnA([B, C]);
  fixture.state.takeEvents();
  assertEquals(fail(fixture, B), [`${B} free-keys x`]);
  assertEquals([
    fixture.state.takeEvents(),
    fixture.state.machine.features.reachability.isFullyConnected(fixture.now),
  ], [
    [],
    true,
  ]);
});

Deno.test("retire of a worker that others can't reach has its results computed elsewhere", () => {
  const fixture = withResultOnA([B]);
  const ask = fixture.state.retire({ workers: [A] }, fixture.now++);
  fixture.flush();
  assertEquals(fixture.state.answers.get(ask), undefined);
  fail(fixture, B);
  const answer = fixture.state.answers.get(ask);
  assert(answer?.op === "retire");
  assertEquals(Object.keys(answer.workers), [A]);
  assertEquals(placeOf(fixture, "x"), B);
});

Deno.test("retire of a worker that others can't reach ends with the reason if its results can't be computed again", () => {
  const fixture = withResultOnA([B], true);
  const ask = fixture.state.retire({ workers: [A] }, fixture.now++);
  fixture.state.takeEvents();
  fail(fixture, B);
  assertEquals(fixture.state.answers.get(ask), { op: "retire", workers: {} });
  const refused = fixture.state.takeEvents().find(({ event }) => event === "retire-refused");
  assertEquals(refused?.event === "retire-refused" && refused.reason, `worker ${B} can't reach worker ${A}`);
  assertEquals(fixture.stateOf("x"), "memory");
});

Deno.test("A task runs where its input is, though others can't reach that, if no other thread is free", () => {
  const fixture = withResultOnA([B]);
  fixture.client(ALICE, updateGraph([["v"], ["w"]], { workers: [B] })); // B is full
  fixture.client(ALICE, updateGraph([["y", ["x"]]], { workers: [B], allow_other_workers: true }));
  fail(fixture, B);
  assertEquals([fixture.stateOf("x"), placeOf(fixture, "y")], ["memory", A]);
});

Deno.test("A task that waits behind others, with an input that only its worker has, runs on an idle one", () => {
  const fixture = withResultOnA([B]);
  fixture.client(ALICE, updateGraph([["v"], ["w"]], { workers: [A] })); // they don't end
  fixture.client(ALICE, updateGraph([["y", ["x"]]], { workers: [B], allow_other_workers: true }));
  fixture.client(ALICE, updateGraph([["p"], ["q"]], { workers: [B] }));
  fail(fixture, B);
  assertEquals(placeOf(fixture, "y"), A);
  const said = [...fixture.finish("p"), ...fixture.finish("q")];
  assert(said.includes(`${A} recall-tasks y`), "A is stuck, and B idle");
  const run_id = fixture.state.tasks.get("y" as Key)?.runId ?? -1;
  fixture.worker(A, { op: "reschedule", key: "y" as Key, run_id, stimulus_id: "recalled" });
  assertEquals([placeOf(fixture, "x"), fixture.stateOf("y")], [B, "waiting"]);
});

Deno.test("Tasks that others overtook on their worker leave it, if only that has their input", () => {
  const fixture = withResultOnA([B]);
  const loosely = { workers: [A], allow_other_workers: true };
  fixture.client(ALICE, updateGraph([["y", ["x"], "f"], ["z", ["x"], "g"]], loosely));
  fixture.client(ALICE, updateGraph([["v"], ["w"]], { workers: [A] })); // they begin first, and don't end
  const [a, b] = [A, B].map((address) => fixture.state.workers.get(address));
  assert(a !== undefined && b !== undefined);
  fixture.state.machine.features.reachability.add(b, a, "no way", fixture.now);
  assertEquals(wait(fixture), [`${A} recall-tasks y z`]);
  for (const key of keys("y", "z")) {
    const run_id = fixture.state.tasks.get(key)?.runId ?? -1;
    fixture.worker(A, { op: "reschedule", key, run_id, stimulus_id: "recalled" });
  }
  assertEquals(
    [placeOf(fixture, "x"), fixture.stateOf("y"), fixture.stateOf("z")],
    [B, "waiting", "waiting"],
  );
});

/** B is idle, and can't fetch x. Task y, which needs it, waits on C behind others that don't end. */
function withStuckTask(isGiven: boolean): SchedulerFixture {
  const fixture = withResultOnA([B, C], isGiven);
  for (const worker of [A, C]) {
    fixture.client(ALICE, updateGraph([[`v on ${worker}`], [`w on ${worker}`]], { workers: [worker] }));
  }
  fixture.client(ALICE, updateGraph([["y", ["x"]]], { workers: [C], allow_other_workers: true }));
  const [a, b] = [A, B].map((address) => fixture.state.workers.get(address));
  assert(a !== undefined && b !== undefined);
  fixture.state.machine.features.reachability.add(b, a, "no way", fixture.now);
  return fixture;
}

/** What is sent when C has been stuck for a while. */
function wait(fixture: SchedulerFixture): string[] {
  fixture.state.handle([{ op: "tick" }], fixture.now += 10);
  return fixture.flush();
}

function giveBack(fixture: SchedulerFixture): void {
  const run_id = fixture.state.tasks.get("y" as Key)?.runId ?? -1;
  fixture.worker(C, { op: "reschedule", key: "y" as Key, run_id, stimulus_id: "recalled" });
}

Deno.test("A task that waits on a stuck worker does not go to the next if an idle one can't fetch its input", () => {
  const fixture = withStuckTask(false);
  assertEquals(wait(fixture), [`${C} recall-tasks y`]);
  giveBack(fixture);
  assertEquals([placeOf(fixture, "x"), fixture.stateOf("y")], [B, "waiting"]);
  assertEquals(wait(withStuckTask(true)), [], "x can't be computed again");
});

Deno.test("A task of a worker that pauses goes to a busy one if no idle one can fetch its input", () => {
  const fixture = withStuckTask(true);
  assertEquals(fixture.worker(C, status("paused")), [`${C} recall-tasks y`]);
  giveBack(fixture);
  assertEquals(placeOf(fixture, "y"), A);
});

Deno.test("A result that the scheduler can't fetch is recomputed elsewhere, since clients could not get it either", () => {
  const fixture = withResultOnA([B]);
  fixture.give(A, "v");
  fixture.client(ALICE, updateGraph([["copied"]], { workers: [A] }));
  fixture.finish("copied");
  fixture.copy(B, "copied");
  fixture.client(ALICE, updateGraph([["running"]], { workers: [A] }));
  fixture.state.takeEvents();
  const tell = (worker: Address): unknown[] => {
    const names = keys("x", "v", "copied", "running", "unknown");
    fixture.state.handle([{ op: "unreachable", worker, keys: names, reason: "no way" }], fixture.now++);
    return fixture.state.takeEvents();
  };
  assertEquals(tell(C), []);
  assertEquals(tell(A), [{ event: "worker-unreachable", worker: A, reason: "no way" }]);
  assertEquals(["x", "v", "copied", "running"].map((key) => fixture.stateOf(key)), [
    "processing",
    "memory",
    "memory",
    "processing",
  ]);
  assertEquals(placeOf(fixture, "x"), B);
  assertEquals(tell(A), [], "it is known");
});

/** `x`, which is on A, was made of `first`, which is on A alone, too. */
function withChainOnA(isGiven: boolean): SchedulerFixture {
  const fixture = new SchedulerFixture({ encodeError: ({ message }) => message });
  fixture.addWorker(A, 2);
  if (isGiven) fixture.give(A, "first");
  else {
    fixture.client(ALICE, updateGraph([["first"]]));
    fixture.finish("first");
  }
  fixture.client(ALICE, updateGraph([["x", ["first"]]]));
  fixture.finish("x");
  fixture.addWorker(B, 2);
  fixture.client(ALICE, updateGraph([["y", ["x"]]], { workers: [B] }));
  return fixture;
}

Deno.test("An input is recomputed elsewhere with its own inputs, if all of them can be recomputed", () => {
  const fixture = withChainOnA(false);
  fail(fixture, B);
  for (const key of ["first", "x", "y"]) {
    assertEquals(placeOf(fixture, key), B, key);
    fixture.finish(key);
  }
  const given = withChainOnA(true);
  fail(given, B);
  assertEquals([given.stateOf("x"), given.stateOf("y")], ["memory", "erred"]);
});

Deno.test("An input is kept for a seceded task, but not for one that waits for a thread", () => {
  for (const hasLeft of [true, false]) {
    const fixture = withResultOnA([B]);
    const at = { workers: [A] };
    if (!hasLeft) fixture.client(ALICE, updateGraph([["v"], ["w"]], at)); // they take both threads
    fixture.client(ALICE, updateGraph([["user", ["x"], "u"]], at));
    if (hasLeft) {
      const run_id = fixture.state.tasks.get("user" as Key)?.runId ?? -1;
      const left = { key: "user" as Key, run_id, compute_duration: null, stimulus_id: "s" };
      fixture.worker(A, { op: "long-running", ...left });
      fixture.client(ALICE, updateGraph([["v"], ["w"]], at));
    }
    fixture.client(ALICE, updateGraph([["y", ["x"], "g"]], { workers: [B], allow_other_workers: true }));
    assertEquals(placeOf(fixture, "y"), B);
    fail(fixture, B);
    assertEquals([placeOf(fixture, "y"), placeOf(fixture, "x")], hasLeft ? [A, undefined] : [undefined, B]);
  }
});

Deno.test("An input is recomputed although a running task uses it, if its dependent can't run there", () => {
  const fixture = withResultOnA([B]);
  fixture.client(ALICE, updateGraph([["running", ["x"]]], { workers: [A] }));
  fixture.client(ALICE, updateGraph([["y", ["x"], "g"]], { workers: [B] }));
  fail(fixture, B);
  assertEquals([placeOf(fixture, "x"), fixture.stateOf("y")], [B, "waiting"]);
});

Deno.test("An input is not computed again where the task that needs it can't fetch it, either", () => {
  const fixture = withResultOnA([B, C]);
  const x = fixture.state.tasks.get("x" as Key);
  if (x !== undefined) x.restrictions = [A, C];
  fixture.client(ALICE, updateGraph([["y", ["x"]]], { workers: [B] }));
  const [b, c] = [B, C].map((address) => fixture.state.workers.get(address));
  assert(b !== undefined && c !== undefined);
  fixture.state.machine.features.reachability.add(b, c, "no way", fixture.now);
  fail(fixture, B);
  assertEquals([fixture.stateOf("x"), fixture.stateOf("y")], ["memory", "erred"]);
});

Deno.test("Single inputs are computed again, if possible for a worker that has a free thread", () => {
  const cases = [[[], ["x"]], [[B], ["x", "w"]], [[C], ["x"]], [[B, C], ["x"]]] as const;
  for (const [busy, again] of cases) {
    const fixture = withResultOnA([D]);
    fixture.client(ALICE, updateGraph([["w"]], { workers: [D], allow_other_workers: true }));
    fixture.finish("w");
    for (const worker of [B, C]) fixture.addWorker(worker);
    for (const worker of busy) fixture.client(ALICE, updateGraph([[`on ${worker}`]], { workers: [worker] }));
    const [a, b, c, d] = [A, B, C, D].map((address) => fixture.state.workers.get(address));
    assert(a !== undefined && b !== undefined && c !== undefined && d !== undefined);
    for (const [reader, holder] of [[b, a], [c, a], [c, d]] as const) {
      fixture.state.machine.features.reachability.add(reader, holder, "no way", fixture.now);
    }
    fixture.client(ALICE, updateGraph([["y", ["x", "w"], "g"]], { workers: [B, C] }));
    const found = ["x", "w"].filter((key) =>
      fixture.state.tasks.get(key as Key)?.unreachableHolders !== null
    );
    assertEquals(found, [...again], `busy: ${busy.join()}`);
  }
});

Deno.test("A task waits while no worker takes tasks, whatever can't be fetched", () => {
  const fixture = withResultOnA([B]);
  fixture.client(ALICE, updateGraph([["y", ["x"]]], { workers: [B] }));
  for (const worker of [A, B]) fixture.worker(worker, status("paused"));
  fail(fixture, B);
  assertEquals([fixture.stateOf("x"), fixture.stateOf("y")], ["memory", "no-worker"]);
});

Deno.test("A task prefers a worker that can fetch its input to the unreachable holder", () => {
  const fixture = withResultOnA([B, C]);
  const [a, b] = [A, B].map((address) => fixture.state.workers.get(address));
  assert(a !== undefined && b !== undefined);
  fixture.state.machine.features.reachability.add(b, a, "no way", fixture.now);
  fixture.client(ALICE, updateGraph([["y", ["x"]]]));
  assertEquals(placeOf(fixture, "y"), C);
});

Deno.test("Several tasks that need an input again have it computed once, and then run", () => {
  const fixture = withResultOnA([B]);
  fixture.client(ALICE, updateGraph([["go"]], { workers: [B] }));
  fixture.client(ALICE, updateGraph([["y", ["x", "go"]], ["z", ["x", "go"]]], { workers: [B] }));
  const [a, b] = [A, B].map((address) => fixture.state.workers.get(address));
  assert(a !== undefined && b !== undefined);
  fixture.state.machine.features.reachability.add(b, a, "no way", fixture.now);
  assertEquals(fixture.finish("go").filter((line) => line.includes("compute-task")), [`${B} compute-task x`]);
  fixture.finish("x");
  assertEquals([placeOf(fixture, "y"), placeOf(fixture, "z")], [B, B]);
});

Deno.test("A task avoids a worker that others can't reach, also if that has only one of its inputs", () => {
  const fixture = withResultOnA([B, C, D]);
  fixture.give(D, "w");
  const [a, b, d] = [A, B, D].map((address) => fixture.state.workers.get(address));
  assert(a !== undefined && b !== undefined && d !== undefined);
  for (const holder of [a, d]) {
    fixture.state.machine.features.reachability.add(b, holder, "no way", fixture.now);
  }
  fixture.client(ALICE, updateGraph([["y", ["x", "w"]]]));
  assertEquals(placeOf(fixture, "y"), C);
});

Deno.test("A task that had no worker is not sent to one that can't fetch its input", () => {
  const fixture = withResultOnA([B]);
  fixture.client(ALICE, updateGraph([["y", ["x"]]], { workers: [B] }));
  for (const worker of [A, B]) fixture.worker(worker, status("paused"));
  fail(fixture, B);
  fixture.worker(B, status("running"));
  assertEquals([placeOf(fixture, "x"), fixture.stateOf("y")], [B, "waiting"]);
});

Deno.test("A worker that fails to fetch a result which it need not have is told to give up", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["x"]]));
  fixture.addWorker(B);
  assertEquals(failUnheard(fixture, A, B), [], "it is to compute it now");
  fixture.finish("x");
  assertEquals(failUnheard(fixture, A, B), [], "it has it now");
  assertEquals(failUnheard(fixture, B, A), [`${B} free-keys x`]);
});
