import { assert, assertEquals, assertThrows } from "@std/assert";
import { AssertionError } from "../../internal/assert.ts";
import { InvalidTransition } from "../../runtime/machine/story.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import {
  assertInstructions,
  clock,
  compute,
  ERROR,
  failed,
  feed,
  free,
  gathered,
  HERE,
  make,
  OTHER,
  PEER,
  simple,
  specOf,
  succeeded,
  TICK,
  TYPE,
  wait,
  withdrawn,
} from "../../tests/support/worker/worker_fixture.ts";
import type { Stimulus } from "./stimulus.ts";

Deno.test("WorkerState runs a task, reports its result, and drops it when it is freed", () => {
  const state = make();
  assertEquals(feed(state, compute("x")), [{
    op: "execute",
    key: "x" as Key,
    run_id: 1,
    attempt: 1,
    skip_rule: undefined,
    timeout: Infinity,
    permissions: null,
    program: undefined,
    run_spec: specOf("x"),
    dependencies: [],
    actor: false,
    inline_result: false,
    annotations: {},
  }]);
  assertEquals(feed(state, succeeded("x")), [{
    op: "task-finished",
    status: "OK",
    key: "x" as Key,
    run_id: 1,
    nbytes: 8,
    type: TYPE,
    typename: "number",
    metadata: {},
    thread: 7,
    startstops: [{ action: "compute", start: 1, stop: 2 }],
    stimulus_id: "done-x",
  }]);
  assertEquals([...state.data()], [["x" as Key, 8]]);
  assertEquals(state.nbytes, 8);
  assertEquals(feed(state, free("x")), [
    { op: "drop-data", key: "x" as Key },
    { op: "release-worker-data", key: "x" as Key, stimulus_id: "free" },
  ]);
  assertEquals(state.taskCount, 0);
  assertEquals(state.nbytes, 0);
});

Deno.test("WorkerState inlines a small result only if a client waits for it", () => {
  const result = Uint8Array.of(42);
  for (const inline_result of [true, false]) {
    const state = make();
    assertInstructions(feed(state, compute("x", {}, { inline_result })), [{ op: "execute", inline_result }]);
    const [message] = feed(state, succeeded("x", { result }));
    assert(message?.op === "task-finished");
    assertEquals(message.result, inline_result ? result : undefined);
    assertEquals("result" in message, inline_result);
  }
});

Deno.test("WorkerState reports a task's error, and reruns it on request", () => {
  const state = make();
  assertInstructions(feed(state, compute("x"), failed("x")), [
    { op: "task-erred", status: "error", key: "x", run_id: 1, exception: ERROR, exception_text: "Error: no" },
  ]);
  assertEquals(state.stateOf("x" as Key), "error");
  assertInstructions(feed(state, compute("x", {}, { run_id: 2 })), [{ op: "execute", key: "x", run_id: 2 }]);
});

Deno.test("WorkerState hands out as many tasks as it has slots, by priority", () => {
  const state = make({ nthreads: 2 });
  feed(state, simple("pause"));
  for (let i = 6; i > 0; i--) feed(state, compute(`x${i}`, {}, { priority: [i] }));
  assertInstructions(feed(state, simple("unpause")), [
    { op: "execute", key: "x1" },
    { op: "execute", key: "x2" },
  ]);
  // Threads prefetch 20 ms of work: two of these per thread.
  assertInstructions(feed(state, succeeded("x1", { start: 1, stop: 1.0096 })), [
    { op: "task-finished", key: "x1" },
    { op: "execute", key: "x3" },
    { op: "execute", key: "x4" },
    { op: "execute", key: "x5" },
  ]);
  assertEquals([state.snapshot().executing.length, state.snapshot().ready.length], [4, 1]);
  // One long task stops the prefetching.
  assertInstructions(feed(state, succeeded("x2")), [{ op: "task-finished", key: "x2" }]);
  feed(state, succeeded("x3"));
  assertInstructions(feed(state, succeeded("x4")), [{ op: "task-finished" }, { op: "execute", key: "x6" }]);
});

Deno.test("WorkerState starts the highest-priority task of a batch first", () => {
  const state = make();
  const late = compute("late", {}, { priority: [0, 2] }), early = compute("early", {}, { priority: [0, 1] });
  assertInstructions(state.handle([late, early], clock.now).instructions, [{ op: "execute", key: "early" }]);
});

