import { assert, assertEquals } from "@std/assert";
import type { Address, ClientId, Key } from "../../../protocol/messages/types/field_validators.ts";
import {
  A,
  ALICE,
  B,
  BOB,
  keys,
  METRICS,
  SchedulerFixture,
} from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";
import { machineOf } from "../scheduler_state.ts";
import type { WorkerInfo } from "../model/records/worker_state.ts";

const NOBODY = "tls://10.0.0.9:9" as Address;

/** Two workers, of which A holds x and runs z, and B runs y; Bob wants x, too. */
function busyCluster(): SchedulerFixture {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A, 2, "running", "ay");
  fixture.state.addWorker({
    address: B,
    status: "running",
    nthreads: 3,
    name: "bee",
    memory_limit: 1000,
    resources: { GPU: 2 },
    local_directory: "/tmp/b",
    services: { dashboard: 8787 },
    nanny: "tls://10.0.0.2:1" as Address,
    metrics: METRICS,
  }, fixture.now = 2000);
  fixture.client(ALICE, updateGraph([["x"]], { workers: [A], retries: 2, priority: 5 }));
  fixture.finish("x", 100);
  fixture.client(BOB, { op: "client-desires-keys", keys: keys("x") });
  fixture.client(ALICE, updateGraph([["y", ["x"], "g"]], { workers: [B] }));
  fixture.client(ALICE, updateGraph([["z", ["x"], "g"]], { workers: [A] }));
  return fixture;
}

Deno.test("SchedulerState answers queries about the results and tasks of workers", () => {
  const { state } = busyCluster();
  assertEquals(
    [state.view.workers.count, state.view.workers.totalNthreads, state.view.workers.totalMemory],
    [2, 5, 1000],
  );
  assertEquals(new Map(state.view.workers.ncores()), new Map([[A, 2], [B, 3]]));
  assertEquals([state.view.workers.has(A), state.view.workers.has(NOBODY)], [true, false]);
  assertEquals([state.view.clients.has(ALICE), state.view.clients.has("eve" as ClientId)], [true, false]);
  assertEquals(
    new Map(state.view.tasks.whoHas()),
    new Map(Object.entries({ x: [A], y: [], z: [] })) as Map<Key, Address[]>,
  );
  assertEquals(
    new Map(state.view.tasks.whoHas(keys("x", "no"))),
    new Map([["x" as Key, [A]], ["no" as Key, []]]),
  );
  assertEquals(state.view.tasks.whoHas(null).size, 3);
  assertEquals(new Map(state.view.workers.hasWhat()), new Map([[A, keys("x")], [B, []]]));
  assertEquals(new Map(state.view.workers.hasWhat([A, NOBODY])), new Map([[A, keys("x")], [NOBODY, []]]));
  assertEquals(new Map(state.view.workers.processing()), new Map([[A, keys("z")], [B, keys("y")]]));
  assertEquals(new Map(state.view.workers.processing([B, NOBODY])), new Map([[B, keys("y")], [NOBODY, []]]));
});

Deno.test("SchedulerState lists what a worker has once, however often a peer names it", () => {
  const { state } = busyCluster();
  const worker = machineOf(state).workers.get(A);
  assert(worker);
  let lists = 0;
  const { hasWhat } = worker;
  const iterate = hasWhat[Symbol.iterator];
  Object.defineProperty(hasWhat, Symbol.iterator, {
    value: () => {
      lists++;
      return iterate.call(hasWhat);
    },
  });
  const names = [A, "ay", "10.0.0.1"].flatMap((name) => Array<string>(100).fill(name));
  assertEquals(new Map(state.view.workers.hasWhat(names)), new Map([[A, keys("x")]]));
  assertEquals(lists, 1);
});

Deno.test("WorkerQueries.describe yields the registration data of as many workers as asked for", () => {
  const { state } = busyCluster();
  const [a, b] = state.view.workers.describe();
  assertEquals(a, {
    address: A,
    name: "ay",
    host: "10.0.0.1",
    nthreads: 2,
    memoryLimit: null,
    lastSeen: a?.lastSeen ?? 0,
    status: "running",
    metrics: null,
    resources: {},
    localDirectory: "",
    services: {},
    nanny: null,
    hasActors: false,
  });
  assertEquals(b, {
    address: B,
    name: "bee",
    host: "10.0.0.2",
    nthreads: 3,
    memoryLimit: 1000,
    lastSeen: 2000,
    status: "running",
    metrics: METRICS,
    resources: { GPU: 2 },
    localDirectory: "/tmp/b",
    services: { dashboard: 8787 },
    nanny: "tls://10.0.0.2:1" as Address,
    hasActors: false,
  });
  const counts = [0, 1, 2, 3].map((most) => [...state.view.workers.describe(most)].length);
  assertEquals(counts, [0, 1, 2, 2]);
});

Deno.test("SchedulerView.snapshot copies everything as plain data", () => {
  const { state } = busyCluster();
  const { tasks, workers, clients, transitions } = state.view.snapshot();
  assertEquals(tasks[0], {
    key: "x" as Key,
    state: "memory",
    priority: [-5, 1, 0],
    dependencies: [],
    whoWants: [ALICE, BOB],
    whoHas: [A],
    processingOn: null,
    runId: 1,
    nbytes: 100,
    retries: 2,
    suspicious: 0,
    annotations: { priority: 5, retries: 2, workers: [A] },
  });
  assertEquals(tasks[1], {
    key: "y" as Key,
    state: "processing",
    priority: [0, 2, 0],
    dependencies: keys("x"),
    whoWants: [ALICE],
    whoHas: [],
    processingOn: B,
    runId: 2,
    nbytes: -1,
    retries: 0,
    suspicious: 0,
    annotations: { workers: [B] },
  });
  assertEquals(
    workers.map(({ address, processing, hasWhat, nbytes }) => [address, processing, hasWhat, nbytes]),
    [[A, keys("z"), keys("x"), 100], [B, keys("y"), [], 0]],
  );
  assertEquals(clients, [{ client: ALICE, wants: keys("x", "y", "z") }, { client: BOB, wants: keys("x") }]);
  assertEquals([transitions, state.view.tasks.transitionCount], [7, 7]);
});

