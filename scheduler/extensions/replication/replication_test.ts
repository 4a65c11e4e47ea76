import { assert, assertEquals } from "@std/assert";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { WorkerStreamMessage } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import type { MemoryMeasure } from "../../../protocol/messages/requests/diagnostics.ts";
import { ExtensionFixture } from "../../../tests/support/scheduler/extension_fixture.ts";
import { A, ALICE, B, METRICS } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";
import { COPIES_PER_RENEWAL } from "../../state/replicas/replica_retry_schedule.ts";
import { State, type TaskState } from "../../state/model/records/task_state.ts";

const LIMITS = { rebalance: { senderMin: 0, recipientMax: 1, gap: 0, measure: "optimistic" } } as const;
const LATE = "no replica arrived within 30 s. See the logs of the workers, or try again";
const LOST = "the results were released, or lost with a worker, before they could be copied";

function holders(fixture: ExtensionFixture, key: string): string[] {
  return Array.from(fixture.machine.tasks.get(key as Key)?.whoHas ?? [], ({ address }) => address);
}

function fetched(fixture: ExtensionFixture, ...keys: string[]): void {
  const message = { op: "add-keys", keys: keys as Key[], stimulus_id: "s" } as const;
  fixture.handle({ op: "worker-messages", worker: B, messages: [message] });
}

Deno.test("replicate copies a result to more workers, and replies when they hold it", () => {
  const fixture = new ExtensionFixture({
    memoryManager: { start: false, interval: 2, reducesReplicas: true, emptied: [] },
  });
  fixture.compute("x");
  assertEquals(fixture.answer("replicate", { keys: ["x", "y"] }), { status: "partial-fail", keys: ["y"] });
  assertEquals(
    fixture.answer("replicate", { keys: ["x"], n: 0 }),
    'ValueError: Can not use replicate to delete data: "n" is below 1, or no eligible worker is running',
  );
  assertEquals(
    fixture.answer("replicate", { keys: ["x"], workers: ["?"] }),
    'KeyError: No worker has the address, name or host "?"',
  );
  fixture.commands.length = 0;
  const ask = fixture.ask("replicate", { keys: ["x"] });
  assertEquals([fixture.commands, fixture.answers.has(ask)], [[`${B} acquire-replicas x`], false]);
  fixture.pass(2);
  assertEquals(fixture.commands.length, 2, "it asks again");
  fetched(fixture, "x");
  assertEquals([holders(fixture, "x"), fixture.answers.get(ask)], [[A, B], null]);
  fixture.ask("replicate", { keys: ["x"], n: 1 });
  assertEquals(holders(fixture, "x").length, 1);
});

Deno.test("A replica that was dropped while being scattered to that worker again is not recorded", () => {
  const fixture = new ExtensionFixture({
    memoryManager: { start: true, interval: 2, reducesReplicas: true, emptied: [] },
  });
  const give = (frees: number) => {
    const sent = { who_has: { x: [A, B] }, nbytes: { x: 100 }, frees: { [A]: frees, [B]: frees } };
    fixture.send(ALICE, { op: "update-data", client: ALICE, ...sent });
    return holders(fixture, "x").length;
  };
  assertEquals(give(0), 2);
  fixture.pass(2);
  assertEquals([holders(fixture, "x").length, give(0), give(1)], [1, 1, 2]);
});

Deno.test("replicate prefers workers of the runtime that computed a result", () => {
  const fixture = new ExtensionFixture();
  const python = "tls://10.0.0.9:1" as Address;
  fixture.addWorker(python, { runtime: "python" });
  fixture.compute("x", "y");
  fetched(fixture, "y"); // the other worker holds more than Python's
  fixture.commands.length = 0;
  fixture.ask("replicate", { keys: ["x"], n: 2 });
  assertEquals(fixture.commands, [`${B} acquire-replicas x`]);
  fixture.ask("replicate", { keys: ["x"], n: 3 });
  assertEquals(fixture.commands.at(-1), `${python} acquire-replicas x`);
});

