import { assert, assertEquals } from "@std/assert";
import type { Address, FunctionHash, Key } from "../../protocol/messages/types/field_validators.ts";
import type { Instruction } from "./instruction.ts";
import type { Stimulus } from "./stimulus.ts";
import { WorkerState } from "./worker_state.ts";

const PEER = "tls://10.0.0.2:2" as Address;
const X = "x" as Key;

function make(): WorkerState {
  return new WorkerState({ address: "tls://10.0.0.1:1" as Address, nthreads: 1, validate: true });
}

function compute(key: string, whoHas: Readonly<Record<string, readonly Address[]>> = {}): Stimulus {
  return {
    op: "compute-task",
    key: key as Key,
    run_id: 1,
    priority: [0],
    stimulus_id: `compute-${key}`,
    who_has: whoHas,
    nbytes: {},
    run_spec: ["f".repeat(64) as FunctionHash, new Uint8Array([0x90]), []],
    resource_restrictions: null,
    actor: false,
    annotations: {},
    span_id: null,
  };
}

function given(key: string, nbytes = 8): Stimulus {
  return { op: "update-data", data: new Map([[key as Key, nbytes]]), stimulus_id: "scatter" };
}

function ops(instructions: readonly Instruction[]): string[] {
  return instructions.map((instruction) =>
    `${instruction.op} ${"key" in instruction ? instruction.key : ""}`.trim()
  );
}

Deno.test("WorkerState keeps a scattered value without reporting it, and frees it", () => {
  const state = make();
  assertEquals(ops(state.handle([given("x")], 1).instructions), []);
  assertEquals([state.stateOf(X), state.nbytes], ["memory", 8]);
  assertEquals(ops(state.handle([given("x", 10)], 2).instructions), []);
  assertEquals(state.nbytes, 10);
  assertEquals(ops(state.handle([compute("y", { x: [] })], 3).instructions), ["execute y"]);
  const free: Stimulus = { op: "free-keys", keys: [X], stimulus_id: "free" };
  assertEquals(ops(state.handle([free], 4).instructions), ["drop-data x", "release-worker-data x"]);
  assertEquals(state.nbytes, 0);
});

Deno.test("WorkerState starts tasks that wait for a value as soon as it is scattered", () => {
  const state = make();
  assertEquals(ops(state.handle([compute("y", { x: [] })], 1).instructions), []);
  assertEquals(state.stateOf(X), "missing");
  assertEquals(ops(state.handle([given("x")], 2).instructions), ["execute y"]);
});

Deno.test("WorkerState rejects a scattered value that it is computing", () => {
  const state = make();
  state.handle([compute("x")], 1);
  assertEquals(ops(state.handle([given("x")], 2).instructions), ["drop-data x"]);
  assertEquals(state.stateOf(X), "executing");
});

Deno.test("WorkerState keeps a value that is scattered while being fetched, whatever the transfer's outcome", () => {
  const cancel: Stimulus = { op: "free-keys", keys: ["y" as Key], stimulus_id: "free" };
  for (const isCancelled of [false, true]) {
    for (const data of [new Map<Key, number>(), new Map([[X, 8]])]) {
      const state = make();
      assertEquals(ops(state.handle([compute("y", { x: [PEER] })], 1).instructions), ["gather-dep"]);
      if (isCancelled) state.handle([cancel], 1);
      assertEquals(ops(state.handle([given("x")], 2).instructions), isCancelled ? [] : ["execute y"]);
      const ended: Stimulus = { op: "gather-success", worker: PEER, data, stimulus_id: "ended" };
      assertEquals(ops(state.handle([ended], 3).instructions), []);
      assertEquals([state.stateOf(X), state.nbytes, state.transferIncomingCount], ["memory", 8, 0]);
    }
  }
});

Deno.test("WorkerState scans a transfer only once for a batch of scattered values", () => {
  const keys = Array.from({ length: 200 }, (_, i) => `x-${i}` as Key);
  const state = make();
  state.handle([compute("y", Object.fromEntries([...keys, X].map((key) => [key, [PEER]])))], 1);
  const data = new Map(keys.map((key) => [key, 8]));
  const { filter } = Array.prototype;
  let steps = 0;
  Array.prototype.filter = function (this: unknown[], isKept: (item: unknown) => boolean) {
    steps += this.length;
    return filter.call(this, isKept);
  } as typeof filter;
  try {
    state.handle([{ op: "update-data", data, stimulus_id: "scatter" }], 2);
  } finally {
    Array.prototype.filter = filter;
  }
  assert(steps < 5 * keys.length, `${steps} steps`);
  assertEquals(state.snapshot().in_flight_workers, { [PEER]: [X] });
});
