import { assert, assertEquals, assertThrows } from "@std/assert";
import type { Address, Key } from "../../../../protocol/messages/types/field_validators.ts";
import { CLOSES_ANYWAY } from "../../../../protocol/messages/requests/membership.ts";
import type { AcquireReplicas } from "../../../../protocol/messages/streams/scheduler_to_worker.ts";
import {
  A,
  ALICE,
  B,
  keys,
  METRICS,
  SchedulerFixture,
  status,
} from "../../../../tests/support/scheduler/scheduler_fixture.ts";
import { taskFinished, updateGraph } from "../../../../tests/support/scheduler/scheduler_simulation.ts";

const C = "tls://10.0.0.3:1003" as Address;

/** `x` and `y` are computed on A. */
function withResultsOnA(...others: Address[]): SchedulerFixture {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["x"], ["y"]]));
  fixture.finish("x", 100);
  fixture.finish("y", 50);
  for (const other of others) fixture.addWorker(other);
  fixture.flush();
  fixture.state.takeEvents();
  return fixture;
}

/** As {@linkcode withResultsOnA}, and A is being retired. Also: the number of the answer. */
function retiringA(...others: Address[]): [SchedulerFixture, number] {
  const fixture = withResultsOnA(...others);
  return [fixture, fixture.state.retire({ workers: [A] }, fixture.now++)];
}

/** What is asked of which worker. */
function orders(fixture: SchedulerFixture): Record<string, string[]> {
  const found: Record<string, string[]> = {};
  for (const [address, messages] of fixture.state.takeOutbox().toWorker) {
    for (const message of messages) {
      if (message.op === "acquire-replicas") {
        found[address] = Object.keys((message as AcquireReplicas).who_has);
      }
    }
  }
  return found;
}

/** Which workers were retired; undefined while that is under way. */
function retired(fixture: SchedulerFixture, ask: number): string[] | undefined {
  const answer = fixture.state.answers.get(ask);
  return answer?.op === "retire" ? Object.keys(answer.workers) : undefined;
}

/** What the log is told of, by name. */
function events(fixture: SchedulerFixture): string[] {
  return fixture.state.takeEvents().map(({ event }) => event);
}

Deno.test("retire stops new tasks, has results copied, and removes the worker when others hold them", () => {
  const [fixture, ask] = retiringA(B);
  assertEquals(fixture.state.workers.get(A)?.status, "closing_gracefully");
  assertEquals(orders(fixture), { [B]: ["x", "y"] });
  assertEquals(events(fixture), ["retire-begun", "worker-retiring"]);
  fixture.client(ALICE, updateGraph([["z"]]));
  assertEquals(fixture.state.tasks.get("z" as Key)?.processingOn?.address, B);
  fixture.worker(B, { op: "add-keys", keys: keys("x"), stimulus_id: "s" });
  assertEquals(retired(fixture, ask), undefined);
  // B may have given the copy of y up, with a task that needed it and was freed: asked again, it begins anew.
  fixture.now += 2;
  fixture.state.tick(fixture.now++);
  assertEquals(orders(fixture), { [B]: ["y"] });
  fixture.worker(B, { op: "add-keys", keys: keys("y"), stimulus_id: "s" });
  assertEquals(retired(fixture, ask), [A]);
  assertEquals(events(fixture), ["worker-retiring", "worker-removed", "worker-retired"]);
  assertEquals(fixture.state.workers.has(A), false);
  assertEquals([fixture.stateOf("x"), fixture.stateOf("y")], ["memory", "memory"]);
});

/** B has paused. Checks that A waits for it, and retires only if B goes on in time. */
function expectPatience(fixture: SchedulerFixture, ask: number, goesOn: boolean): void {
  for (let i = 0; i < 50; i++) fixture.state.tick(fixture.now++);
  assertEquals(retired(fixture, ask), undefined);
  if (goesOn) fixture.worker(B, status("running"));
  for (let i = 0; i < 60; i++) fixture.state.tick(fixture.now++);
  if (goesOn) fixture.worker(B, { op: "add-keys", keys: keys("x", "y"), stimulus_id: "s" });
  assertEquals(retired(fixture, ask), goesOn ? [A] : []);
}

