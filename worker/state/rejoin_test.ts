import { assertEquals } from "@std/assert";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import {
  assertInstructions,
  compute,
  feed,
  gathered,
  make,
  PEER,
  succeeded,
  wait,
} from "../../tests/support/worker/worker_fixture.ts";
import type { Instruction } from "./instruction.ts";
import type { WorkerState } from "./worker_state.ts";

function rejoin(
  state: WorkerState,
  held: string[],
  runs: Record<string, number> = {},
): readonly Instruction[] {
  const lists = { held: held as Key[], runs: Object.entries(runs) as [Key, number][] };
  return feed(state, { op: "rejoin", ...lists, frees: 100, stimulus_id: "rejoin" });
}

/** Returns the instructions with these operations. */
function only(instructions: readonly Instruction[], ...ops: string[]): Instruction[] {
  return instructions.filter(({ op }) => ops.includes(op));
}

function keysOf(state: WorkerState): string[] {
  return state.snapshot().tasks.map(({ key }) => key);
}

Deno.test("rejoin keeps the listed results, drops the others, and reports the missing ones", () => {
  const state = make();
  feed(state, compute("listed"), succeeded("listed"), compute("other"), succeeded("other"));
  const released = only(rejoin(state, ["listed", "missing"]), "release-worker-data");
  assertInstructions(released.slice(0, 1), [{ key: "missing" }]);
  assertEquals(keysOf(state), ["listed"]);
});

Deno.test("rejoin reports a finished run, continues a running one, and returns an unknown one", () => {
  const state = make();
  feed(state, compute("done"), succeeded("done"), compute("running"));
  const instructions = rejoin(state, [], { done: 1, running: 1, unknown: 5 });
  assertInstructions(only(instructions, "task-finished", "reschedule"), [
    { op: "task-finished", key: "done", run_id: 1 },
    { op: "reschedule", key: "unknown", run_id: 5 },
  ]);
  assertInstructions(only(feed(state, succeeded("running")), "task-finished"), [{
    key: "running",
    run_id: 1,
  }]);
});

Deno.test("rejoin does not report the result of another run than the listed one", () => {
  const state = make();
  feed(state, compute("x", {}, { run_id: 2 }), succeeded("x", { run_id: 2 }));
  const instructions = rejoin(state, [], { x: 1 });
  assertInstructions(only(instructions, "task-finished", "reschedule"), [{ op: "reschedule", run_id: 1 }]);
  assertEquals(keysOf(state), []);
});

Deno.test("rejoin cancels the tasks that are not listed", () => {
  const state = make();
  feed(state, compute("running"), compute("waiting", { input: [PEER] }));
  rejoin(state, []);
  assertEquals(only(feed(state, succeeded("running")), "task-finished"), []);
  feed(state, gathered(PEER, "input"));
  assertEquals(keysOf(state), []);
});

Deno.test("rejoin lets a listed task go on fetching its input", () => {
  const state = make();
  feed(state, compute("y", { x: [PEER] }));
  rejoin(state, [], { y: 1 });
  assertInstructions(only(feed(state, gathered(PEER, "x")), "execute"), [{ key: "y" }]);
});

Deno.test("rejoin fetches an input again if a listed task needs it, but its replica is not listed", () => {
  const state = make();
  feed(state, compute("busy"), compute("y", { x: [PEER] }), gathered(PEER, "x"));
  assertInstructions(only(rejoin(state, [], { busy: 1, y: 1 }), "drop-data"), [{ key: "x" }]);
  assertInstructions(only(wait(state), "request-refresh-who-has"), [{ keys: ["x"] }]);
});