Deno.test("WorkerState withdraws prefetched tasks when a higher-priority one is ready", () => {
  const state = make();
  const given = (key: string, ...priority: number[]) => compute(key, {}, { priority });
  feed(state, given("first", 0, 0));
  feed(state, succeeded("first", { start: 1, stop: 1.001 })); // short enough to turn on prefetching
  feed(state, given("begun", 0, 1), given("x", 0, 2), given("y", 0, 3));
  assertInstructions(feed(state, given("urgent", -5, 4)), [
    { op: "withdraw", key: "begun" },
    { op: "withdraw", key: "x" },
    { op: "withdraw", key: "y" },
    { op: "execute", key: "urgent" },
  ]);
  assertInstructions(feed(state, given("as urgent", -5, 5)), [{ op: "execute", key: "as urgent" }]);
  const back = state.handle([withdrawn("y"), withdrawn("x")], clock.now).instructions;
  assertInstructions(back, [{ op: "execute", key: "x" }, { op: "execute", key: "y" }]);
});

Deno.test("WorkerState withdraws a freed task, and runs the next once it is back", () => {
  const state = make();
  feed(state, compute("x"), compute("y"));
  assertEquals(feed(state, free("x")), [{ op: "withdraw", key: "x" as Key }]);
  assertEquals(state.stateOf("x" as Key), "cancelled");
  assertInstructions(feed(state, withdrawn("x")), [{ op: "execute", key: "y" }]);
  assertEquals(state.stateOf("x" as Key), undefined);
  assertEquals(state.snapshot().executed_count, 0);
});

Deno.test("WorkerState runs a withdrawn task again if it was asked for meanwhile", () => {
  const state = make();
  feed(state, compute("x"), free("x"));
  assertEquals(feed(state, compute("x", {}, { run_id: 2, run_spec: specOf("new") })), []);
  assertEquals(state.stateOf("x" as Key), "executing");
  assertInstructions(feed(state, withdrawn("x")), [
    { op: "execute", key: "x", run_id: 2, run_spec: specOf("new") },
  ]);
});

Deno.test("WorkerState makes a withdrawn task wait if it has lost a dependency, and runs another", () => {
  const state = make();
  feed(state, compute("y", { x: [PEER] }), gathered(PEER, "x"), compute("z"), free("x"));
  assertEquals(state.stateOf("y" as Key), "executing");
  assertInstructions(feed(state, withdrawn("y")), [{ op: "execute", key: "z" }]);
  assertEquals(state.counts(), { waiting: 1, missing: 1, executing: 1 });
});

Deno.test("WorkerState fetches a withdrawn task's result if it is now needed from a peer", () => {
  const state = make();
  feed(state, compute("x"), free("x"), compute("y", { x: [PEER] }));
  assertEquals(state.stateOf("x" as Key), "resumed");
  assertInstructions(feed(state, withdrawn("x")), [{ op: "gather-dep", worker: PEER, keys: ["x"] }]);
});

Deno.test("WorkerState still computes a task that it was fetching, even if no dependent waits for it", () => {
  const state = make();
  feed(state, compute("y", { x: [PEER] }), free("x"), compute("x", {}, { run_id: 2 }), free("y"));
  assertEquals(state.stateOf("x" as Key), "resumed");
  const failure: Stimulus = {
    op: "gather-network-failure",
    worker: PEER,
    stimulus_id: "f",
  };
  assertInstructions(feed(state, failure), [{ op: "execute", key: "x", run_id: 2 }]);
});

Deno.test("WorkerState gives back a task that was to run after its transfer", () => {
  const state = make();
  feed(state, compute("y", { x: [PEER] }), free("x"), compute("x", {}, { run_id: 2 }));
  const recall: Stimulus = { op: "recall-tasks", keys: ["x" as Key], stimulus_id: "recall" };
  assertInstructions(feed(state, recall), [{ op: "reschedule", key: "x", run_id: 2 }]);
});

Deno.test("WorkerState withdraws unstarted tasks on pause, and restarts them on unpause", () => {
  const state = make({ nthreads: 2 });
  const withdrawals = [{ op: "withdraw", key: "x" }, { op: "withdraw", key: "short" }];
  const tasks = ["x", "short", "y"].map((key, place) => compute(key, {}, { priority: [0, place] }));
  feed(state, ...tasks);
  assertInstructions(feed(state, simple("pause")), withdrawals);
  assertEquals(feed(state, simple("pause")), []);
  // There is room for more now.
  assertInstructions(feed(state, succeeded("short", { start: 1, stop: 1.001 })), [{ op: "task-finished" }]);
  assertEquals(feed(state, withdrawn("x")), []);
  assertEquals(state.stateOf("x" as Key), "ready");
  assertInstructions(feed(state, simple("unpause")), [
    { op: "execute", key: "x" },
    { op: "execute", key: "y" },
  ]);
});