Deno.test("retire waits a while for a receiver that pauses, if the worker closes in any case", () => {
  for (const goesOn of [true, false]) {
    const fixture = withResultsOnA(B);
    fixture.worker(B, status("paused"));
    const ask = fixture.state.retire({ workers: [A] }, fixture.now++, CLOSES_ANYWAY);
    expectPatience(fixture, ask, goesOn);
  }
});

Deno.test("retire waits a while for a receiver that pauses during replication, not for one that paused before", () => {
  for (const goesOn of [true, false]) {
    const [fixture, ask] = retiringA(B);
    fixture.worker(B, status("paused"));
    expectPatience(fixture, ask, goesOn);
  }
  const fixture = withResultsOnA(B);
  fixture.worker(B, status("paused"));
  assertEquals(retired(fixture, fixture.state.retire({ workers: [A] }, fixture.now++)), []);
});

Deno.test("A drained worker that is about to close does not count as the holder of a new value", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  const ask = fixture.state.retire({ workers: [A], remove: false }, fixture.now++);
  assertEquals(retired(fixture, ask), [A]);
  const x = "x" as Key;
  fixture.client(ALICE, { op: "update-data", who_has: { [x]: [A] }, nbytes: { [x]: 1 }, client: ALICE });
  assertEquals(fixture.state.tasks.has(x), false);
});

Deno.test("retire repeats replica requests only at the renewal interval", () => {
  const [fixture] = retiringA(B);
  const asked = fixture.now - 1;
  orders(fixture);
  assertEquals(fixture.state.nextDeadline, asked + 2);
  fixture.state.tick(asked + 1.9);
  assertEquals(orders(fixture), {});
  fixture.state.tick(asked + 2);
  assertEquals(orders(fixture), { [B]: ["x", "y"] });
});

Deno.test("retire checks replicas when they have changed, but not on every message", () => {
  const [fixture, ask] = retiringA(B);
  const asked = fixture.now - 1;
  const copied = { op: "add-keys", keys: keys("x", "y"), stimulus_id: "s" } as const;
  fixture.state.handleWorkerMessage(B, copied, asked + 0.001);
  assertEquals([retired(fixture, ask), fixture.state.nextDeadline], [undefined, asked + 0.01]);
  fixture.state.tick(asked + 0.01);
  assertEquals(retired(fixture, ask), [A]);
  assert(fixture.advance(10) <= 1, "The scheduler still polls");
});

Deno.test("retire spreads results by the bytes that receivers hold and will hold", () => {
  const [fixture] = retiringA(B, C);
  const asked = orders(fixture);
  assertEquals([asked[B]?.length, asked[C]?.length], [1, 1]);
});

Deno.test("retire asks another worker at once if the receiver paused or is gone", () => {
  for (const leave of ["pause", "go"]) {
    const [fixture] = retiringA(B);
    orders(fixture);
    fixture.addWorker(C);
    if (leave === "pause") fixture.state.handleWorkerMessage(B, status("paused"), fixture.now++);
    else fixture.state.removeWorker(B, { now: fixture.now++ });
    assertEquals(orders(fixture), { [C]: ["x", "y"] }, leave);
  }
});

Deno.test("retire does not count copies on workers that leave, too", () => {
  const fixture = withResultsOnA(B);
  fixture.copy(B, "x", "y");
  const ask = fixture.state.retire({ workers: [A, B] }, fixture.now++);
  assertEquals(events(fixture), ["retire-begun", "retire-refused", "retire-refused"]);
  assertEquals(retired(fixture, ask), []);
});

Deno.test("retire restores the status of a worker that can't be drained, and sends tasks once it confirms", () => {
  for (const before of ["running", "paused"] as const) {
    const fixture = withResultsOnA();
    fixture.worker(A, status(before));
    const ask = fixture.state.retire({ workers: [A] }, fixture.now++);
    assertEquals(retired(fixture, ask), []);
    const told = [...fixture.state.takeOutbox().toWorker.values()].flat();
    assertEquals(told.at(-1), { op: "worker-status-change", status: before, stimulus_id: "retire" });
    fixture.client(ALICE, updateGraph([["z"]]));
    assertEquals(fixture.stateOf("z"), "queued");
    fixture.worker(A, status(before));
    assertEquals(fixture.stateOf("z"), before === "running" ? "processing" : "queued");
  }
});