Deno.test("replicate fails for a result that no worker fetches", () => {
  const fixture = new ExtensionFixture();
  fixture.compute("x");
  const ask = fixture.ask("replicate", { keys: ["x"] });
  for (let i = 0; i < 15; i++) fixture.pass(2);
  assertEquals(fixture.answers.get(ask), { status: "partial-fail", keys: ["x"], reason: LATE });
  assertEquals(fixture.machine.requests.size, 0);
});

Deno.test("replicate fails if a result is lost before it is copied", () => {
  const fixture = new ExtensionFixture();
  fixture.send(ALICE, { op: "update-data", who_has: { x: [A] }, nbytes: { x: 100 }, client: ALICE });
  const ask = fixture.ask("replicate", { keys: ["x"] });
  fixture.handle({ op: "remove-worker", worker: A, stimulusId: "gone" });
  fixture.pass(2);
  assertEquals(fixture.answers.get(ask), { status: "partial-fail", keys: ["x"], reason: LOST });
});

Deno.test("rebalance succeeds if a result is released before it is moved", () => {
  const fixture = new ExtensionFixture(LIMITS);
  fixture.compute("a", "b");
  const ask = fixture.ask("rebalance");
  fixture.send(ALICE, { op: "client-releases-keys", keys: ["a", "b"] });
  fixture.pass(2);
  assertEquals(fixture.answers.get(ask), { status: "OK" });
});

Deno.test("replicate does not time out while replicas keep arriving", () => {
  const fixture = new ExtensionFixture();
  const keys = ["x", "y", "z"];
  fixture.compute(...keys);
  const ask = fixture.ask("replicate", { keys });
  for (const key of keys) {
    for (let i = 0; i < 10; i++) fixture.pass(2);
    fetched(fixture, key);
  }
  assertEquals(fixture.answers.get(ask), null);
});

Deno.test("rebalance moves results from workers that hold much to those that hold little", () => {
  const fixture = new ExtensionFixture(LIMITS);
  fixture.compute("a", "b", "c", "d");
  assertEquals(fixture.answer("rebalance", { keys: ["gone"] }), { status: "partial-fail", keys: ["gone"] });
  const ask = fixture.ask("rebalance");
  fetched(fixture, "a", "b");
  assertEquals(fixture.answers.get(ask), { status: "OK" });
  assertEquals(["a", "b", "c", "d"].map((key) => holders(fixture, key)), [[B], [B], [A], [A]]);
  assertEquals(fixture.answer("rebalance"), { status: "OK" });
});

Deno.test("rebalance does not drop a result whose other replica is on a departing worker", () => {
  const fixture = new ExtensionFixture(LIMITS);
  fixture.compute("a", "b");
  const ask = fixture.ask("rebalance");
  fixture.handle({ op: "retire", ask: -1, options: { workers: [B], remove: false }, stimulusId: "s" });
  fetched(fixture, "a");
  assertEquals([fixture.answers.get(ask), holders(fixture, "a")], [{ status: "OK" }, [A, B]]);
});

Deno.test("rebalance leaves an unfetchable result in place, moves the others, and reports why", () => {
  const fixture = new ExtensionFixture(LIMITS);
  fixture.compute("a", "b", "c", "d");
  const ask = fixture.ask("rebalance");
  const [keys, reason] = [["a" as Key], "too large"];
  const message = { op: "fetch-failed", worker: A, keys, reason, stimulus_id: "s" } as const;
  fixture.handle({ op: "worker-messages", worker: B, messages: [message] });
  assertEquals(fixture.answers.has(ask), false);
  fetched(fixture, "b");
  assertEquals(fixture.answers.get(ask), { status: "partial-fail", keys, reason });
  assertEquals([holders(fixture, "a"), holders(fixture, "b")], [[A], [B]]);
});

