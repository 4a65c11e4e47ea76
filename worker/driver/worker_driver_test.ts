import { assert, assertEquals, assertMatch } from "@std/assert";
import { type Clock, systemClock } from "../../internal/async/clock.ts";
import { AsyncTaskGroup } from "../../internal/async/async_task_group.ts";
import type { Address, FunctionHash, Key } from "../../protocol/messages/types/field_validators.ts";
import type { RunSpec } from "../../protocol/messages/types/run_spec.ts";
import type { ComputeTask } from "../../protocol/messages/streams/scheduler_to_worker.ts";
import { serializeValue } from "../../protocol/values/serialize.ts";
import { decodeError } from "../../protocol/values/errors/remote_error.ts";
import { Pickled } from "../../protocol/msgpack/serialized.ts";
import type { ExecutionRequest, Executor } from "../executor/executor.ts";
import { LaterStore } from "../../tests/support/worker/later_store.ts";
import { MemoryStore } from "../memory/memory_store.ts";
import type { Store } from "../memory/store.ts";
import { FakeProcess } from "../../tests/support/worker/governed_process.ts";
import { WorkerDriver, type WorkerDriverParts } from "./worker_driver.ts";
import type { SchedulerMessage } from "../state/instruction.ts";
import { WorkerState } from "../state/worker_state.ts";

/** An executor that must not receive any task. */
const UNUSED: Executor = {
  nthreads: 1,
  execute: () => assert(false, "nothing is for threads"),
  withdraw: () => assert(false, "nothing was given"),
  runningFor: () => undefined,
  interrupt: () => assert(false, "nothing was given"),
  abandon: () => assert(false, "nothing was given"),
  functionBody: () => undefined,
  addFunction: () => {},
  removeFunctions: () => {},
  collectGarbage: () => {},
  close: () => Promise.resolve(),
  [Symbol.asyncDispose]: () => Promise.resolve(),
};

const X = "x" as Key;
const Y = "y" as Key;
const VALUE = serializeValue("operand");

function compute(key: Key, run_spec: RunSpec, whoHas: Readonly<Record<string, Address[]>> = {}): ComputeTask {
  return {
    op: "compute-task",
    key,
    run_id: 7,
    priority: [0],
    stimulus_id: "compute-task-1",
    who_has: whoHas,
    nbytes: {},
    run_spec,
    resource_restrictions: null,
    actor: false,
    annotations: {},
    span_id: null,
  };
}

function performerOf(
  store: Store,
  executor: Executor,
  scope: AsyncTaskGroup,
  sent: SchedulerMessage[],
  clock: Clock = systemClock,
  hasProfile = true,
  hurry = () => {},
  memory?: WorkerDriverParts["memory"],
): WorkerDriver {
  return new WorkerDriver({
    memory,
    settings: { hasProfile, showsArguments: true, bandwidth: 100e6 },
    schedulerDelay: () => 100,
    clock,
    state: new WorkerState({ address: "tls://10.0.0.1:1" as Address, nthreads: 1, validate: true }),
    store,
    peers: { getData: () => Promise.reject(new Error("No peer is asked")) },
    scope,
    stream: { send: (message) => message.op !== "check-data" && sent.push(message), hurry },
    executor,
    actors: {
      make: () => {},
      runningFor: () => undefined,
      interrupt: () => {},
      abandon: () => false,
      drop: () => {},
    },
    onFailure: (error) => {
      throw error;
    },
  });
}

/** A driver that has "x" in a slow store, and was assigned task "y", which depends on it. */
function waitingForX(scope: AsyncTaskGroup, clock?: Clock) {
  const store = new LaterStore();
  const requests: ExecutionRequest[] = [];
  const sent: SchedulerMessage[] = [];
  const executor = {
    ...UNUSED,
    execute: (batch: readonly ExecutionRequest[]) => void requests.push(...batch),
  };
  const driver = performerOf(store, executor, scope, sent, clock);
  assertEquals(Object.keys(driver.takeData(new Map([[X, VALUE]])).nbytes), ["x"]);
  const native: RunSpec = ["f".repeat(64) as FunctionHash, Uint8Array.of(0x91, 0xc0), [[X, 0]]];
  driver.handle([compute(Y, native, { x: [] })]);
  assertEquals([store.waiting, requests.length], [1, 0]);
  return { store, requests, sent, driver };
}

Deno.test("WorkerDriver waits for inputs to be read from disk, and holds them until the task finishes", async () => {
  await using scope = new AsyncTaskGroup();
  const { store, requests, sent, driver } = waitingForX(scope);
  driver.handle([{ op: "remove-replicas", keys: [X], stimulus_id: "remove" }]); // inputs in use stay
  store.read();
  await scope.idle();
  assertEquals(requests.map(({ key, runId, dependencies }) => [key, runId, dependencies]), [
    [Y, 7, [[X, VALUE]]],
  ]);
  assertEquals(store.held, 1);
  const result = serializeValue(1);
  const times = { start: 1, stop: 2, thread: 1 };
  driver.onOutcomes([{ kind: "success", key: Y, runId: 7, result, typename: "number", ...times }]);
  assertEquals(store.held, 0);
  const steps = sent.find((message) => message.op === "task-finished")?.startstops;
  assertEquals(steps, [{ action: "compute", start: 101, stop: 102 }], "by the scheduler's clock");
  driver.close();
});