Deno.test("retire ignores a status that a worker sent before it received the retirement notice", () => {
  for (const said of ["paused", "running"] as const) {
    const [fixture, ask] = retiringA(B);
    fixture.state.handleWorkerMessage(A, status(said), fixture.now++);
    fixture.client(ALICE, updateGraph([["z"]]));
    assertEquals(fixture.state.tasks.get("z" as Key)?.processingOn?.address, B, said);
    fixture.state.tick(fixture.now + 2);
    assertEquals([retired(fixture, ask), fixture.stateOf("x")], [undefined, "memory"], said);
    fixture.copy(B, "x", "y");
    fixture.state.tick(fixture.now += 5);
    assertEquals([retired(fixture, ask), fixture.stateOf("x")], [[A], "memory"], said);
  }
});

Deno.test("retire restores the paused status of a worker that paused meanwhile", () => {
  const fixture = withResultsOnA();
  fixture.addWorker(B);
  fixture.state.retire({ workers: [A] }, fixture.now++);
  fixture.state.handleWorkerMessage(A, status("paused"), fixture.now++);
  fixture.state.takeOutbox();
  fixture.state.removeWorker(B, { now: fixture.now++ }); // nobody is left to take the results
  const told = [...fixture.state.takeOutbox().toWorker.get(A) ?? []];
  assertEquals(told.flatMap((one) => one.op === "worker-status-change" ? [one.status] : []), ["paused"]);
});

Deno.test("retire succeeds for a worker that leaves meanwhile, and does nothing for an unknown one", () => {
  const [fixture, ask] = retiringA(B);
  orders(fixture);
  fixture.removeWorker(A);
  assertEquals(retired(fixture, ask), [A]);
  assertEquals(orders(fixture), {});
  assertEquals(retired(fixture, fixture.state.retire({ workers: [A] }, fixture.now++)), []);
});

Deno.test("retire of one worker by two requests answers both", () => {
  const [fixture, first] = retiringA(B);
  const second = fixture.state.retire({ names: [A, B] }, fixture.now++);
  assertEquals([retired(fixture, first), retired(fixture, second)], [[], [B]]);
  const [again, one] = retiringA(B);
  const two = again.state.retire({ names: [A] }, again.now++);
  again.worker(B, { op: "add-keys", keys: keys("x", "y"), stimulus_id: "s" });
  assertEquals([retired(again, one), retired(again, two)], [[A], [A]]);
});

Deno.test("retire honours the options remove and closeWorkers", () => {
  for (const closeWorkers of [true, false]) {
    const fixture = withResultsOnA(B);
    fixture.copy(B, "x", "y");
    const ask = fixture.state.retire({ workers: [A], remove: false, closeWorkers }, fixture.now++);
    assertEquals([retired(fixture, ask), fixture.state.workers.has(A)], [[A], true]);
    const told = fixture.state.takeOutbox().toWorker.get(A)?.map(({ op }) => op);
    assertEquals(told, closeWorkers ? ["worker-status-change", "close"] : ["worker-status-change"]);
  }
});

Deno.test("retire logs whether a worker that stays registered is told to shut down", () => {
  for (
    const [remove, closeWorkers] of [[true, true], [true, false], [false, true], [false, false]] as const
  ) {
    const fixture = withResultsOnA(B);
    fixture.copy(B, "x", "y");
    fixture.state.retire({ workers: [A], remove, closeWorkers }, fixture.now++);
    const closed = fixture.state.takeEvents().flatMap((event) =>
      event.event === "worker-retired" ? [event.close] : []
    );
    assertEquals(closed, [!remove && closeWorkers]);
  }
});

Deno.test("retire refuses options that contradict each other", () => {
  const fixture = withResultsOnA();
  assertThrows(
    () => fixture.state.workersToClose({ workers: [A], names: [A] }),
    TypeError,
    "pass either workers or names",
  );
  assertThrows(
    () => fixture.state.workersToClose({ workers: [A], n: 1 }),
    TypeError,
    "or give a number, but not both",
  );
});

