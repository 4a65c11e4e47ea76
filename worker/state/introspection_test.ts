import { assertEquals, assertThrows } from "@std/assert";
import { InvalidTransition, TRANSITION } from "../../runtime/machine/story.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import {
  clock,
  compute,
  feed,
  free,
  gathered,
  HERE,
  make,
  PEER,
  simple,
  specOf,
  succeeded,
  TICK,
  withdrawn,
} from "../../tests/support/worker/worker_fixture.ts";
import { WorkerMachine } from "./worker_machine.ts";
import type { Stimulus } from "./stimulus.ts";
import { State, TaskState } from "./task_state.ts";
import { transition } from "./transitions.ts";

const X = "x" as Key;

Deno.test("WorkerState's getters report its tasks and results", () => {
  const state = make();
  feed(state, compute("x", {}, { attempt: 2 }), compute("y", { z: [PEER] }));
  assertEquals([state.address, state.transferIncomingCount], [HERE, 1]);
  assertEquals(state.executingTask(X), { runSpec: specOf("x"), attempt: 2, retries: 0 });
  const others = ["y", "z", "no"].map((key) => state.executingTask(key as Key));
  assertEquals(others, [undefined, undefined, undefined]);
  feed(state, succeeded("x"), gathered(PEER, "z"), simple("pause"));
  const { running, executed_count, transfer_incoming_count_total } = state.snapshot();
  assertEquals([running, executed_count, transfer_incoming_count_total], [false, 1, 1]);
  assertEquals([...state.data()], [[X, 8], ["z" as Key, 10]]);
  feed(state, free("x", "unknown"));
  assertEquals([[...state.data()].length, state.frees], [1, 2]);
});

Deno.test("WorkerState.story records each task's events, with their stimulus", () => {
  const state = make();
  const about = (op: "recall-tasks" | "remove-replicas", key: string): Stimulus => {
    return { op, keys: [key as Key], stimulus_id: op };
  };
  feed(state, compute("x"), compute("y"), about("recall-tasks", "y"), free("x"), withdrawn("x"));
  feed(state, compute("z"), succeeded("z"), about("remove-replicas", "z"));
  feed(state, { op: "update-data", data: new Map([["v" as Key, 1]]), stimulus_id: "given" });
  feed(state, compute("sum", { w: [PEER] }), gathered(PEER));
  feed(state, compute("long"), free("long"));
  clock.now += 1;
  feed(state, TICK);
  const notes = state.story().filter(({ event }) => event !== TRANSITION && event !== "via-released");
  assertEquals(notes.map(({ key, event, stimulusId }) => `${key} ${event} ${stimulusId}`), [
    "x compute-task compute-x",
    "y compute-task compute-y",
    "y recall recall-tasks",
    "x free-keys free",
    "x withdrawn withdrawn-x",
    "z compute-task compute-z",
    "z remove-replica remove-replicas",
    "v receive-from-scatter given",
    "sum compute-task compute-sum",
    "w missing-dep gathered",
    "long compute-task compute-long",
    "long free-keys free",
    "long abandon tick",
  ]);
});

Deno.test("TaskState.describe shows the previous and next states, as Dask does", () => {
  const describe = (fields: Partial<TaskState>) => Object.assign(new TaskState(X, [0], 0), fields).describe();
  assertEquals(describe({ state: State.WAITING }), "waiting");
  assertEquals(describe({ state: State.CANCELLED, previous: State.EXECUTING }), "cancelled(executing)");
  const resumed = { state: State.RESUMED, previous: State.FLIGHT, next: State.WAITING };
  assertEquals(describe(resumed), "resumed(flight->waiting)");
});

Deno.test("transition rejects a pair of states that is neither in the table nor reachable via released", () => {
  const m = new WorkerMachine({ address: HERE, nthreads: 1 });
  const ts = m.ensureTask(X, [0]);
  const error = assertThrows(() => transition(m, ts, State.EXECUTING, null), InvalidTransition);
  const message =
    `Cannot move task "x" from "released" to "executing": there is no such transition. Story:\n`;
  assertEquals(error.message, message);
});