Deno.test("WorkerDriver records function run times, unless profiling is off", async () => {
  await using scope = new AsyncTaskGroup();
  const samples = [true, false].map((hasProfile) => {
    const driver = performerOf(
      new LaterStore(),
      { ...UNUSED, execute: () => {} },
      scope,
      [],
      undefined,
      hasProfile,
    );
    driver.handle([compute(Y, ["f".repeat(64) as FunctionHash, Uint8Array.of(0x91, 0xc0), []])]);
    const outcome = { kind: "success", key: Y, runId: 7, result: VALUE, typename: "number" } as const;
    driver.onOutcomes([{ ...outcome, start: 1, stop: 2, thread: 1 }]);
    driver.close();
    return driver.profile({ start: 100, stop: 103, key: null }).count; // by the scheduler's clock
  });
  assertEquals(samples, [100, 0]);
});

Deno.test("WorkerDriver converts to local time when it asks the executor for stacks", async () => {
  await using scope = new AsyncTaskGroup();
  const asked: unknown[] = [];
  const driver = performerOf(
    new LaterStore(),
    { ...UNUSED, stacks: (one) => void asked.push(one) },
    scope,
    [],
  );
  driver.profile({ start: 101, stop: null, key: "f" });
  driver.close();
  assertEquals(asked, [{ start: 1, stop: null, key: "f" }]);
});

Deno.test("WorkerDriver does not run a task that is withdrawn while its inputs are read", async () => {
  await using scope = new AsyncTaskGroup();
  const { store, requests, sent, driver } = waitingForX(scope);
  driver.handle([{ op: "free-keys", keys: [Y], stimulus_id: "free" }]);
  driver.handle([{ op: "free-keys", keys: [X], stimulus_id: "free" }]);
  store.read();
  await scope.idle();
  assertEquals([requests.length, store.held, store.size], [0, 0, 0]);
  assertEquals(sent.map(({ op }) => op), ["release-worker-data"]);
  driver.close();
});

Deno.test("WorkerDriver sets no timer when a task that has not started is cancelled", async () => {
  await using scope = new AsyncTaskGroup();
  const timers = new Set<symbol>();
  const timer = () => {
    const own = Symbol();
    timers.add(own);
    return () => void timers.delete(own);
  };
  const { driver, store } = waitingForX(scope, { ...systemClock, timer });
  driver.handle([{ op: "free-keys", keys: [Y], stimulus_id: "free" }]);
  store.read();
  assertEquals(timers.size, 0, "only tasks that may not end have a deadline");
  driver.close();
});

Deno.test("WorkerDriver fails a task of another runtime with a clear message, and continues", async () => {
  const sent: SchedulerMessage[] = [];
  await using scope = new AsyncTaskGroup();
  const driver = performerOf(new MemoryStore(), UNUSED, scope, sent);
  const foreign = new Pickled({ serializer: "pickle" }, [new Uint8Array([0x80, 5, 0x2e])]);
  driver.handle([compute("load-1" as Key, foreign)]);
  const [message] = sent;
  assert(message?.op === "task-erred" && sent.length === 1);
  assertEquals([message.key, message.run_id], ["load-1" as Key, 7]);
  assertMatch(
    decodeError(message.exception).message,
    /^Cannot run task "load-1": the task is serialized for another runtime/,
  );
  driver.close();
});

Deno.test("WorkerDriver does not count a lost result as a free-keys", async () => {
  const sent: SchedulerMessage[] = [];
  await using scope = new AsyncTaskGroup();
  const driver = performerOf(new MemoryStore(), UNUSED, scope, sent);
  driver.takeData(new Map([[X, VALUE]]));
  driver.lose(X);
  assertEquals(sent.map(({ op }) => op), ["release-worker-data"]);
  assertEquals(driver.takeData(new Map([[Y, VALUE]])).frees, 0, "the scheduler has given none");
  driver.close();
});

Deno.test("WorkerDriver flushes a pending release of a value before it acknowledges the value again", async () => {
  await using scope = new AsyncTaskGroup();
  const waiting: SchedulerMessage[] = [];
  const driver = performerOf(
    new MemoryStore(),
    UNUSED,
    scope,
    waiting,
    systemClock,
    true,
    () => waiting.length = 0,
  );
  driver.takeData(new Map([[X, VALUE]]));
  driver.free([X]);
  assertEquals(waiting.map(({ op }) => op), ["release-worker-data"]);
  driver.takeData(new Map([[X, VALUE]]));
  assertEquals(waiting, []);
});

Deno.test("WorkerDriver.admits refuses a task whose inputs can't fit, unless it was sent ahead of one", async () => {
  await using scope = new AsyncTaskGroup();
  const process = new FakeProcess();
  using _worker = process.add("w", 1e9);
  const sent: SchedulerMessage[] = [];
  const memory = { limit: 1e9, governor: process.governor };
  const driver = performerOf(new MemoryStore(), UNUSED, scope, sent, systemClock, false, undefined, memory);
  const admits = (nbytes: number, holder: string) =>
    driver.admits({
      ...compute(Y, ["f".repeat(64) as FunctionHash, Uint8Array.of(0x90), []], { x: [holder as Address] }),
      nbytes: { [X]: nbytes },
    });
  const [own, peer] = ["tls://10.0.0.1:1", "tls://10.0.0.2:1"];
  assertEquals([admits(9e8, peer), admits(9.9e8, own), sent], [true, true, []]);
  assertEquals([admits(9.9e8, peer), sent.map(({ op }) => op)], [false, ["task-erred"]]);
});