Deno.test("WorkerState drops results that are no longer needed when they arrive", () => {
  const state = make();
  feed(state, compute("x"), free("x"));
  assertEquals(feed(state, succeeded("x")), [{ op: "drop-data", key: "x" as Key }]);
  feed(state, compute("y", { x: [PEER] }), free("y"));
  assertEquals(feed(state, gathered(PEER, "x")), [{ op: "drop-data", key: "x" as Key }]);
  assertEquals(state.taskCount, 0);
});

Deno.test("WorkerState.handle sends a peer one request for a whole batch of stimuli", () => {
  const state = make();
  const { instructions } = state.handle(
    [compute("a", { x: [PEER] }), compute("b", { y: [PEER] })],
    clock.now,
  );
  assertInstructions(instructions, [{ op: "gather-dep", worker: PEER, totalNbytes: 20 }]);
  assertEquals(state.transferIncomingBytes, 20);
  const then = feed(state, gathered(PEER, "x", "y"));
  const added = then.filter(({ op }) => op === "add-keys");
  assert(added.length === 1 && added[0]?.op === "add-keys");
  assertEquals(added[0].keys.toSorted(), ["x" as Key, "y" as Key]);
  assertEquals(state.transferIncomingBytes, 0);
});

Deno.test("WorkerState.handle does not fetch a key that is freed in the same batch", () => {
  const state = make();
  assertEquals(state.handle([compute("a", { x: [PEER] }), free("a")], clock.now).instructions, []);
  assertEquals(state.taskCount, 0);
});

Deno.test("WorkerState keeps a request to a peer below the limit of bytes", () => {
  const state = make({ transferMessageBytesLimit: 25 });
  const whoHas = Object.fromEntries(["a", "b", "c", "d", "e"].map((name) => [name, [PEER]]));
  const [first] = feed(state, compute("y", whoHas));
  assert(first?.op === "gather-dep");
  assertEquals(first.totalNbytes, 20);
  const rest = feed(state, gathered(PEER, ...first.keys));
  assertInstructions(rest, [{ op: "add-keys" }, { op: "gather-dep", worker: PEER, totalNbytes: 20 }]);
});

Deno.test("WorkerState fetches a result beyond all limits if it is the first", () => {
  const state = make({ transferMessageBytesLimit: 5, transferIncomingBytesLimit: 5 });
  assertInstructions(feed(state, compute("y", { a: [PEER], b: [OTHER] })), [
    { op: "gather-dep", totalNbytes: 10 },
  ]);
});

Deno.test("WorkerState fetches the more urgent result first, wherever it is", () => {
  const state = make({ transferIncomingBytesLimit: 10 });
  feed(state, compute("busy", { z: [PEER] }));
  feed(state, compute("late", { a: [OTHER] }, { priority: [5] }));
  feed(state, compute("soon", { b: ["tls://10.0.0.4:4" as Address] }, { priority: [1] }));
  assertInstructions(feed(state, gathered(PEER, "z")), [
    { op: "add-keys" },
    { op: "execute", key: "busy" },
    { op: "gather-dep", worker: "tls://10.0.0.4:4", keys: ["b"] },
  ]);
});

Deno.test("WorkerState asks another holder if a peer fails, and the scheduler if there is none", () => {
  for (const op of ["gather-failure", "gather-network-failure"] as const) {
    const state = make();
    feed(state, compute("y", { x: [PEER, OTHER] }));
    const [first] = state.snapshot().in_flight_tasks.length === 1
      ? Object.keys(state.snapshot().in_flight_workers) as Address[]
      : [];
    assert(first !== undefined);
    const second = first === PEER ? OTHER : PEER;
    assertInstructions(feed(state, { op, worker: first, stimulus_id: "failed" }), [
      { op: "gather-dep", worker: second, keys: ["x"] },
    ]);
    assertEquals(feed(state, { op, worker: second, stimulus_id: "failed" }), []);
    assertEquals(state.snapshot().missing, ["x" as Key]);
    assertEquals(feed(state, TICK), [], "that was a moment ago");
    assertInstructions(wait(state), [{ op: "request-refresh-who-has", keys: ["x"] }]);
    assertInstructions(wait(state), [{ op: "request-refresh-who-has", keys: ["x"] }]);
    assertInstructions(
      feed(state, { op: "refresh-who-has", who_has: { x: [PEER] }, stimulus_id: "refresh" }),
      [{ op: "gather-dep", worker: PEER, keys: ["x"] }],
    );
  }
});