Deno.test("A paused worker gets no new tasks until it runs again", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.worker(A, status("paused"));
  fixture.client(ALICE, updateGraph([["x"]]));
  assertEquals(fixture.stateOf("x"), "no-worker");
  fixture.worker(A, status("running"));
  assertEquals(fixture.state.tasks.get("x" as Key)?.processingOn?.address, A);
});

Deno.test("workersToClose takes idle workers first, then those that hold least", () => {
  const [fixture] = retiringA(B, C);
  fixture.client(ALICE, updateGraph([["z"]]));
  const busy = fixture.state.tasks.get("z" as Key)?.processingOn?.address;
  const idle = busy === B ? C : B;
  const { state } = fixture;
  assertEquals(state.workersToClose({ n: 1 }), [idle]);
  assertEquals(state.workersToClose({ target: 1 }), [idle, A]);
  assertEquals(state.workersToClose({ n: 3 }), [idle, A, busy]);
  assertEquals(state.workersToClose({ n: 3, minimum: 2 }), [idle]);
  assertEquals(state.workersToClose({ n: 0 }), []);
  assertEquals(state.workersToClose({ target: 5 }), []);
});

Deno.test("workersToClose without a number keeps twice the memory of all results", () => {
  const fixture = new SchedulerFixture();
  for (const address of [A, B, C]) {
    fixture.state.addWorker(
      { address, status: "running", nthreads: 1, name: address, memory_limit: 100 },
      fixture.now++,
    );
  }
  assertEquals(fixture.state.workersToClose({}).length, 3);
  fixture.client(ALICE, updateGraph([["x"]]));
  fixture.finish("x", 60);
  assertEquals(fixture.state.workersToClose({}).length, 1);
  assertEquals(fixture.state.workersToClose({ memoryRatio: 1 }).length, 2);
});

Deno.test("workersToClose without a number keeps one worker without a limit for all results", () => {
  const fixture = new SchedulerFixture();
  for (const address of [A, B, C]) fixture.addWorker(address);
  fixture.client(ALICE, updateGraph([["x"]]));
  fixture.finish("x", 60);
  assertEquals(fixture.state.workersToClose({}).length, 2);
});

/** Which workers are removed for their silence when that time comes. */
function silentAt(ttl: number, now: (joined: number) => number): Record<string, number> {
  const fixture = new SchedulerFixture({ workerTtl: ttl });
  fixture.addWorker(A);
  fixture.now--; // at the same time
  fixture.addWorker(B);
  const joined = fixture.state.workers.get(A)?.lastSeen ?? 0;
  const end = now(joined);
  for (let at = joined; at < end - 1e-9; at = Math.min(at + ttl / 10, end)) {
    fixture.state.heartbeat(B, METRICS, {}, at);
  }
  fixture.state.tick(end);
  const removed: Record<string, number> = {};
  for (const event of fixture.state.takeEvents()) {
    if (event.event === "worker-silent") removed[event.worker] = Math.round(event.seconds);
  }
  assertEquals(fixture.state.workers.has(A), !(A in removed));
  return removed;
}

Deno.test("A worker that is silent for the time-to-live and for ten heartbeats is removed", () => {
  assertEquals(silentAt(30, (joined) => joined + 30), {});
  assertEquals(silentAt(30, (joined) => joined + 33), { [A]: 33 });
  assertEquals(silentAt(1, (joined) => joined + 4.9), {});
  assertEquals(silentAt(1, (joined) => joined + 5.1), { [A]: 5 });
});

Deno.test("No worker is removed for silence after the scheduler itself was suspended", () => {
  const fixture = new SchedulerFixture({ workerTtl: 30 });
  fixture.addWorker(A);
  const looked = fixture.now;
  fixture.state.tick(looked);
  assertEquals(fixture.state.nextDeadline, looked - 1 + 3);
  fixture.state.tick(looked + 100);
  assertEquals([fixture.state.workers.has(A), fixture.state.nextDeadline], [true, looked + 103]);
});

