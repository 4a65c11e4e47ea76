import { assert, assertEquals } from "@std/assert";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import {
  assertInstructions,
  clock,
  compute,
  feed,
  free,
  gathered,
  HERE,
  make,
  OTHER,
  PEER,
  simple,
  succeeded,
} from "../../tests/support/worker/worker_fixture.ts";
import type { Instruction } from "./instruction.ts";
import type { Stimulus } from "./stimulus.ts";

const THIRD = "tls://10.0.0.4:4" as Address;

function byBytes(left: Instruction, right: Instruction): number {
  return left.op === "gather-dep" && right.op === "gather-dep" ? left.totalNbytes - right.totalNbytes : 0;
}

function busy(worker: Address): Stimulus {
  return { op: "gather-busy", worker, stimulus_id: "busy" };
}

function acquire(whoHas: Record<string, Address[]>, nbytes: Record<string, number> = {}): Stimulus {
  return { op: "acquire-replicas", who_has: whoHas, nbytes, stimulus_id: "acquire" };
}

Deno.test("A worker requests only as many bytes as the limit leaves after those in flight", () => {
  for (const [nbytes, isAsked] of [[40, true], [41, false]] as const) {
    const state = make({ transferIncomingBytesLimit: 100 });
    feed(state, acquire({ x: [PEER] }, { x: 60 }));
    const then = feed(state, acquire({ y: [OTHER] }, { y: nbytes }));
    assertInstructions(then, isAsked ? [{ op: "gather-dep", worker: OTHER, totalNbytes: 40 }] : []);
    assertEquals(feed(state, gathered(PEER, "x")).length, isAsked ? 1 : 2);
  }
});

Deno.test("A worker requests empty results, and a first result that exceeds the request size limit", () => {
  const state = make({ transferMessageBytesLimit: 25 });
  const whoHas = { x: [PEER], y: [OTHER], z: [THIRD] };
  assertInstructions(feed(state, acquire(whoHas, { x: 0, y: 0, z: 30 })).toSorted(byBytes), [
    { op: "gather-dep", totalNbytes: 0 },
    { op: "gather-dep", totalNbytes: 0 },
    { op: "gather-dep", totalNbytes: 30 },
  ]);
});

Deno.test("A small result does not overtake a more urgent one that has to wait for the limit", () => {
  const state = make({ transferIncomingBytesLimit: 100 });
  feed(state, acquire({ x: [PEER] }, { x: 60 }));
  const needs = (name: string, from: Address, nbytes: number, priority: number) =>
    compute(`after ${name}`, { [name]: [from] }, { nbytes: { [name]: nbytes }, priority: [priority] });
  assertEquals(feed(state, needs("large", OTHER, 50, 0), needs("small", THIRD, 10, 1)), []);
  assertInstructions(feed(state, gathered(PEER, "x")).slice(1), [
    { op: "gather-dep", worker: OTHER, keys: ["large"] },
    { op: "gather-dep", worker: THIRD, keys: ["small"] },
  ]);
});

Deno.test("A task reports the transfer time of its inputs", () => {
  const state = make();
  feed(state, compute("z", { x: [PEER], y: [PEER] }));
  const came = { ...gathered(PEER, "x", "y"), start: 1000, stop: 1002 };
  feed(state, came);
  const [finished] = feed(state, succeeded("z"));
  assert(finished?.op === "task-finished");
  assertEquals(finished.startstops.map(({ action, source }) => [action, source]), [
    ["transfer", PEER],
    ["compute", undefined],
  ]);
});

Deno.test("A worker assumes 1 KiB for a result of unknown size", () => {
  for (const stimulus of [acquire({ x: [PEER] }), compute("y", { x: [PEER] }, { nbytes: {} })]) {
    assertInstructions(feed(make(), stimulus), [{ op: "gather-dep", totalNbytes: 1024 }]);
  }
});

Deno.test("A worker asks another holder while a peer is busy, and sets a deadline for the back-off", () => {
  const state = make();
  feed(state, compute("y", { x: [PEER, OTHER] }));
  const [first] = Object.keys(state.snapshot().in_flight_workers) as Address[];
  const second = first === PEER ? OTHER : PEER;
  const rested = clock.now + 0.01;
  assertInstructions(feed(state, busy(first ?? PEER)), [{ op: "gather-dep", worker: second, keys: ["x"] }]);
  clock.now += 0.005;
  assertInstructions(feed(state, busy(second)), [{ op: "request-refresh-who-has", keys: ["x"] }]);
  assertEquals(state.handle([], clock.now).nextDeadline, rested);
});

/** Advances to the next deadline. Returns the milliseconds until then. */
function awaitDeadline(state: ReturnType<typeof make>): number {
  const before = clock.now;
  clock.now = state.handle([], before).nextDeadline;
  feed(state, { op: "tick", stimulus_id: "tick" });
  return Math.round(1000 * (clock.now - before));
}

Deno.test("A worker backs off longer with each consecutive busy reply", () => {
  const state = make();
  feed(state, compute("y", { x: [PEER] }));
  const pause = () => feed(state, busy(PEER)) && awaitDeadline(state);
  assertEquals(Array.from({ length: 6 }, pause), [10, 20, 40, 80, 150, 150]);
  clock.now += 1;
  assertEquals(pause(), 10);
});

