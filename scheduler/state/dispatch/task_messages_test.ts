import { assertEquals } from "@std/assert";
import { programOf } from "../../../protocol/messages/types/programs.ts";
import type { Address, ClientId, Key } from "../../../protocol/messages/types/field_validators.ts";
import { inputsOf } from "../../../protocol/messages/streams/scheduler_to_worker.ts";
import { A, ALICE, B, keys, SchedulerFixture } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { taskErred, updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";

Deno.test("compute-task has all that a worker needs to run a task, including the attempt number", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["x"]]));
  fixture.finish("x", 100);
  fixture.addWorker(B);
  const graph = updateGraph([["y", ["x"], "g"]], { workers: [B], retries: 1, priority: 4 });
  const { toWorker } = fixture.state.handle(
    [{ op: "client-messages", client: ALICE, messages: [graph] }],
    5000,
  );
  const task = {
    op: "compute-task",
    key: "y" as Key,
    run_id: 2,
    priority: [-4, 2, 0],
    stimulus_id: "update-graph-2",
    who_has: {},
    nbytes: {},
    inputs: [["x" as Key, 100, [A]]],
    run_spec: ["g" as never, new Uint8Array(), [["x" as Key, 0]]],
    resource_restrictions: null,
    actor: false,
    annotations: { workers: [B], retries: 1, priority: 4 },
    span_id: null,
    inline_result: true,
    program: programOf(ALICE),
  } as const;
  assertEquals(Object.fromEntries(toWorker)[B]?.at(-1), task);
  const again = fixture.state.handle(
    [{ op: "worker-messages", worker: B, messages: [taskErred("y", 2)] }],
    5001,
  );
  const sent = Object.fromEntries(again.toWorker)[B]?.at(-1);
  assertEquals(sent, { ...task, run_id: 3, stimulus_id: "erred-y", attempt: 2 });
});

Deno.test("A worker is told all holders of an input only if it has to fetch it", () => {
  const fixture = new SchedulerFixture();
  const holders = [...Array.from({ length: 30 }, (_, i) => `tls://10.0.1.${i}:1` as Address), A];
  for (const address of [...holders, B]) fixture.addWorker(address);
  const x = "x" as Key;
  fixture.client(ALICE, { op: "update-data", who_has: { [x]: holders }, nbytes: { [x]: 1 }, client: ALICE });
  // In one batch, before the memory manager drops the spare copies.
  const messages = [A, B].map((worker, i) => updateGraph([[`y${i}`, ["x"]]], { workers: [worker] }));
  const { toWorker } = fixture.state.handle(
    [{ op: "client-messages", client: ALICE, messages }],
    fixture.now,
  );
  const told = [A, B].map((worker) => {
    const task = Object.fromEntries(toWorker)[worker]?.find((command) => command.op === "compute-task");
    return task && inputsOf(task)[0]?.[2];
  });
  assertEquals(told, [holders.slice(0, 8), holders]);
});

Deno.test("A client gets the path from the failed task to the one that it wanted, at most ten steps long", () => {
  for (const length of [1, 2, 10, 11, 14]) {
    const fixture = new SchedulerFixture();
    fixture.addWorker(A);
    const names = Array.from({ length }, (_, i) => `t${i}`);
    fixture.client(ALICE, updateGraph(names.map((name, i) => [name, i === 0 ? [] : [`t${i - 1}`]] as const)));
    const runId = fixture.state.tasks.get("t0" as Key)?.runId ?? -1;
    fixture.state.handleWorkerMessage(A, taskErred("t0", runId), fixture.now++);
    const reports = fixture.state.takeOutbox().toClient.get(ALICE) ?? [];
    const last = reports.find((report) => report.op === "task-erred" && report.key === names.at(-1));
    const path = length <= 10 ? names : ["t0", ...names.slice(-10)];
    assertEquals(last?.op === "task-erred" && last.blame?.path, keys(...path));
  }
});

Deno.test("Clients that want a result with copies are sent to different holders, of the first one's language", () => {
  const fixture = new SchedulerFixture();
  const python = "tls://10.0.0.9:1" as Address;
  for (const address of [A, B]) fixture.addWorker(address);
  const info = { address: python, status: "running", nthreads: 1, name: python, memory_limit: null } as const;
  fixture.state.addWorker({ ...info, runtime: "python" }, fixture.now);
  fixture.give(A, "x");
  for (const address of [python, B]) fixture.copy(address, "x");
  const told = (client: ClientId) => {
    fixture.state.handleClientMessage(client, { op: "client-desires-keys", keys: keys("x") }, fixture.now);
    const reports = fixture.state.takeOutbox().toClient.get(client) ?? [];
    return reports.flatMap((report) => report.op === "key-in-memory" ? report.workers ?? [] : []);
  };
  const clients = Array.from({ length: 20 }, (_, i) => `client-${i}` as ClientId);
  for (const client of clients) fixture.state.addClient(client, fixture.now);
  const orders = clients.map(told);
  assertEquals(new Set(orders.map(([first]) => first)), new Set([A, B]));
  for (const order of orders) assertEquals(order.toSorted(), [A, B, python]);
  assertEquals(clients.map(told), orders, "another order would be news to a client");
  (fixture.state.tasks.get("x" as Key) as { isActor: boolean }).isActor = true;
  assertEquals(new Set(clients.map((client) => told(client)[0])), new Set([A]), "an actor is on the first");
});