Deno.test("Copying a result is not abandoned because another result could not be fetched", () => {
  const fixture = new ExtensionFixture(LIMITS);
  fixture.compute("big", "small");
  const report = (message: WorkerStreamMessage) =>
    fixture.handle({ op: "worker-messages", worker: B, messages: [message] });
  fixture.ask("replicate", { keys: ["big"] });
  report({ op: "fetch-failed", worker: A, keys: ["big" as Key], reason: "too large", stimulus_id: "s" });
  const ask = fixture.ask("replicate", { keys: ["small"] });
  report({ op: "request-refresh-who-has", keys: ["small" as Key], stimulus_id: "s" }); // its holder was busy
  fixture.ask("replicate", { keys: ["big"] });
  report({ op: "fetch-failed", worker: A, keys: ["big" as Key], reason: "too large", stimulus_id: "s" });
  assertEquals(fixture.answers.get(ask), undefined);
  fetched(fixture, "small");
  assertEquals(holders(fixture, "small"), [A, B]);
});

/** Has workers report the memory of their processes. */
function report(fixture: ExtensionFixture, ...memory: readonly number[]): void {
  for (const [i, worker] of [A, B].entries()) {
    const metrics = { ...METRICS, memory: memory[i] ?? 0 };
    fixture.handle({ op: "heartbeat", ask: -1, worker, metrics, executing: {} });
  }
}

Deno.test("rebalance compares workers by the configured memory measure", () => {
  const moved = (measure: MemoryMeasure): number => {
    const fixture = new ExtensionFixture({ rebalance: { ...LIMITS.rebalance, measure } });
    fixture.compute("a", "b");
    report(fixture, 200, 900);
    fixture.commands.length = 0;
    fixture.ask("rebalance");
    return fixture.commands.length;
  };
  assertEquals((["managed", "process", "optimistic"] as const).map(moved), [1, 0, 0]);
});

Deno.test("MemoryManager drops the replica on the worker with the highest configured memory measure", () => {
  const left = (memoryMeasure: MemoryMeasure): string[] => {
    const fixture = new ExtensionFixture({ memoryMeasure });
    fixture.compute("x", "y");
    fixture.ask("replicate", { keys: ["x"] });
    fetched(fixture, "x");
    report(fixture, 200, 900);
    fixture.ask("amm_handler", { method: "run_once" });
    return holders(fixture, "x");
  };
  assertEquals([left("managed"), left("process"), left("optimistic")], [[B], [A], [A]]);
});

Deno.test("MemoryManager drops copies that no task needs", () => {
  const fixture = new ExtensionFixture();
  fixture.compute("x");
  fixture.ask("replicate", { keys: ["x"] });
  fetched(fixture, "x");
  assertEquals(fixture.answer("amm_handler", { method: "running" }), true);
  fixture.pass(1.9);
  assertEquals(holders(fixture, "x").length, 2);
  fixture.pass(0.1);
  assertEquals(holders(fixture, "x").length, 1);
  fixture.ask("amm_handler", { method: "stop" });
  fixture.ask("replicate", { keys: ["x"] });
  fixture.handle({
    op: "worker-messages",
    worker: holders(fixture, "x")[0] === A ? B : A,
    messages: [{ op: "add-keys", keys: ["x" as Key], stimulus_id: "s" }],
  });
  fixture.pass(10);
  assertEquals(holders(fixture, "x").length, 2);
  fixture.ask("amm_handler", { method: "run_once" });
  assertEquals(holders(fixture, "x").length, 1);
  fixture.send(ALICE, { op: "client-releases-keys", keys: ["x"] });
  assertEquals(fixture.machine.copied.size, 0);
});

Deno.test("MemoryManager drops copies of a value that was scattered to several workers, too", () => {
  const fixture = new ExtensionFixture();
  const given = { op: "update-data", who_has: { x: [A, B] }, nbytes: { x: 100 }, client: ALICE };
  fixture.send(ALICE, given);
  assertEquals(holders(fixture, "x").length, 2);
  fixture.pass(2);
  assertEquals(holders(fixture, "x").length, 1);
});