Deno.test("WorkerState immediately reports a permanently unreachable peer, with all keys needed from it", () => {
  const state = make({ transferMessageBytesLimit: 1 });
  feed(state, compute("z", { x: [PEER], w: [PEER], v: [OTHER] }));
  const fault = { reason: "nobody is there", isFinal: true };
  const instructions = feed(state, {
    op: "gather-network-failure",
    worker: PEER,
    fault,
    stimulus_id: "failed",
  });
  const report = instructions.find(({ op }) => op === "fetch-failed");
  assert(report?.op === "fetch-failed");
  assertEquals(
    [report.worker, report.keys.toSorted(), report.reason],
    [PEER, ["w", "x"] as Key[], "nobody is there"],
  );
  assertEquals(state.snapshot().missing.toSorted(), ["w", "x"] as Key[]);
});

Deno.test("WorkerState reports a holder that does not send a result, whatever the reason", () => {
  const give = [
    gathered(PEER),
    { op: "gather-failure", worker: PEER, stimulus_id: "failed" },
    { op: "gather-network-failure", worker: PEER, stimulus_id: "failed" },
  ] as const;
  for (const failure of give) {
    const state = make();
    feed(state, compute("y", { x: [PEER] }));
    for (let tries = 1; tries < 5; tries++) {
      assertEquals(feed(state, failure), [], failure.op);
      feed(state, { op: "refresh-who-has", who_has: { x: [PEER] }, stimulus_id: "refresh" });
    }
    assertInstructions(feed(state, failure), [{ op: "fetch-failed", worker: PEER, keys: ["x"] }]);
  }
});

Deno.test("WorkerState backs off from a busy peer", () => {
  const state = make();
  feed(state, compute("y", { x: [PEER] }));
  assertInstructions(feed(state, { op: "gather-busy", worker: PEER, stimulus_id: "busy" }), [
    { op: "request-refresh-who-has", keys: ["x"] },
  ]);
  assertEquals(state.snapshot().busy_workers, [PEER]);
  assertEquals(feed(state, compute("z", { w: [PEER] }), TICK), []);
  const [again] = wait(state);
  assert(again?.op === "gather-dep");
  assertEquals(again.keys.toSorted(), ["w" as Key, "x" as Key]);
});

Deno.test("WorkerState never gathers from itself", () => {
  const state = make();
  assertEquals(feed(state, compute("y", { x: [HERE] })), []);
  assertEquals(state.stateOf("x" as Key), "missing");
});

Deno.test("WorkerState has a ready task wait again if its dependency is removed", () => {
  const state = make();
  feed(state, compute("y", { x: [PEER] }), simple("pause"), gathered(PEER, "x"));
  assertEquals(state.stateOf("y" as Key), "ready");
  assertInstructions(feed(state, { op: "remove-replicas", keys: ["x" as Key], stimulus_id: "remove" }), [
    { op: "drop-data", key: "x" },
    { op: "release-worker-data", key: "x" },
  ]);
  assertEquals(state.stateOf("y" as Key), "waiting");
  assertEquals(state.stateOf("x" as Key), "missing");
  feed(state, simple("unpause"));
  feed(state, { op: "refresh-who-has", who_has: { x: [OTHER] }, stimulus_id: "refresh" });
  assertInstructions(feed(state, gathered(OTHER, "x")), [
    { op: "add-keys", keys: ["x"] },
    { op: "execute", key: "y", dependencies: ["x"] },
  ]);
});

Deno.test("WorkerState keeps fetching a freed key that a task still waits for", () => {
  const state = make();
  feed(state, compute("y", { x: [PEER] }));
  assertEquals(feed(state, free("x")), []);
  assertEquals(state.stateOf("x" as Key), "flight");
  assertInstructions(feed(state, gathered(PEER, "x")), [{ op: "add-keys" }, { op: "execute", key: "y" }]);
});

