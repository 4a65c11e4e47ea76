import { assert, assertEquals } from "@std/assert";
import type { ClientStreamMessage } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import type { Address, ClientId, Key } from "../../../protocol/messages/types/field_validators.ts";
import {
  A,
  ALICE,
  B,
  BOB,
  keys,
  SchedulerFixture,
} from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { pythonGraph, updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";
import { FREED_SECONDS } from "../dispatch/worker_accounting.ts";
import { machineOf } from "../scheduler_state.ts";

function given(key: string, workers: readonly Address[], client: ClientId = ALICE): ClientStreamMessage {
  return { op: "update-data", who_has: { [key]: workers }, nbytes: { [key]: 100 }, client };
}

function started(): SchedulerFixture {
  const s = new SchedulerFixture();
  s.addWorker(A);
  s.addWorker(B);
  s.flush();
  return s;
}

Deno.test("updateData registers a value as a task in memory, and notifies the clients that want it", () => {
  const s = started();
  assertEquals(s.client(ALICE, given("x", [A])), ["alice key-in-memory x"]);
  assertEquals([s.stateOf("x"), s.state.workers.get(A)?.nbytes], ["memory", 100]);
  assertEquals(s.client(BOB, given("x", [B], BOB)), ["alice key-in-memory x", "bob key-in-memory x"]);
  assertEquals([...s.state.view.tasks.whoHas(keys("x")).values()], [[A, B]]);
});

Deno.test("updateData: tasks run on a value, which is freed when nobody needs it", () => {
  const s = started();
  s.client(ALICE, given("x", [A]));
  s.client(ALICE, updateGraph([["y", ["x"]]]));
  assertEquals(s.state.tasks.get("y" as Key)?.processingOn?.address, A);
  s.finish("y");
  assertEquals(s.client(ALICE, { op: "client-releases-keys", keys: keys("x") }), [`${A} free-keys x`]);
  assertEquals(s.stateOf("y"), "memory");
  s.client(ALICE, { op: "client-releases-keys", keys: keys("y") });
  assertEquals(
    [s.state.tasks.size, [...s.state.groups.values()].filter((group) => group.taskCount > 0)],
    [0, []],
  );
});

Deno.test("updateData: a lost value is cancelled, with all tasks that wait for it", () => {
  const s = started();
  s.client(ALICE, given("x", [A]));
  s.client(ALICE, updateGraph([["y", ["x"]], ["z", ["y"]]]));
  const said = s.removeWorker(A).filter((line) => line.startsWith("alice"));
  assertEquals(said, [
    `alice cancelled-keys x: lost: worker "${A}" had the only copy of this scattered value`,
    `alice cancelled-keys y z: its input "x" is lost: it was a scattered value, and worker "${A}" had the only copy`,
  ]);
  assertEquals(s.state.tasks.size, 0);
  assertEquals(s.client(ALICE, updateGraph([["later", ["x"]]])), [
    `alice cancelled-keys later: its input "x" is lost: it was a scattered value, and worker "${A}" had the only copy`,
  ]);
});

Deno.test("updateData: a result survives the loss of its input value, until it is lost itself", () => {
  const s = started();
  s.client(ALICE, given("x", [A]));
  s.client(ALICE, updateGraph([["y", ["x"]]]));
  s.finish("y");
  s.copy(B, "y");
  assertEquals(s.removeWorker(A).filter((line) => line.startsWith("alice")).length, 1);
  assertEquals([s.stateOf("x"), s.stateOf("y")], ["unknown", "memory"]);
  assertEquals(s.removeWorker(B).filter((line) => line.startsWith("alice")), [
    "alice lost-data y",
    `alice cancelled-keys y: its input "x" is lost: it was a scattered value, and worker "${A}" had the only copy`,
  ]);
});

Deno.test("updateData ignores holders that have left, and cancels the key if none remains", () => {
  const s = started();
  const gone = "tls://10.0.0.9:9" as Address;
  assertEquals(s.client(ALICE, given("x", [gone])), [
    "alice cancelled-keys x: lost: each worker that received this scattered value has left, or was told to free it",
  ]);
  s.client(ALICE, given("x", [A]));
  assertEquals(s.client(BOB, given("x", [gone], BOB)), ["bob key-in-memory x"]);
});

Deno.test("updateData trusts a worker that reports no count of free orders, if none is unconfirmed", () => {
  const s = started();
  s.client(ALICE, given("x", [A]));
  s.client(ALICE, { op: "client-releases-keys", keys: keys("x") });
  const [order = ""] = s.state.workers.get(A)?.freeing.get("x" as Key)?.unconfirmed ?? [];
  const lost = "lost: each worker that received this scattered value has left, or was told to free it";
  assertEquals(s.client(ALICE, given("x", [A])), [`alice cancelled-keys x: ${lost}`]);
  s.worker(A, { op: "release-worker-data", key: "x" as Key, stimulus_id: order });
  assertEquals(s.client(ALICE, given("x", [A])), ["alice key-in-memory x"]);
});

Deno.test("updateData does not replace a task that computes its own result", () => {
  const s = started();
  s.client(ALICE, updateGraph([["x"]]));
  const on = s.state.tasks.get("x" as Key)?.processingOn?.address;
  const other = on === A ? B : A;
  assertEquals(s.client(BOB, given("x", [other], BOB)), [`${other} remove-replicas x`]);
  assertEquals(s.client(BOB, given("x", [on ?? A], BOB)), [], "it will have the result");
  assertEquals(s.finish("x").filter((line) => line.startsWith("bob")), ["bob key-in-memory x"]);
});

Deno.test("updateData: a value that arrived before a free order is cancelled, and scattered again", () => {
  const s = started();
  const give = (frees: number) =>
    s.client(ALICE, { ...given("x", [A]), frees: { [A]: frees } } as ClientStreamMessage);
  const release = () => s.client(ALICE, { op: "client-releases-keys", keys: keys("x") });
  give(0);
  assertEquals(release(), [`${A} free-keys x`]);
  const lost = "lost: each worker that received this scattered value has left, or was told to free it";
  assertEquals(give(0), [`alice cancelled-keys x: ${lost}`], "the order reached the worker later");
  assertEquals(give(1), ["alice key-in-memory x"]);
});

Deno.test("updateData assumes a kilobyte for a value of unknown size, and counts free orders per key", () => {
  const s = started();
  const give = (frees: number) => {
    const message = { ...given("x", [A]), nbytes: {}, frees: { [A]: frees } };
    return s.client(ALICE, message as unknown as ClientStreamMessage).length;
  };
  const release = () => s.client(ALICE, { op: "client-releases-keys", keys: keys("x") });
  give(0);
  assertEquals(s.state.workers.get(A)?.nbytes, 1024);
  release();
  give(1);
  release();
  give(1);
  assertEquals(s.stateOf("x"), "unknown", "the second order reaches the worker later");
  give(2);
  assertEquals(s.stateOf("x"), "memory");
});

Deno.test("updateData computes a released task, and refuses a value in its place", () => {
  const s = started();
  s.client(ALICE, updateGraph([["x"], ["y", ["x"]]], { workers: [A] }));
  s.client(ALICE, { op: "client-releases-keys", keys: keys("x") });
  for (const key of ["x", "y"]) s.finish(key);
  assertEquals(s.stateOf("x"), "released");
  assertEquals(s.client(BOB, given("x", [B], BOB)).toSorted(), [
    `${A} compute-task x`,
    `${B} remove-replicas x`,
  ]);
});

Deno.test("updateData: a worker's report of freeing a value does not apply to one scattered to it since", () => {
  const s = started();
  s.client(ALICE, given("x", [A]));
  s.client(ALICE, { op: "client-releases-keys", keys: keys("x") });
  const [freed] = s.state.workers.get(A)?.freeing.get("x" as Key)?.unconfirmed ?? [];
  s.client(BOB, { ...given("x", [A], BOB), frees: { [A]: 1 } } as ClientStreamMessage);
  const gone = { op: "release-worker-data", key: "x" as Key } as const;
  assertEquals(s.worker(A, { ...gone, stimulus_id: freed ?? "" }), []);
  assertEquals(s.stateOf("x"), "memory");
  s.worker(A, { ...gone, stimulus_id: "another" });
  assertEquals(s.stateOf("x"), "unknown");
  const unconfirmed = () => s.state.workers.get(A)?.freeing.get("x" as Key)?.unconfirmed;
  s.client(BOB, { ...given("x", [A], BOB), frees: { [A]: 9 } } as ClientStreamMessage);
  s.client(BOB, { op: "client-releases-keys", keys: keys("x") });
  const waiting = unconfirmed()?.length;
  s.worker(A, { ...gone, stimulus_id: "a third" });
  assertEquals([waiting, unconfirmed()?.length], [1, 1], "it is still to be confirmed");
});

Deno.test("updateData refuses a value that is freed because its worker was still fetching an earlier one", () => {
  const s = started();
  const give = (frees: number) =>
    s.client(ALICE, { ...given("x", [A]), frees: { [A]: frees } } as ClientStreamMessage);
  const asked = s.worker(A, { op: "request-refresh-who-has", keys: keys("x"), stimulus_id: "r" });
  assertEquals(asked, [`${A} free-keys x`]);
  give(0);
  assertEquals(s.stateOf("x"), "unknown");
  assertEquals(give(1), ["alice key-in-memory x"]);
});

Deno.test("A worker's report of fetching a value is ignored while a free order for it is pending", () => {
  const s = started();
  const holders = () => s.state.view.tasks.whoHas(keys("x")).get("x" as Key);
  const fetched = (id: string) => s.worker(B, { op: "add-keys", keys: keys("x"), stimulus_id: id });
  const freed = () => {
    const id = s.state.workers.get(B)?.freeing.get("x" as Key)?.unconfirmed.at(-1) ?? "";
    return () => s.worker(B, { op: "release-worker-data", key: "x" as Key, stimulus_id: id });
  };
  s.client(ALICE, given("x", [B]));
  s.client(ALICE, { op: "client-releases-keys", keys: keys("x") });
  const confirm = freed();
  s.client(ALICE, given("x", [A]));
  s.client(ALICE, updateGraph([["y", ["x"]]], { workers: [B] }));
  fetched("before the order");
  confirm();
  assertEquals(holders(), [A]);
  fetched("after it"); // it is told to drop this one, too: the two can't be told apart
  freed()();
  fetched("again");
  assertEquals(holders(), [A, B], "an order that found nothing to free is not waited for");
});

Deno.test("A worker with a doubtful replica is asked for its count of free orders, so that its next one counts", () => {
  const s = started();
  s.client(ALICE, given("x", [B]));
  s.client(ALICE, { op: "client-releases-keys", keys: keys("x") });
  s.client(ALICE, given("x", [A]));
  s.client(ALICE, updateGraph([["y", ["x"]]], { workers: [B] }));
  const fetched = { op: "add-keys", keys: keys("x"), stimulus_id: "fetched" } as const;
  const { toWorker } = s.state.handle([{ op: "worker-messages", worker: B, messages: [fetched] }], s.now);
  const asked = toWorker[0]?.[1].at(-1);
  assert(asked?.op === "steal-request");
  s.worker(B, { ...asked, op: "steal-response", state: null }); // the last order found nothing to free
  s.worker(B, fetched);
  assertEquals(s.state.view.tasks.whoHas(keys("x")).get("x" as Key), [A, B]);
});

Deno.test("A worker loses a computed result when it confirms a free order from when the key was unknown", () => {
  const s = started();
  s.worker(B, { op: "request-refresh-who-has", keys: keys("x"), stimulus_id: "r" });
  const [order = ""] = s.state.workers.get(B)?.freeing.get("x" as Key)?.unconfirmed ?? [];
  s.client(ALICE, updateGraph([["x"]], { workers: [A] }));
  s.finish("x");
  s.client(ALICE, updateGraph([["y", ["x"]]], { workers: [B] }));
  s.worker(B, { op: "add-keys", keys: keys("x"), stimulus_id: "before the order" });
  s.worker(B, { op: "release-worker-data", key: "x" as Key, stimulus_id: order });
  assertEquals(s.state.view.tasks.whoHas(keys("x")).get("x" as Key), [A]);
});

Deno.test("checkData has a worker free unregistered values, and registers none of them", () => {
  const s = started();
  s.client(ALICE, given("own", [A]));
  s.client(ALICE, given("other", [B]));
  s.client(ALICE, updateGraph([["task"]]));
  const check = () =>
    s.worker(A, { op: "check-data", keys: keys("own", "other", "task", "x"), stimulus_id: "c" });
  assertEquals(check(), [`${A} free-keys other x`]);
  assertEquals(check(), [], "it was told already");
  assertEquals([...s.state.view.tasks.whoHas(keys("own", "other")).values()], [[A], [B]]);
});

Deno.test("updateData refuses a value that was freed as unregistered, however late it is registered", () => {
  const s = started();
  const give = (frees: number) =>
    s.client(ALICE, { ...given("x", [A]), frees: { [A]: frees } } as ClientStreamMessage);
  s.worker(A, { op: "check-data", keys: keys("x"), stimulus_id: "c" });
  give(0);
  assertEquals(s.stateOf("x"), "unknown");
  s.now += FREED_SECONDS + 1;
  s.worker(A, { op: "check-data", keys: [], stimulus_id: "c" });
  assertEquals(s.state.workers.get(A)?.freeing.size, 0);
  assertEquals(
    [s.state.view.workers.willFree(A, "x" as Key, 0), s.state.view.workers.wasToldToFree(A, "x" as Key)],
    [true, false],
  );
  assertEquals([give(0)[0], s.stateOf("x")], [`${A} free-keys x`, "unknown"]);
  assertEquals(give(2), ["alice key-in-memory x"]);
});

Deno.test("updateData relinks results to a value that is scattered again, without walking their dependents", () => {
  const s = started();
  const chain = updateGraph([["y", ["x"]], ["z", ["x", "y"]]]);
  s.client(ALICE, given("x", [A]));
  s.client(ALICE, chain);
  for (const key of ["y", "z"]) s.finish(key);
  s.client(ALICE, updateGraph([["last", ["z"]]]));
  s.finish("last");
  s.client(ALICE, { op: "client-releases-keys", keys: keys("x") });
  s.client(ALICE, { ...given("x", [A]), frees: { [A]: 1 } } as ClientStreamMessage);
  const { tasks } = machineOf(s.state);
  const last = tasks.get("last" as Key);
  assert(last);
  let looks = 0;
  const { dependents } = last;
  Object.defineProperty(last, "dependents", { get: () => (looks++, dependents) });
  s.client(ALICE, updateGraph([["y", ["x"]]]));
  const byChecks = looks;
  s.client(ALICE, updateGraph([["y", ["x"]]]));
  assertEquals(looks, 2 * byChecks, "as many looks as if nothing is to be linked");
  s.client(ALICE, chain);
  assertEquals([looks, tasks.get("x" as Key)?.dependents.size], [3 * byChecks, 2]);
});

/** Two workers of Python; the first holds the value "x". */
function heldByPython(): SchedulerFixture {
  const s = new SchedulerFixture();
  for (const address of [A, B]) {
    const worker = { address, name: address, status: "running", nthreads: 1, memory_limit: null } as const;
    s.state.addWorker({ ...worker, runtime: "python" }, s.now++);
  }
  s.client(ALICE, given("x", [A]));
  return s;
}

Deno.test("A free order that a Python worker has processed is not awaited, though it found nothing to free", () => {
  const s = heldByPython();
  const release = { op: "client-releases-keys", keys: keys("x") } as const;
  const { toWorker } = s.state.handle([{ op: "client-messages", client: ALICE, messages: [release] }], s.now);
  const asked = toWorker[0]?.[1].at(-1);
  assert(asked?.op === "steal-request");
  s.client(ALICE, given("x", [A]));
  assertEquals(s.stateOf("x"), "unknown");
  s.worker(A, { ...asked, op: "steal-response", state: null });
  assertEquals(s.client(ALICE, given("x", [A])), ["alice key-in-memory x"]);
});

Deno.test("A Python worker does not count as a holder of a value until it has dropped its earlier replica", () => {
  const s = heldByPython();
  const holders = () => s.state.view.tasks.whoHas(keys("x")).get("x" as Key);
  const [order] = s.worker(B, { op: "add-keys", keys: keys("x"), stimulus_id: "late" });
  assertEquals(order, `${B} remove-replicas x`);
  s.client(ALICE, given("x", [B]));
  assertEquals([holders(), s.state.view.workers.wasToldToFree(B, "x" as Key)], [[A], true]);
  s.worker(B, { op: "release-worker-data", key: "x" as Key, stimulus_id: "late" });
  s.client(ALICE, given("x", [B]));
  assertEquals(holders(), [A, B]);
});

Deno.test("A Python worker's report of a fetch before a free order is ignored, and the order is not repeated", () => {
  for (const tasks of [[], ["y"]]) {
    const s = heldByPython();
    const holders = () => s.state.view.tasks.whoHas(keys("x")).get("x" as Key);
    s.client(ALICE, given("x", [B]));
    s.client(ALICE, { op: "client-releases-keys", keys: keys("x") });
    const [order = ""] = s.state.workers.get(B)?.freeing.get("x" as Key)?.unconfirmed ?? [];
    s.client(ALICE, { ...given("x", [A]), frees: { [A]: 1 } } as ClientStreamMessage);
    const messages = tasks.map((key) => pythonGraph([[key, ["x"], { workers: [B] }]], [key]));
    s.state.handle([{ op: "client-messages", client: ALICE, messages }], s.now++);
    s.flush();
    assertEquals(s.worker(B, { op: "add-keys", keys: keys("x"), stimulus_id: "before the order" }), []);
    s.worker(B, { op: "release-worker-data", key: "x" as Key, stimulus_id: order });
    assertEquals(holders(), [A]);
    s.client(ALICE, given("x", [B]));
    assertEquals(holders(), [A, B]);
  }
});

Deno.test("A free order is awaited from a Python worker that failed to find the key", () => {
  const s = heldByPython();
  s.worker(B, { op: "request-refresh-who-has", keys: keys("y"), stimulus_id: "r" });
  s.client(ALICE, given("y", [B]));
  assertEquals(s.stateOf("y"), "unknown");
});

Deno.test("A Python worker that receives a value while it fetches it is not told to drop it", () => {
  for (const key of ["x", "unknown"]) {
    for (const id of ["update-data-1.5", "gather-1.5"]) {
      const s = heldByPython();
      assertEquals(s.worker(B, { op: "add-keys", keys: keys(key), stimulus_id: id }), []);
      s.client(ALICE, given(key, [B]));
      assertEquals(s.state.view.tasks.whoHas(keys(key)).get(key as Key)?.includes(B), true);
    }
  }
  const fetched = { op: "add-keys", keys: keys("unknown"), stimulus_id: "gather-dep-success-1.5" } as const;
  assertEquals(heldByPython().worker(B, fetched)[0]?.includes("remove-replicas"), true);
});
