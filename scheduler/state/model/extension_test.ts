import { assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { AssertionError } from "../../../internal/assert.ts";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import { A, ALICE, status } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import {
  pythonGraph,
  taskErred,
  taskFinished,
  updateGraph,
} from "../../../tests/support/scheduler/scheduler_simulation.ts";
import { type Extension, type ExtensionHandlers, Extensions } from "./extension.ts";
import type { SchedulerMachine } from "./scheduler_machine.ts";
import { machineOf, SchedulerState, type SchedulerStateOptions } from "../scheduler_state.ts";
import { State, type TaskState } from "./records/task_state.ts";

/** Notes what it is told. */
class Witness implements Extension {
  readonly seen: string[] = [];
  readonly clientStream: ExtensionHandlers = {
    "client-releases-functions": (_m, cs, { functions }) => {
      this.seen.push(`${cs.id} releases ${functions.join()}`);
    },
  };

  graphArrived(): void {
    this.seen.push("graph");
  }

  refusal(hash: string): string | undefined {
    return hash === "g" ? "no g today" : undefined;
  }

  taskPlaced(...[, ts, ws]: Parameters<NonNullable<Extension["taskPlaced"]>>): void {
    this.seen.push(`${ts.key} to ${ws.address}`);
  }

  groupEnded(...[, group]: Parameters<NonNullable<Extension["groupEnded"]>>): void {
    this.seen.push(`no more ${group.name}`);
  }

  clientLeft(m: Parameters<NonNullable<Extension["clientLeft"]>>[0]): void {
    this.seen.push(`client left ${m.tasks.size} tasks`);
  }

  workerLeft(...[, ws]: Parameters<NonNullable<Extension["workerLeft"]>>): void {
    this.seen.push(`${ws.address} left`);
  }
}

/** A scheduler with an extension, one client and one worker. */
function schedulerWith(extension: Extension, options: SchedulerStateOptions = {}): SchedulerState {
  const state = new SchedulerState({ validate: true, ...options }, [extension]);
  const worker = { address: A, status: "running", nthreads: 1, name: A, memory_limit: null } as const;
  state.handle([{ op: "add-client", ask: 0, client: ALICE }, { op: "add-worker", ask: 1, worker }], 1);
  return state;
}

Deno.test("An extension is told of graphs, tasks, groups, clients and workers, in their order", () => {
  const witness = new Witness();
  const state = schedulerWith(witness);
  state.handle([{
    op: "client-messages",
    client: ALICE,
    messages: [updateGraph([["x", [], "f"], ["y", [], "g"]])],
  }], 2);
  const runId = machineOf(state).tasks.get("x" as Key)?.runId ?? 0;
  state.handle([{ op: "worker-messages", worker: A, messages: [taskFinished("x", runId)] }], 3);
  const release = { op: "client-releases-functions", functions: ["f" as never] } as const;
  state.handle([{ op: "client-messages", client: ALICE, messages: [release] }], 4);
  state.handle([{ op: "remove-client", client: ALICE }], 5);
  state.handle([{ op: "remove-worker", worker: A, expected: true, close: false, stimulusId: "bye" }], 6);
  assertEquals(witness.seen, [
    "graph",
    `x to ${A}`,
    "alice releases f",
    "no more x",
    "client left 0 tasks",
    `${A} left`,
  ]);
});

Deno.test("An extension refuses tasks of a function, and the sender is told why", () => {
  const state = schedulerWith(new Witness());
  const graph = updateGraph([["y", [], "g"]]);
  const { toClient } = state.handle([{ op: "client-messages", client: ALICE, messages: [graph] }], 2);
  assertEquals(Object.fromEntries(toClient)["alice"], [{
    op: "cancelled-keys",
    keys: ["y" as Key],
    reason: "no g today",
  }]);
});

Deno.test("Extensions handle different operations", () => {
  assertThrows(() => new Extensions([new Witness(), new Witness()]), AssertionError, "Two extensions handle");
});

/** Notes what happens to tasks and time, and by which stimulus. */
class Watcher implements Extension {
  readonly seen: string[] = [];
  deadline = Infinity;

  keysAppeared(m: SchedulerMachine, keys: readonly Key[]): void {
    this.seen.push(`${m.stimulusId}: ${keys.join()} appeared`);
  }

  taskChanged(m: SchedulerMachine, ts: TaskState): void {
    this.seen.push(`${m.stimulusId}: ${ts.key} is ${ts.stateName}`);
  }

  taskRan(...[, ts, ws, { op }]: Parameters<NonNullable<Extension["taskRan"]>>): void {
    this.seen.push(`${ts.key} ran on ${ws.address}: ${op}`);
  }

  copiesChanged(): void {
    this.seen.push("copies");
  }

  tick(m: SchedulerMachine): void {
    this.seen.push(`${m.stimulusId} at ${m.now}`);
    this.deadline = Infinity;
  }

  setBack(seconds: number): void {
    this.deadline -= seconds;
  }

  isToFetch(ts: TaskState): boolean {
    return ts.key === "x";
  }

  logEvent(_m: SchedulerMachine, topics: readonly string[], msg: unknown): void {
    this.seen.push(`${topics.join()}: ${JSON.stringify(msg)}`);
  }

  taken(): string[] {
    return this.seen.splice(0);
  }
}

Deno.test("An extension is told of the keys that it awaits, and of the tasks that it watches", () => {
  const watcher = new Watcher();
  const state = schedulerWith(watcher);
  const m = machineOf(state);
  const submit = (now: number, ...names: string[]): string[] => {
    const messages = [updateGraph(names.map((name) => [name] as const))];
    state.handle([{ op: "client-messages", client: ALICE, messages }], now);
    return watcher.taken();
  };
  watcher.taken();
  m.extensions.awaitedKeys.add("x" as Key).add("z" as Key);
  assertEquals(submit(2, "x", "y"), ["update-graph-1: x appeared"]);
  assertEquals([...m.extensions.awaitedKeys], ["z" as Key]);
  const [x, y] = m.tasks.values();
  m.extensions.watch(x as TaskState);
  for (const ts of [y, x]) {
    state.handle([
      { op: "worker-messages", worker: A, messages: [taskFinished(ts?.key ?? "", ts?.runId ?? 0)] },
    ], 3);
  }
  const ran = (key: string) => `${key} ran on ${A}: task-finished`;
  assertEquals(watcher.taken(), [ran("y"), "copies", "done-x: x is memory", ran("x"), "copies"]);
  assertEquals(submit(4, "z"), ["update-graph-2: z appeared"]);
});

Deno.test("An extension is told of failed runs, and of watched tasks until the last watch ends", () => {
  const watcher = new Watcher();
  const state = schedulerWith(watcher);
  const m = machineOf(state);
  state.handle([{ op: "client-messages", client: ALICE, messages: [updateGraph([["x"]])] }], 2);
  const [x] = m.tasks.values();
  if (x === undefined) throw new TypeError("there is a task");
  watcher.taken();
  for (let i = 0; i < 2; i++) m.extensions.watch(x);
  m.extensions.unwatch(x);
  state.handle([{ op: "worker-messages", worker: A, messages: [taskErred("x", x.runId)] }], 3);
  assertEquals(watcher.taken(), ["erred-x: x is erred", `x ran on ${A}: task-erred`]);
  m.extensions.unwatch(x);
  state.handle([{ op: "retry", ask: 5, keys: [x.key] }], 4);
  assertEquals(watcher.taken(), []);
  assertThrows(() => m.extensions.unwatch(x), AssertionError, "is not being watched");
});

Deno.test("An extension is ticked at its deadline, which follows the clock when that is set back", () => {
  const watcher = new Watcher();
  const state = schedulerWith(watcher);
  watcher.taken();
  watcher.deadline = 50;
  const tick = (now: number) => [state.handle([{ op: "tick" }], now).nextDeadline, ...watcher.taken()];
  assertEquals([tick(40), tick(49.9), tick(20)], [[50], [50], [20.1]]);
  assertEquals([tick(20.09), tick(21), tick(99)], [[20.1], [null, "tick-21 at 21"], [null]]);
});

Deno.test("An extension is told of peers that join and leave, by topic, and of workers' reports", () => {
  const watcher = new Watcher();
  const state = schedulerWith(watcher);
  assertEquals(watcher.taken(), [
    'all,alice: {"action":"add-client","client":"alice"}',
    `${A}: {"action":"add-worker"}`,
    `all: {"action":"add-worker","worker":"${A}"}`,
    "copies",
  ]);
  const logged = (topic: string[], msg: unknown) => ({ op: "log-event", topic, msg }) as const;
  state.handle([{
    op: "worker-messages",
    worker: A,
    messages: [
      logged(["t"], { a: 1 }),
      logged([A], { a: 1 }),
      logged([A, "t"], { a: 1 }),
      logged(["t"], "text"),
    ],
  }], 2);
  assertEquals(watcher.taken(), [
    `t: {"a":1,"worker":"${A}"}`,
    `${A}: {"a":1}`,
    `${A},t: {"a":1,"worker":"${A}"}`,
    't: "text"',
  ]);
  state.handle([{ op: "remove-client", client: ALICE }], 3);
  state.handle([{ op: "remove-worker", worker: A, expected: true, stimulusId: "bye" }], 4);
  const lost = { "processing-tasks": [], "lost-computed-tasks": [], "lost-scattered-tasks": [] };
  const left = { action: "remove-worker", worker: A, ...lost, stimulus_id: "bye", expected: true };
  assertEquals(watcher.taken(), [
    'all,alice: {"action":"remove-client","client":"alice"}',
    `${A},all: ${JSON.stringify(left)}`,
    "copies",
  ]);
});

Deno.test("The event of a dead worker lists its tasks, including those that failed with it", () => {
  const watcher = new Watcher();
  const state = schedulerWith(watcher, { allowedFailures: 0 });
  state.handle([{ op: "client-messages", client: ALICE, messages: [updateGraph([["x"]])] }], 2);
  watcher.taken();
  state.handle([{ op: "remove-worker", worker: A, stimulusId: "bye" }], 3);
  assertEquals(machineOf(state).tasks.get("x" as Key)?.stateName, "erred");
  assertStringIncludes(watcher.taken().join(), '"processing-tasks":["x"]');
});

Deno.test("The event of a removed worker lists at most a thousand keys, because events are kept", () => {
  const watcher = new Watcher();
  const state = schedulerWith(watcher, { workerSaturation: Infinity, validate: false });
  const graph = updateGraph(Array.from({ length: 1500 }, (_, i) => [`x${i}`] as const));
  state.handle([{ op: "client-messages", client: ALICE, messages: [graph] }], 2);
  watcher.taken();
  state.handle([{ op: "remove-worker", worker: A, stimulusId: "bye" }], 3);
  assertEquals(watcher.taken().join().match(/"x\d+"/g)?.length, 1000);
});

Deno.test("A worker's replica is trusted if an extension told it to fetch that result", () => {
  const state = schedulerWith(new Watcher());
  const other = "tls://10.0.0.2:1002" as Address;
  const worker = { address: other, status: "running", nthreads: 1, name: other, memory_limit: null } as const;
  state.handle([{ op: "add-worker", ask: 2, worker }], 2);
  const who_has = { x: [A], y: [A] };
  const given = { op: "update-data", who_has, nbytes: { x: 1, y: 1 }, client: ALICE } as const;
  state.handle([{ op: "client-messages", client: ALICE, messages: [given] }], 3);
  const added = { op: "add-keys", keys: ["x", "y"] as Key[], stimulus_id: "s" } as const;
  const { toWorker } = state.handle([{ op: "worker-messages", worker: other, messages: [added] }], 4);
  assertEquals(Object.fromEntries(toWorker)[other], [{
    op: "remove-replicas",
    keys: ["y" as Key],
    stimulus_id: "s",
  }]);
  assertEquals(state.view.workers.hasWhat([other]).get(other), ["x" as Key]);
});

Deno.test("Each extension handles its own operations, and transitions recommended in a tick are run", () => {
  const [witness, watcher] = [new Witness(), new Watcher()];
  const state = new SchedulerState({ validate: true }, [watcher, witness]);
  const worker = { address: A, status: "running", nthreads: 1, name: A, memory_limit: null } as const;
  state.handle([{ op: "add-client", ask: 0, client: ALICE }, { op: "add-worker", ask: 1, worker }], 1);
  const release = { op: "client-releases-functions", functions: ["f" as never] } as const;
  state.handle([{ op: "client-messages", client: ALICE, messages: [release, updateGraph([["x"]])] }], 2);
  assertEquals(witness.seen[0], "alice releases f");
  const [x] = machineOf(state).tasks.values();
  const { runId = 0 } = x ?? {};
  watcher.tick = (m) => {
    watcher.deadline = Infinity;
    if (x !== undefined) m.recommendations.add(x, State.RELEASED);
  };
  watcher.deadline = 3;
  state.handle([{ op: "tick" }], 3);
  assertEquals([x?.stateName, x?.runId], ["processing", runId + 1], "it is wanted, so it runs again");
});

Deno.test("Extensions get events for Python graphs and worker status under Dask's topics", () => {
  const received: unknown[] = [];
  const state = schedulerWith({
    logEvent: (_m, topics, msg) => received.push([(msg as { readonly action: string }).action, ...topics]),
  });
  received.length = 0; // the client and the worker came
  state.handle([
    { op: "worker-messages", worker: A, messages: [status("paused")] },
    { op: "client-messages", client: ALICE, messages: [pythonGraph([["x"]], ["x"])] },
  ], 2);
  assertEquals(received, [["worker-status-change", A], ["update-graph", "scheduler", ALICE]]);
});