Deno.test("A draining worker retires even if the caller stops waiting for the answer", () => {
  const [fixture, ask] = retiringA(B);
  fixture.state.handle([{ op: "forget", ask }], fixture.now++);
  fixture.worker(B, { op: "add-keys", keys: keys("x", "y"), stimulus_id: "s" });
  assertEquals(fixture.state.view.workers.has(A), false);
});

Deno.test("retire notifies the worker, and replicates each new result to the worker with the fewest incoming bytes", () => {
  const fixture = withResultsOnA();
  fixture.client(ALICE, updateGraph([["late"]], { workers: [A] }));
  for (const other of [B, C]) fixture.addWorker(other);
  fixture.flush();
  fixture.state.retire({ workers: [A] }, fixture.now++);
  const status = { op: "worker-status-change", status: "closing_gracefully", stimulus_id: "retire" } as const;
  const { toWorker } = fixture.state.takeOutbox();
  assertEquals(toWorker.get(A), [status]);
  const holders = [B, C].map((address) => {
    const [message] = toWorker.get(address) ?? [];
    return message?.op === "acquire-replicas" ? Object.entries(message.who_has) : [];
  });
  assertEquals(holders, [[["x", [A]]], [["y", [A]]]], "x is the larger one");
  const late = fixture.state.tasks.get("late" as Key);
  fixture.state.handleWorkerMessage(A, taskFinished("late", late?.runId ?? -1), fixture.now++);
  assertEquals(orders(fixture), { [C]: ["late"] });
});

Deno.test("workersToClose skips workers with seceded tasks, and busy workers unless a number is given", () => {
  const fixture = new SchedulerFixture();
  for (const address of [A, B]) fixture.addWorker(address);
  fixture.client(ALICE, updateGraph([["x"]], { workers: [A] }));
  assertEquals([fixture.state.workersToClose({}), fixture.state.workersToClose({ n: 2 })], [[B], [B, A]]);
  const runId = fixture.state.tasks.get("x" as Key)?.runId ?? -1;
  const left = { key: "x" as Key, run_id: runId, compute_duration: null, stimulus_id: "s" };
  fixture.worker(A, { op: "long-running", ...left });
  assertEquals(fixture.state.workersToClose({ n: 2 }), [B]);
});

Deno.test("retire ignores replicas that are reported by a worker that was not asked for them", () => {
  const [fixture, ask] = retiringA(B, C);
  const asked = orders(fixture);
  const [x, other] = asked[B]?.includes("x") === true ? [B, C] : [C, B];
  const copied = { op: "add-keys", keys: keys("x"), stimulus_id: "s" } as const;
  assertEquals(fixture.worker(other, copied), [`${other} remove-replicas x`]);
  fixture.worker(x, copied);
  fixture.worker(other, { ...copied, keys: keys("y") });
  assertEquals([retired(fixture, ask), [...fixture.state.machine.features.retirements]], [[A], []]);
  const events = fixture.state.takeEvents().filter(({ event }) => event === "worker-retired");
  assertEquals(events, [{ event: "worker-retired", worker: A, close: false, stimulusId: "retire" }]);
});

Deno.test("retire keeps its renewal time, whatever is replicated meanwhile", () => {
  const [fixture] = retiringA(B);
  const asked = fixture.now - 1;
  fixture.state.handleWorkerMessage(B, { op: "add-keys", keys: keys("x"), stimulus_id: "s" }, asked + 1);
  assertEquals(fixture.state.nextDeadline, asked + 2);
});

for (const late of ["running", "paused"] as const) {
  Deno.test(`retire loses nothing when the worker says late that it is ${late}`, () => {
    const [fixture, ask] = retiringA(B);
    fixture.worker(A, status(late));
    fixture.state.tick(fixture.now += 3);
    assertEquals([retired(fixture, ask), fixture.state.view.workers.has(A)], [undefined, true]);
    fixture.worker(B, { op: "add-keys", keys: keys("x", "y"), stimulus_id: "s" });
    fixture.state.tick(fixture.now += 3);
    assertEquals(retired(fixture, ask), [A]);
  });
}