Deno.test("WorkerState acquires and removes replicas", () => {
  const state = make();
  const acquire: Stimulus = {
    op: "acquire-replicas",
    who_has: { x: [PEER] },
    nbytes: { x: 5 },
    stimulus_id: "acquire",
  };
  assertInstructions(feed(state, acquire), [{ op: "gather-dep", worker: PEER, totalNbytes: 5 }]);
  const report = [{ op: "add-keys", keys: ["x"] }];
  assertInstructions(feed(state, gathered(PEER, "x")), report);
  assertInstructions(feed(state, acquire), report); // else the scheduler would ask for ever
  const remove: Stimulus = { op: "remove-replicas", keys: ["x" as Key, "y" as Key], stimulus_id: "remove" };
  assertInstructions(feed(state, remove), [{ op: "drop-data" }, { op: "release-worker-data", key: "x" }]);
  assertEquals(state.taskCount, 0);
});

Deno.test("WorkerState reports an existing result again when asked to compute it", () => {
  const state = make();
  feed(state, compute("x"), succeeded("x"));
  assertInstructions(feed(state, compute("x", {}, { run_id: 9 })), [
    { op: "task-finished", key: "x", run_id: 9, nbytes: 8, type: TYPE, typename: "number" },
  ]);
});

Deno.test("WorkerState gives back resources however a task ends", () => {
  const ends: Stimulus[][] = [
    [succeeded("x")],
    [failed("x")],
    [free("x"), succeeded("x")],
    [free("x"), withdrawn("x")],
    [{ op: "execute-reschedule", key: "x" as Key, stimulus_id: "again" }],
  ];
  for (const end of ends) {
    const state = make({ nthreads: 2, resources: { GPU: 1 } });
    const resource_restrictions = { GPU: 1 };
    feed(state, compute("x", {}, { resource_restrictions }));
    assertEquals(feed(state, compute("y", {}, { resource_restrictions })), []);
    const last = feed(state, ...end);
    assert(last.some((instruction) => instruction.op === "execute" && instruction.key === "y"));
    feed(state, succeeded("y"));
    assertEquals(state.snapshot().available_resources, { GPU: 1 });
  }
});

/** Assigns tasks that require resources, in this order. Returns those that start. */
function needing(state: ReturnType<typeof make>, tasks: Record<string, Record<string, number>>): string[] {
  const stimuli = Object.entries(tasks).map(([key, resource_restrictions], i) =>
    compute(key, {}, { resource_restrictions, priority: [0, i] })
  );
  return begun(stimuli.flatMap((stimulus) => feed(state, stimulus)));
}

const begun = (instructions: ReturnType<typeof feed>) =>
  instructions.flatMap((one) => one.op === "execute" ? [one.key] : []);

Deno.test("WorkerState does not lose resources to rounding errors", () => {
  const state = make({ nthreads: 30, resources: { GPU: 1 } });
  for (const count of [10, 20, 3]) {
    const tasks = Object.fromEntries(
      Array.from({ length: count }, (_, i) => [`${count}-${i}`, { GPU: 1 / count }]),
    );
    assertEquals(needing(state, { ...tasks, [`whole-${count}`]: { GPU: 1 } }).length, count);
    assertEquals(begun(feed(state, ...Object.keys(tasks).map((key) => succeeded(key)))), [`whole-${count}`]);
    feed(state, succeeded(`whole-${count}`));
    assertEquals(state.snapshot().available_resources, { GPU: 1 });
  }
});

Deno.test("WorkerState lets a task overtake only those that wait for other resources", () => {
  const state = make({ nthreads: 9, resources: { GPU: 2, DB: 1, NET: 1 } });
  const tasks = { a: { GPU: 1 }, both: { GPU: 2, NET: 1 }, b: { GPU: 1 }, net: { NET: 1 }, db: { DB: 1 } };
  assertEquals(needing(state, tasks), ["a", "db"]);
  assertEquals(begun(feed(state, succeeded("a"))), ["both"]);
  assertEquals(begun(feed(state, succeeded("both"))), ["b", "net"]);
});

Deno.test("WorkerState runs the more urgent of a plain task and one that needs resources", () => {
  for (const urgent of ["plain", "constrained"]) {
    const state = make({ resources: { GPU: 1 } });
    const first = { priority: [1] }, second = { priority: [2] };
    feed(state, simple("pause"), compute("plain", {}, urgent === "plain" ? first : second));
    const order = urgent === "plain" ? second : first;
    feed(state, compute("constrained", {}, { resource_restrictions: { GPU: 1 }, ...order }));
    assertInstructions(feed(state, simple("unpause")), [{ op: "execute", key: urgent }]);
  }
});