Deno.test("TaskQueries.prefixStates counts tasks by the names of their functions", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["inc-1", [], "f"], ["inc-2", [], "g"], ["add-1", ["inc-1"], "h"]]));
  fixture.finish("inc-1");
  const none = { released: 0, waiting: 0, "no-worker": 0, queued: 0, processing: 0, memory: 0, erred: 0 };
  assertEquals(fixture.state.view.tasks.prefixStates(), {
    inc: { ...none, memory: 1, processing: 1 },
    add: { ...none, processing: 1 },
  });
});

Deno.test("WorkerQueries.heartbeatInterval grows with the workers, so that they send 200 a second together", () => {
  const fixture = new SchedulerFixture();
  const found: Record<number, number> = {};
  for (let count = 0; count <= 400; count++) {
    if ([0, 10, 11, 49, 50, 199, 200, 400].includes(count)) {
      found[count] = fixture.state.view.workers.heartbeatInterval;
    }
    fixture.state.addWorker({
      address: `tls://10.1.0.1:${count + 1}` as Address,
      status: "paused",
      nthreads: 1,
      name: `w${count}`,
      memory_limit: null,
    }, fixture.now);
  }
  assertEquals(found, { 0: 0.5, 10: 0.5, 11: 1, 49: 1, 50: 2, 199: 2, 200: 2, 400: 3 });
});

/** {@linkcode busyCluster}, and a worker of Python. */
function mixedCluster(): SchedulerFixture {
  const fixture = busyCluster();
  const versions = { host: {}, packages: { dask: "2026.8" } } as unknown as NonNullable<
    WorkerInfo["versions"]
  >;
  fixture.state.addWorker({
    address: NOBODY,
    status: "running",
    nthreads: 1,
    name: "snake",
    memory_limit: null,
    runtime: "python",
    versions,
  }, fixture.now);
  return fixture;
}

Deno.test("WorkerQueries.members names the workers of a runtime, with their nannies and versions", () => {
  const { state } = mixedCluster();
  const [a, b, snake] = [
    { address: A, name: "ay", nanny: null },
    { address: B, name: "bee", nanny: "tls://10.0.0.2:1" as Address },
    { address: NOBODY, name: "snake", nanny: null },
  ];
  assertEquals([
    state.view.workers.members(),
    state.view.workers.members("deno"),
    state.view.workers.members("python"),
  ], [
    [a, b, snake],
    [a, b],
    [snake],
  ]);
  const known = state.view.workers.versionsOf("python").map(({ packages }) => packages);
  assertEquals([known, state.view.workers.versionsOf("deno")], [[{ dask: "2026.8" }], []]);
});

Deno.test("TaskQueries.runningFor finds the running tasks of keys, and those that the keys wait for", () => {
  const fixture = busyCluster();
  fixture.client(ALICE, updateGraph([["sum", ["y", "z"], "h"], ["last", ["sum"], "h"]]));
  const { state } = fixture;
  const found = (...names: string[]) => Object.fromEntries(state.view.tasks.runningFor(keys(...names)));
  assertEquals(found("last"), { [B]: keys("y"), [A]: keys("z") });
  assertEquals([found("x", "no"), found("z"), found()], [{}, { [A]: keys("z") }, {}]);
  assertEquals(state.view.tasks.runningFor(null), new Map([[A, null], [B, null]]));
  fixture.client(ALICE, updateGraph([["z2", ["x"], "g"]], { workers: [A] }));
  assertEquals(found("z2", "last"), { [A]: keys("z2", "z"), [B]: keys("y") });
});

Deno.test("ClientQueries.wantedBy gives the first keys of a client, as many as asked for", () => {
  const { state } = busyCluster();
  const some = [[ALICE, 2], [ALICE, 9], [ALICE, 0], [BOB, 9], ["eve", 9]] as const;
  assertEquals(some.map(([client, most]) => state.view.clients.wantedBy(client as ClientId, most)), [
    keys("x", "y"),
    keys("x", "y", "z"),
    [],
    keys("x"),
    [],
  ]);
});

Deno.test("WorkerQueries.willFree detects a value that a worker received before an order to free it", () => {
  const fixture = busyCluster();
  const { state } = fixture;
  fixture.give(A, "v");
  fixture.client(ALICE, { op: "client-releases-keys", keys: keys("v") });
  const orders = state.workers.get(A)?.frees ?? 0;
  const v = "v" as Key;
  assertEquals([orders - 1, orders, orders + 1].map((frees) => state.view.workers.willFree(A, v, frees)), [
    true,
    false,
    false,
  ]);
  assertEquals(
    [state.view.workers.willFree(A, "x" as Key, 0), state.view.workers.willFree(NOBODY, v, 0)],
    [false, false],
  );
});

Deno.test("SchedulerState handles names that a peer chose for hash collisions like any others", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A, 1, "running", "1000131072");
  fixture.client(ALICE, updateGraph([["1000262144"], ["1000393216-1"]]));
  const { machine } = fixture.state;
  const names = Object.values(machine).flatMap((one: unknown) =>
    one instanceof Map ? [...Map.prototype.keys.call(one)] : []
  );
  assertEquals(names.filter((name) => /^\d{7,10}$/.test(String(name))), []);
  assertEquals([...machine.tasks.keys()], keys("1000262144", "1000393216-1"));
});