Deno.test("A worker with actors keeps running, even if other workers hold handles to them", () => {
  const fixture = withResultsOnA();
  fixture.client(ALICE, updateGraph([["actor"]], { actor: true }));
  fixture.finish("actor", 0);
  for (const other of [B, C]) fixture.addWorker(other);
  assertEquals(fixture.state.workersToClose({ n: 3 }), [B, C]);
  fixture.worker(B, { op: "add-keys", keys: keys("x", "y", "actor"), stimulus_id: "s" });
  fixture.state.takeEvents();
  const ask = fixture.state.retire({ workers: [A] }, fixture.now++);
  assertEquals(retired(fixture, ask), []);
  const refused = fixture.state.takeEvents().find(({ event }) => event === "retire-refused");
  assertEquals(refused?.event === "retire-refused" && refused.reason, "actors can't be moved");
  assertEquals(fixture.stateOf("actor"), "memory");
  assertEquals(retired(fixture, fixture.state.retire({ workers: [B] }, fixture.now++)), [B]);
});

/** Workers that hold one value each, by the key that `held` gives, and as many empty ones. */
function withLeaving(count: number, held: (i: number) => string): [SchedulerFixture, Address[]] {
  const fixture = new SchedulerFixture();
  const leaving = Array.from({ length: count }, (_, i) => `tls://10.0.1.${i}:1` as Address);
  for (const [i, address] of leaving.entries()) {
    fixture.addWorker(address);
    fixture.addWorker(`tls://10.0.2.${i}:1` as Address);
    const [who_has, nbytes] = [{ [held(i)]: [address] }, { [held(i)]: 100 }];
    fixture.client(ALICE, { op: "update-data", who_has, nbytes, client: ALICE });
  }
  return [fixture, leaving];
}

Deno.test("retire spreads the results of several workers over those that stay", () => {
  for (const isTogether of [true, false]) {
    const [fixture, leaving] = withLeaving(4, (i) => `x${i}`);
    if (!isTogether) {
      for (const address of leaving) fixture.worker(address, status("paused")); // so they take nothing
    }
    for (const workers of isTogether ? [leaving] : leaving.map((address) => [address])) {
      fixture.state.retire({ workers }, fixture.now);
    }
    assertEquals(Object.values(orders(fixture)), [["x0"], ["x1"], ["x2"], ["x3"]]);
  }
});

Deno.test("retire requests one replica of a result that several retiring workers hold", () => {
  const [fixture, workers] = withLeaving(4, () => "x");
  fixture.state.retire({ workers }, fixture.now++);
  assertEquals(Object.values(orders(fixture)), [["x"]]);
});

/** A runs `y` over the value `x`, which nobody else needs. It was emptied, and is yet to be closed. */
function emptiedWhileRunning(annotations = {}): SchedulerFixture {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  const x = "x" as Key;
  fixture.client(ALICE, { op: "update-data", who_has: { [x]: [A] }, nbytes: { [x]: 1 }, client: ALICE });
  fixture.client(ALICE, updateGraph([["y", ["x"]]], annotations));
  fixture.client(ALICE, { op: "client-releases-keys", keys: keys("x") });
  fixture.addWorker(B);
  const ask = fixture.state.retire({ workers: [A], remove: false }, fixture.now++);
  fixture.worker(B, { op: "add-keys", keys: keys("x"), stimulus_id: "s" });
  assertEquals(retired(fixture, ask), [A]);
  return fixture;
}

Deno.test("A task that finishes on a drained worker runs again elsewhere, while its inputs still exist", () => {
  const fixture = emptiedWhileRunning();
  fixture.finish("y");
  assertEquals(fixture.state.tasks.get("y" as Key)?.processingOn?.address, B);
  assertEquals(fixture.stateOf("x"), "memory");
});

Deno.test("A drained worker's result is accepted if no other may run the task, or if the worker stays after all", () => {
  const [only, stays] = [emptiedWhileRunning({ workers: [A] }), emptiedWhileRunning()];
  stays.worker(A, status("running"));
  for (const fixture of [only, stays]) {
    fixture.finish("y");
    assertEquals(fixture.stateOf("y"), "memory");
  }
});