Deno.test("MemoryManager moves all results off a worker that is to be drained, and gives it no tasks", () => {
  const memoryManager = { start: true, interval: 2, reducesReplicas: true, emptied: [A] };
  const fixture = new ExtensionFixture({ memoryManager });
  fixture.compute("x");
  fixture.pass(2);
  fixture.pass(0);
  assertEquals(fixture.commands.slice(-2), [`${A} worker-status-change `, `${B} acquire-replicas x`]);
  fetched(fixture, "x");
  fixture.pass(2);
  assertEquals([...fixture.machine.features.retirements].length, 0);
  const graph = updateGraph(["a", "b", "c"].map((key) => [key]));
  fixture.handle({ op: "client-messages", client: ALICE, messages: [graph] });
  assertEquals(fixture.machine.workers.get(A)?.processing.size, 0);
  fixture.handle({ op: "remove-worker", worker: A, stimulusId: "gone" });
  assertEquals(holders(fixture, "x"), [B]);
});

Deno.test("MemoryManager does not drain the only worker", () => {
  const memoryManager = { start: true, interval: 2, reducesReplicas: false, emptied: [A, B] };
  const fixture = new ExtensionFixture({ memoryManager });
  fixture.pass(2);
  fixture.pass(2);
  assertEquals([A, B].map((worker) => fixture.machine.workers.get(worker)?.status), [
    "closing_gracefully",
    "running",
  ]);
});

Deno.test("Copying stops waiting for a worker that was retired", () => {
  const fixture = new ExtensionFixture();
  fixture.compute("x");
  const ask = fixture.ask("replicate", { keys: ["x"] });
  fixture.handle({ op: "retire", ask: 1000, options: { workers: [B] }, stimulusId: "r" });
  assertEquals(fixture.machine.workers.has(B), false);
  fixture.pass(2);
  assertEquals(fixture.answers.get(ask), null);
});

Deno.test("Copying times out on time although the clock was set back", () => {
  const fixture = new ExtensionFixture();
  fixture.compute("x");
  const ask = fixture.ask("replicate", { keys: ["x"] });
  fixture.pass(-500);
  for (let i = 0; i < 16; i++) fixture.pass(2);
  assertEquals(fixture.answers.get(ask), { status: "partial-fail", keys: ["x"], reason: LATE });
});

Deno.test("replicate spreads replicas evenly, without comparing all workers for each", () => {
  const fixture = new ExtensionFixture();
  const keys = Array.from({ length: 50 }, (_, i) => `x${i}`);
  fixture.compute(...keys);
  let reads = 0;
  for (let i = 0; i < 100; i++) {
    const address = `tls://10.0.1.${i}:1` as Address;
    fixture.addWorker(address);
    Object.defineProperty(fixture.machine.workers.get(address), "nbytes", { get: () => (reads++, 0) });
  }
  fixture.commands.length = 0;
  reads = 0;
  fixture.ask("replicate", { keys, n: 3 });
  assertEquals(fixture.commands.length, 100);
  assert(reads < 1000, `What workers hold was read ${reads} times`);
});

/** Worker A holds many values, which are to be copied to B. Returns their keys and the request id. */
function replicateMany(fixture: ExtensionFixture, length: number): [string[], number] {
  const keys = Array.from({ length }, (_, i) => `x${i}`);
  hold(fixture, A, keys, 1);
  return [keys, fixture.ask("replicate", { keys })];
}

Deno.test("Copying and retirement retry less often when many replicas are missing", () => {
  for (const isRetired of [false, true]) {
    const fixture = new ExtensionFixture();
    const [, ask] = replicateMany(fixture, COPIES_PER_RENEWAL + 1);
    if (isRetired) {
      fixture.handle({ op: "forget", ask });
      fixture.handle({ op: "retire", ask: 1000, options: { workers: [A] }, stimulusId: "s" });
    }
    const asked = [1, 2, 3].map(() => {
      fixture.commands.length = 0;
      fixture.pass(2);
      return fixture.commands.length;
    });
    assertEquals(asked, [0, 1, 0]);
  }
});