Deno.test("A worker applies the scheduler's latest who_has to the tasks that it knows", () => {
  const state = make();
  feed(state, simple("pause"), compute("y", { x: [PEER, OTHER] }));
  const refresh = (holders: Address[]): Stimulus => {
    return { op: "refresh-who-has", who_has: { x: holders, unknown: [PEER] }, stimulus_id: "refresh" };
  };
  feed(state, refresh([OTHER]));
  assertEquals(state.snapshot().has_what, { [OTHER]: ["x" as Key] });
  feed(state, refresh([]));
  assertEquals([state.snapshot().missing, state.taskCount], [["x" as Key], 2]);
  feed(state, refresh([PEER]));
  assertInstructions(feed(state, simple("unpause")), [{ op: "gather-dep", worker: PEER }]);
});

Deno.test("Workers spread their requests over equally good peers", () => {
  const asked = new Set<string>();
  for (let i = 0; i < 20; i++) {
    const state = make({ address: `tls://10.0.1.1:${i}` as Address, transferIncomingBytesLimit: 10 });
    const [first] = feed(state, compute("y", { a: [PEER], b: [OTHER] }));
    asked.add(first?.op === "gather-dep" ? first.worker : "nobody");
  }
  assertEquals(asked, new Set([PEER, OTHER]));
});

Deno.test("A worker sends no fetch-failed for results that it no longer needs, or already has", () => {
  const state = make();
  feed(state, acquire({ here: [PEER] }), gathered(PEER, "here"));
  feed(state, acquire({ x: [PEER], freed: [PEER] }), free("freed"));
  const fault = { reason: "nobody is there", isFinal: true };
  const instructions = feed(state, {
    op: "gather-network-failure",
    worker: PEER,
    fault,
    stimulus_id: "failed",
  });
  assertEquals(instructions, [
    { op: "fetch-failed", worker: PEER, keys: ["x" as Key], reason: fault.reason, stimulus_id: "failed" },
  ]);
});

Deno.test("A worker reports which results a peer did not send, and to whom", () => {
  const state = make();
  feed(state, acquire({ x: [PEER] }));
  const refresh = { op: "refresh-who-has", who_has: { x: [PEER] }, stimulus_id: "refresh" } as const;
  for (let tries = 1; tries < 5; tries++) feed(state, gathered(PEER), refresh);
  assertInstructions(feed(state, gathered(PEER)), [{
    op: "fetch-failed",
    reason: `worker ${PEER} did not send worker ${HERE} results that it should hold`,
  }]);
});

Deno.test("A resumed transfer that is requested as a replica again yields a replica", () => {
  const state = make();
  feed(state, compute("y", { x: [PEER] }), free("x"), compute("x", {}, { run_id: 2 }));
  assertEquals(state.stateOf("x" as Key), "resumed");
  feed(state, acquire({ x: [PEER] }));
  assertEquals(state.stateOf("x" as Key), "flight");
  assertInstructions(feed(state, gathered(PEER, "x")), [{ op: "add-keys", keys: ["x"] }, { op: "execute" }]);
});

Deno.test("The result of a cancelled transfer or run is not used for a later task with the same key", () => {
  // A hashed key depends on the keys of its inputs, so it recurs when a user reuses an input's key.
  for (const key of ["x", `x-${"0".repeat(32)}`]) {
    const [reads, readsLater] = [compute("y", { [key]: [PEER] }), compute("z", { [key]: [OTHER] })];
    const lives: readonly (readonly [Stimulus[], end: Stimulus, next: string])[] = [
      [[reads, free("y"), readsLater], gathered(PEER, key), "flight"],
      [[reads, free("y"), compute(key)], gathered(PEER, key), "executing"],
      [[compute(key), free(key), readsLater], succeeded(key), "flight"],
    ];
    for (const [before, end, next] of lives) {
      const state = make({ keysAreReused: true });
      feed(state, ...before);
      const isDropped = feed(state, end).some(({ op }) => op === "drop-data");
      assertEquals([state.stateOf(key as Key), isDropped], [next, true]);
    }
  }
});

Deno.test("A result that is dropped is fetched again for tasks that wait for a thread, not for those that run", () => {
  const given = { op: "update-data", data: new Map([["x" as Key, 1]]), stimulus_id: "given" } as const;
  const drop = { op: "remove-replicas", keys: ["x" as Key], stimulus_id: "drop" } as const;
  const state = make();
  feed(state, given, simple("pause"), compute("y", { x: [PEER] }), drop);
  assertEquals([state.stateOf("x" as Key), state.stateOf("y" as Key)], ["missing", "waiting"]);
  const running = make();
  feed(running, compute("y", { x: [PEER] }), gathered(PEER, "x"), drop);
  assertEquals([running.stateOf("x" as Key), running.stateOf("y" as Key)], ["released", "executing"]);
  assertEquals(running.frees, 1, "it counts as an order to free");
});

Deno.test("A quiet free-keys is confirmed only for results that were fetched or scattered", () => {
  const confirmed = (more: { readonly quiet?: true }) => {
    const state = make();
    feed(state, compute("computed"), compute("given", {}, { priority: [9] }), acquire({ fetched: [PEER] }));
    feed(state, succeeded("computed"));
    feed(state, succeeded("given"), gathered(PEER, "fetched"));
    feed(state, { op: "update-data", data: new Map([["given" as Key, 1]]), stimulus_id: "give" });
    const keys = ["computed", "fetched", "given"] as Key[];
    const instructions = feed(state, { op: "free-keys", keys, stimulus_id: "free", ...more });
    assertEquals(state.taskCount, 0);
    return instructions.flatMap((one) => one.op === "release-worker-data" ? [String(one.key)] : []).sort();
  };
  assertEquals(confirmed({ quiet: true }), ["fetched", "given"]);
  assertEquals(confirmed({}), ["computed", "fetched", "given"]);
});