Deno.test("A task that finishes on a drained worker waits for another worker that is paused", () => {
  for (const annotations of [{}, { workers: [A, B] }]) {
    const fixture = emptiedWhileRunning(annotations);
    fixture.worker(B, status("paused"));
    fixture.finish("y");
    fixture.worker(B, status("running"));
    assertEquals(fixture.state.tasks.get("y" as Key)?.processingOn?.address, B);
    assertEquals(fixture.stateOf("x"), "memory");
  }
});

Deno.test("A drained worker's result is accepted if it depends on no scattered value, so it can be recomputed", () => {
  for (const [input, state] of [["made", "memory"], ["derived", "processing"]] as const) {
    const fixture = new SchedulerFixture();
    fixture.addWorker(A);
    const x = "x" as Key;
    fixture.client(ALICE, { op: "update-data", who_has: { [x]: [A] }, nbytes: { [x]: 1 }, client: ALICE });
    fixture.client(ALICE, updateGraph([["made"], ["derived", ["x"]], ["y", [input]]]));
    for (const key of ["made", "derived"]) fixture.finish(key);
    fixture.addWorker(B);
    fixture.state.retire({ workers: [A], remove: false }, fixture.now++);
    fixture.worker(B, { op: "add-keys", keys: keys("x", "made", "derived"), stimulus_id: "s" });
    fixture.finish("y");
    assertEquals(fixture.stateOf("y"), state);
  }
});

Deno.test("An actor that is created on a drained worker is created again on one that stays", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["actor"]], { actor: true }));
  fixture.addWorker(B);
  const ask = fixture.state.retire({ workers: [A], remove: false }, fixture.now++);
  assertEquals(retired(fixture, ask), [A]);
  fixture.finish("actor", 0);
  assertEquals(fixture.state.tasks.get("actor" as Key)?.processingOn?.address, B);
});

Deno.test("retire does not scan the results of workers that started retiring earlier", () => {
  const [fixture, leaving] = withLeaving(10, (i) => `x${i}`);
  fixture.state.retire({ workers: leaving.slice(0, 1) }, fixture.now);
  const first = fixture.state.tasks.get("x0" as Key);
  const whoHas = first?.whoHas;
  let looks = 0;
  Object.defineProperty(first, "whoHas", { get: () => (looks++, whoHas) });
  fixture.state.takeOutbox();
  for (const address of leaving.slice(1)) fixture.state.retire({ workers: [address] }, fixture.now);
  assertEquals([looks, Object.values(orders(fixture)).flat().length], [0, 9]);
});

Deno.test("retire counts a result as incoming once, from the request until it arrives or is released", () => {
  const [fixture, workers] = withLeaving(2, () => "x");
  const coming = () => Array.from(fixture.state.workers.values(), (ws) => ws.incomingBytes).filter(Boolean);
  fixture.state.retire({ workers }, fixture.now);
  const [receiver] = Object.keys(orders(fixture)) as [Address];
  assertEquals(coming(), [100]);
  fixture.state.handleWorkerMessage(
    receiver,
    { op: "add-keys", keys: keys("x"), stimulus_id: "s" },
    fixture.now,
  );
  assertEquals([coming(), [...fixture.state.machine.features.retirements].length], [[], 2]);
  fixture.state.retire({ workers: [receiver] }, fixture.now);
  assertEquals(coming(), [100]);
  fixture.client(ALICE, { op: "client-releases-keys", keys: keys("x") });
  fixture.state.tick(fixture.now + 2);
  assertEquals([coming(), [...fixture.state.machine.features.retirements].length], [[], 0]);
});

Deno.test("retire gives up on a receiver that keeps pausing and fetches nothing", () => {
  const [fixture, ask] = retiringA(B);
  for (let i = 0; i < 1000; i++) {
    if (i % 50 === 0) fixture.worker(B, status(i % 100 === 0 ? "paused" : "running"));
    if (i % 50 === 0) {
      for (const worker of [A, B]) fixture.state.heartbeat(worker, METRICS, {}, fixture.now);
    }
    fixture.state.tick(fixture.now++);
  }
  assertEquals(retired(fixture, ask), []);
});