Deno.test("Copying many results checks only those whose replicas have arrived", () => {
  const fixture = new ExtensionFixture();
  const [keys, ask] = replicateMany(fixture, 2000);
  let looks = 0;
  for (const key of keys.slice(1)) {
    const ts = fixture.machine.tasks.get(key as Key) as TaskState;
    Object.defineProperty(ts, "state", { get: () => (looks++, State.MEMORY) });
  }
  fixture.handle();
  const byValidation = looks;
  fetched(fixture, "x0");
  assertEquals(looks, 2 * byValidation);
  fetched(fixture, ...keys.slice(1));
  assertEquals(fixture.answers.get(ask), null);
});

Deno.test("Copying does not scan all receivers for each replica that arrives", () => {
  const fixture = new ExtensionFixture();
  const workers = Array.from({ length: 100 }, (_, i) => `tls://10.0.1.${i}:1` as Address);
  for (const address of workers) fixture.addWorker(address);
  const [keys, ask] = replicateMany(fixture, 20);
  const reports = [B, ...workers].map((worker) => {
    const message = { op: "add-keys", keys: keys as Key[], stimulus_id: "s" } as const;
    return { op: "worker-messages", worker, messages: [message] } as const;
  });
  let looks = 0;
  for (const address of workers) {
    Object.defineProperty(fixture.machine.workers.get(address), "address", { get: () => (looks++, address) });
  }
  fixture.state.handle(reports.slice(0, 1), fixture.now); // skips validation, which scans everything
  assertEquals(looks, 0);
  fixture.handle(...reports.slice(1));
  assertEquals(fixture.answers.get(ask), null);
});

Deno.test("A retirement does not count released results among the copies that it waits for", () => {
  const fixture = new ExtensionFixture();
  const [keys, ask] = replicateMany(fixture, COPIES_PER_RENEWAL + 1);
  fixture.handle({ op: "forget", ask });
  fixture.handle({ op: "retire", ask: 1000, options: { workers: [A] }, stimulusId: "s" });
  fixture.send(ALICE, { op: "client-releases-keys", keys: keys.slice(1), client: ALICE });
  fixture.commands.length = 0;
  fixture.pass(2);
  assertEquals(fixture.commands, [`${B} acquire-replicas x0`]);
});

Deno.test("MemoryManager keeps a replica on a worker that stays, whichever workers use the result", () => {
  for (const isUsed of [true, false]) {
    const fixture = new ExtensionFixture();
    fixture.send(ALICE, { op: "update-data", who_has: { x: [A] }, nbytes: { x: 1 }, client: ALICE });
    if (isUsed) {
      fixture.handle({ op: "client-messages", client: ALICE, messages: [updateGraph([["y", ["x"]]])] });
    } else fixture.send(ALICE, { op: "update-data", who_has: { z: [B] }, nbytes: { z: 9 }, client: ALICE });
    fixture.handle({ op: "retire", ask: 1000, options: { workers: [A], remove: false }, stimulusId: "s" });
    fetched(fixture, "x");
    const paused = { op: "worker-status-change", status: "paused", stimulus_id: "s" } as const;
    if (!isUsed) fixture.handle({ op: "worker-messages", worker: B, messages: [paused] });
    fixture.answer("amm_handler", { method: "run_once" });
    assertEquals(holders(fixture, "x"), isUsed ? [A, B] : [B]);
  }
});

/** A worker holds values of this size. */
function hold(fixture: ExtensionFixture, worker: Address, keys: readonly string[], nbytes: number): void {
  const each = (value: unknown) => Object.fromEntries(keys.map((key) => [key, value]));
  fixture.send(ALICE, { op: "update-data", who_has: each([worker]), nbytes: each(nbytes), client: ALICE });
}

