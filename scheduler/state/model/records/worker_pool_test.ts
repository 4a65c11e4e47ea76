import { assert, assertEquals, assertStrictEquals, assertThrows } from "@std/assert";
import { AssertionError } from "../../../../internal/assert.ts";
import type { Address, Key } from "../../../../protocol/messages/types/field_validators.ts";
import { Pickled } from "../../../../protocol/msgpack/serialized.ts";
import { A, ALICE, SchedulerFixture } from "../../../../tests/support/scheduler/scheduler_fixture.ts";
import { taskFinished, updateGraph } from "../../../../tests/support/scheduler/scheduler_simulation.ts";
import { wantTask } from "../../handlers/graph.ts";
import { WorkerPool } from "./worker_pool.ts";
import { NO_DETAILS } from "./task_details.ts";
import { State, type TaskState } from "./task_state.ts";
import { fillSlots, runTransitions } from "../../transitions/transitions.ts";
import { WorkerState } from "./worker_state.ts";
import type { Runtime } from "../../../../protocol/messages/types/run_spec.ts";

const PICKLE = new Pickled({ serializer: "pickle" }, [new Uint8Array([0x80, 5, 0x2e])]);
const PYTHON = "tls://10.0.0.9:9009" as typeof A;

/** A task for workers of Python, which no client of this package can submit yet. */
function submitOpaque(fixture: SchedulerFixture, key: string): TaskState {
  const { machine } = fixture.state;
  machine.begin("submit-opaque", fixture.now++);
  const ts = machine.addTask(key as Key, PICKLE, machine.groups.ofName(key as Key), [0, 0, 0], NO_DETAILS);
  machine.features.taskMemory.add([ts]);
  const alice = machine.clients.get(ALICE);
  assert(alice !== undefined);
  wantTask(machine, alice, ts);
  machine.recommendations.add(ts, State.WAITING);
  runTransitions(machine);
  fillSlots(machine);
  return ts;
}

/** Registers a worker of Python, as `addWorker` does with one of Deno. */
function addPythonWorker(fixture: SchedulerFixture): WorkerState {
  const { machine } = fixture.state;
  const info = { address: PYTHON, status: "paused", nthreads: 3, name: PYTHON, memory_limit: null } as const;
  const ws = new WorkerState(info, machine.pool("python"), fixture.now++);
  machine.workers.set(PYTHON, ws);
  ws.pool.add(ws);
  return ws;
}

Deno.test("A task waits for a worker of its runtime, however idle others are", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A, 4);
  const ts = submitOpaque(fixture, "load-1");
  assertEquals([ts.stateName, fixture.flush()], ["queued", []]);
  assertEquals([fixture.state.view.tasks.queuedCount, fixture.state.view.tasks.isIdle], [1, false]);
  assertEquals(fixture.client(ALICE, updateGraph([["x"]])), [
    `${A} register-functions f`,
    `${A} compute-task x`,
  ]);
  fixture.state.validateState();
});

Deno.test("An opaque task reaches a worker of its runtime untouched, without a function", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A, 4);
  const ts = submitOpaque(fixture, "load-1");
  addPythonWorker(fixture);
  fixture.worker(PYTHON, { op: "worker-status-change", status: "running", stimulus_id: "resumed" });
  assertEquals([ts.stateName, ts.processingOn?.address], ["processing", PYTHON]);
  fixture.state.validateState();
  const other = submitOpaque(fixture, "load-2");
  fixture.state.tick(fixture.now++);
  const [command] = fixture.state.takeOutbox().toWorker.get(PYTHON) ?? [];
  assert(command?.op === "compute-task" && other.processingOn?.address === PYTHON);
  assertStrictEquals(command.run_spec, PICKLE);
  fixture.worker(PYTHON, taskFinished("load-1", ts.runId));
  fixture.worker(PYTHON, taskFinished("load-2", other.runId));
  assertEquals(
    [ts.stateName, ts.group.prefix.name, fixture.state.view.workers.totalNthreads],
    ["memory", "load", 7],
  );
  fixture.state.validateState();
});

Deno.test("Pools count only their own workers, and keep no others", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A, 4);
  const ws = addPythonWorker(fixture);
  const { machine } = fixture.state;
  assertEquals(machine.pools.map(({ runtime, nthreads }) => [runtime, nthreads]), [
    ["deno", 4],
    ["python", 3],
  ]);
  assertThrows(() => machine.pool("deno").add(ws), AssertionError, "belongs to another pool");
  ws.pool.running.add(ws);
  assertThrows(() => ws.pool.remove(ws), AssertionError, "in the running set");
  assertStrictEquals(machine.pool("deno"), machine.pool("deno"));
  assertEquals(new WorkerPool("deno").workers, []);
});

function workerOf(runtime: Runtime): WorkerState {
  const address = `tls://${runtime}:1` as Address;
  const info = { address, status: "running", nthreads: 1, name: runtime, memory_limit: null } as const;
  return new WorkerState(info, new WorkerPool(runtime), 0);
}

Deno.test("WorkerSet knows the workers of its pool that are in it, and not those of others", () => {
  const ws = workerOf("deno");
  const other = workerOf("python");
  const { idle, running } = ws.pool;
  assertEquals([idle.has(ws), idle.delete(ws)], [false, false]);
  idle.add(ws).add(ws);
  other.pool.idle.add(other);
  assertEquals([idle.has(ws), running.has(ws), idle.has(other), idle.size], [true, false, false, 1]);
  assertThrows(() => idle.add(other), AssertionError, "another pool");
  running.add(ws);
  assert(idle.delete(ws));
  assertEquals([idle.has(ws), running.has(ws), idle.size, [...running]], [false, true, 0, [ws]]);
  running.clear();
  assertEquals([running.has(ws), running.size], [false, 0]);
});