Deno.test("WorkerState applies the limit on concurrent requests once enough bytes are in flight", () => {
  const state = make({ transferIncomingCountLimit: 2 });
  const peers = [2, 3, 4, 5].map((n) => `tls://10.0.0.${n}:1` as Address);
  const whoHas = Object.fromEntries(peers.map((peer, index) => [`x${index}`, [peer]]));
  const nbytes = Object.fromEntries(Object.keys(whoHas).map((name) => [name, 6_000_000]));
  assertEquals(feed(state, compute("y", whoHas, { nbytes })).length, 2);
  assertEquals(state.transferIncomingCount, 2);
});

Deno.test("WorkerState prefers peers on this host, then those with the most needed results", () => {
  const state = make({ transferIncomingBytesLimit: 30 });
  const remote = [2, 3, 4, 5, 6, 7].map((n) => `tls://10.0.0.${n}:1` as Address);
  const local = "tls://10.0.0.1:99" as Address;
  const many = "tls://10.0.0.8:1" as Address;
  const whoHas: Record<string, Address[]> = { l: [local], m1: [many], m2: [many] };
  for (const peer of remote) whoHas[`only at ${peer}`] = [peer];
  const instructions = feed(state, compute("y", whoHas));
  assertInstructions(instructions, [
    { op: "gather-dep", worker: local, keys: ["l"] },
    { op: "gather-dep", worker: many, totalNbytes: 20 },
  ]);
});

Deno.test("WorkerState keeps a result that comes together with a dependent that is not wanted", () => {
  for (const order of [["x", "y"], ["y", "x"]]) {
    const state = make();
    const who_has = Object.fromEntries(order.map((name) => [name, [PEER]]));
    feed(state, { op: "acquire-replicas", who_has, nbytes: { x: 1, y: 1 }, stimulus_id: "acquire" });
    feed(state, compute("y", { x: [PEER] }), free("y"));
    assertEquals(state.counts(), { flight: 1, cancelled: 1 });
    assertEquals(feed(state, gathered(PEER, "x", "y")), [
      { op: "add-keys", keys: ["x" as Key], stimulus_id: "gathered" },
      { op: "drop-data", key: "y" as Key },
    ]);
  }
});

Deno.test("WorkerState drops results that a peer sends unrequested", () => {
  const state = make();
  feed(state, compute("y", { x: [PEER] }));
  const instructions = feed(state, gathered(PEER, "x", "z"));
  assertEquals(instructions.filter(({ op }) => op === "drop-data"), [{ op: "drop-data", key: "z" as Key }]);
});

Deno.test("WorkerState counts tasks by state", () => {
  clock.now = Math.ceil(clock.now); // so that differences are exact
  const state = make();
  feed(state, compute("x"), compute("y"), compute("z", { w: [PEER] }));
  assertEquals(state.counts(), { waiting: 1, ready: 1, executing: 1, flight: 1 });
  assertEquals(state.executing(clock.now + 2), { ["x" as Key]: 2 });
  feed(state, free("x"));
  assertEquals(state.executing(clock.now), {});
});

Deno.test("WorkerState rejects the outcome of a run or transfer that never started, with the story", () => {
  const state = make();
  feed(state, compute("x"), succeeded("x"));
  const error = assertThrows(() => feed(state, succeeded("x")), AssertionError);
  assert(error.message.includes("transition: executing → memory (done-x)"), error.message);
  assertThrows(() => feed(state, gathered(PEER)), AssertionError, PEER);
});

Deno.test("WorkerState ends an endless loop of transitions", () => {
  const state = make({ transitionCounterMax: 3 });
  assertThrows(() => feed(state, compute("x")), InvalidTransition, `"x" from "ready" to "executing"`);
});

Deno.test("WorkerState.story keeps the latest entries only", () => {
  const state = make({ logLength: 4 });
  feed(state, compute("x"), succeeded("x"));
  const lines = state.story().map(({ event, start, finish }) => `${event} ${start} ${finish}`);
  assertEquals(lines, [
    "transition released waiting",
    "transition waiting ready",
    "transition ready executing",
    "transition executing memory",
  ]);
  assertEquals(state.story("done-x").length, 1);
});