Deno.test("rebalance relieves all full workers equally if the recipients lack room for everything", () => {
  const fixture = new ExtensionFixture({ rebalance: { ...LIMITS.rebalance, recipientMax: 0.1 } });
  const [taker, tooFull] = ["tls://10.0.1.1:1", "tls://10.0.1.2:1"] as [Address, Address];
  for (const address of [taker, tooFull]) fixture.addWorker(address);
  for (const [worker, length] of [[A, 9], [B, 9], [tooFull, 1]] as const) {
    hold(fixture, worker, Array.from({ length }, (_, i) => `${worker}-${i}`), 100);
  }
  fixture.ask("rebalance");
  const moved = fixture.commands.flatMap((command) => command.split(" ").slice(2));
  assertEquals([A, B].map((worker) => moved.filter((key) => key.startsWith(worker)).length), [2, 2]);
});

Deno.test("Copying has a longer timeout for a large result", () => {
  const fixture = new ExtensionFixture();
  hold(fixture, A, ["x", "y"], 100e6);
  const ask = fixture.ask("replicate", { keys: ["x", "y"] });
  for (let i = 0; i < 60; i++) fixture.pass(2);
  fetched(fixture, "x");
  for (let i = 0; i < 64; i++) fixture.pass(2);
  assertEquals(fixture.answers.has(ask), false);
  fixture.pass(2);
  const reason = LATE.replace("30 s", "130 s");
  assertEquals(fixture.answers.get(ask), { status: "partial-fail", keys: ["y"], reason });
});

Deno.test("replicate counts the pending replicas of other requests until those requests end", () => {
  const fixture = new ExtensionFixture();
  const other = "tls://10.0.1.1:1" as Address;
  fixture.addWorker(other);
  hold(fixture, A, ["a", "b", "c", "d"], 100);
  const replicate = (key: string) => fixture.ask("replicate", { keys: [key], n: 2 });
  const receivers = () => fixture.commands.splice(0).map((command) => command.split(" ")[0]);
  const [, ask] = [replicate("a"), replicate("b")];
  assertEquals(receivers(), [B, other]);
  fixture.handle({ op: "forget", ask });
  replicate("c");
  assertEquals(receivers(), [other]);
  fetched(fixture, "a");
  replicate("d");
  assertEquals(receivers(), [B], "a copy that has come counts once");
});

Deno.test("replicate makes no more replicas for identical concurrent requests than for one", () => {
  const fixture = new ExtensionFixture();
  fixture.addWorker("tls://10.0.1.1:1" as Address);
  hold(fixture, A, ["x"], 100);
  const asks = [1, 2, 3].map(() => fixture.ask("replicate", { keys: ["x"], n: 2 }));
  assertEquals(new Set(fixture.commands), new Set([`${B} acquire-replicas x`]));
  fetched(fixture, "x");
  assertEquals(asks.map((ask) => fixture.answers.get(ask)), [null, null, null]);
});

Deno.test("replicate does not count a result that is only being moved as an additional replica", () => {
  const fixture = new ExtensionFixture(LIMITS);
  const other = "tls://10.0.1.1:1" as Address;
  fixture.addWorker(other);
  hold(fixture, A, ["x"], 100);
  hold(fixture, A, ["y"], 500);
  hold(fixture, B, ["z"], 10);
  fixture.ask("rebalance", { keys: ["x"], workers: [A, B] });
  const ask = fixture.ask("replicate", { keys: ["x"], n: 2 });
  fetched(fixture, "x");
  const message = { op: "add-keys", keys: ["x" as Key], stimulus_id: "s" } as const;
  fixture.handle({ op: "worker-messages", worker: other, messages: [message] });
  assertEquals([holders(fixture, "x").sort(), fixture.answers.get(ask)], [[B, other], null]);
});

Deno.test("rebalance moves no result in parts to a Python worker, which can't read it", () => {
  const fixture = new ExtensionFixture(LIMITS);
  const python = "tls://10.0.0.9:1" as Address;
  fixture.compute("a", "b", "c", "d");
  fixture.addWorker(python, { runtime: "python" });
  for (const key of ["a", "b", "c"]) (fixture.machine.tasks.get(key as Key) as TaskState).parts = [[1, 1, 1]];
  fixture.commands.length = 0;
  fixture.ask("rebalance", { workers: [A, python] });
  assertEquals(fixture.commands, [`${python} acquire-replicas d`]);
});
