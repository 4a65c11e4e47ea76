import { assertEquals, assertMatch } from "@std/assert";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import {
  A,
  ALICE,
  B,
  BOB,
  keys,
  METRICS,
  SchedulerFixture,
  status,
} from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";

const C = "tls://10.0.0.2:1003" as Address;

function bandwidth(total: number): typeof METRICS {
  return { ...METRICS, bandwidth: { ...METRICS.bandwidth, total } };
}

Deno.test("A worker that joins is announced, and found by address, name and host until it leaves", () => {
  const fixture = new SchedulerFixture();
  fixture.state.takeEvents();
  fixture.addWorker(B, 2, "running", "bee");
  fixture.addWorker(C, 3, "paused", "sea");
  const { machine } = fixture.state;
  assertEquals(fixture.state.takeEvents(), [
    { event: "worker-added", worker: B, name: "bee" },
    { event: "worker-added", worker: C, name: "sea" },
  ]);
  const named = (): Record<string, string[]> =>
    Object.fromEntries(
      [...machine.workersByName].map(([name, all]) => [name, [...all].map((ws) => ws.name)]),
    );
  assertEquals(named(), {
    [B]: ["bee"],
    "10.0.0.2:1002": ["bee"],
    bee: ["bee"],
    "10.0.0.2": ["bee", "sea"],
    [C]: ["sea"],
    "10.0.0.2:1003": ["sea"],
    sea: ["sea"],
  });
  const [pool] = machine.pools;
  assertEquals([pool?.nthreads, pool?.running.size, pool?.workers.length], [5, 1, 2]);
  fixture.removeWorker(B);
  assertEquals(Object.keys(named()), ["10.0.0.2", C, "10.0.0.2:1003", "sea"]);
  assertEquals([pool?.nthreads, pool?.running.size, pool?.idle.size, pool?.notFull.size], [3, 0, 0, 0]);
});

Deno.test("A removed worker is told to close unless it is already closing, and the others are notified", () => {
  for (const close of [true, false]) {
    const fixture = new SchedulerFixture();
    fixture.addWorker(A);
    fixture.addWorker(B);
    fixture.state.removeWorker(A, { now: fixture.now++, close });
    const { toWorker } = fixture.state.takeOutbox();
    const farewell = [{ op: "close", reason: "scheduler-remove-worker" }] as const;
    assertEquals(toWorker.get(A), close ? [...farewell] : undefined);
    const [told] = toWorker.get(B) ?? [];
    assertEquals(told?.op === "remove-worker" && told.worker, A);
  }
});

Deno.test("Workers that leave together are not told of each other, unless they still have tasks", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["x"]]));
  const idle = [B, "tls://10.0.0.4:1004" as Address, "tls://10.0.0.5:1005" as Address];
  for (const address of [C, ...idle]) fixture.addWorker(address);
  fixture.state.retire({ workers: [A], remove: false }, fixture.now++);
  fixture.state.retire({ workers: idle }, fixture.now++);
  const told = fixture.flush().filter((line) => line.includes("remove-worker"));
  assertEquals(told, [A, C].flatMap((to) => idle.map((gone) => `${to} remove-worker ${gone}`)));
});

Deno.test("Removing a worker reports the results, values and tasks that were lost with it", () => {
  const fixture = new SchedulerFixture({ allowedFailures: 1 });
  fixture.addWorker(A, 4, "running", "ay");
  fixture.client(ALICE, updateGraph([["x"], ["kept"], ["busy", [], "g"]]));
  fixture.finish("x");
  fixture.finish("kept");
  const value = { who_has: { v: [A] }, nbytes: { v: 8 }, client: ALICE } as const;
  fixture.client(ALICE, { op: "update-data", ...value });
  fixture.addWorker(B);
  fixture.copy(B, "kept");
  fixture.state.takeEvents();
  assertEquals(fixture.state.removeWorker(A, { now: 5000 }), {
    recomputed: keys("x"),
    lost: keys("v"),
    cancelled: [],
    givenUp: [],
  });
  assertEquals(fixture.state.takeEvents()[0], {
    event: "worker-removed",
    expected: false,
    departure: "disconnected",
    worker: A,
    name: "ay",
    stimulusId: "remove-worker-5000",
    loss: { recomputed: keys("x"), lost: keys("v"), cancelled: [], givenUp: [] },
  });
  assertEquals(["x", "kept", "busy", "v"].map((key) => fixture.stateOf(key)).includes("unknown"), true);
  assertEquals([fixture.stateOf("kept"), fixture.stateOf("v")], ["memory", "unknown"]);
  assertEquals(fixture.state.tasks.get("busy" as Key)?.suspicious, 1);
  fixture.now = 5001;
  fixture.addWorker(A); // an empty worker, because the task must now run alone
  const holder = fixture.state.tasks.get("busy" as Key)?.processingOn?.address ?? A;
  fixture.state.takeOutbox();
  const { givenUp } = fixture.state.removeWorker(holder, { now: 5002 }) ?? { givenUp: [] };
  assertEquals(givenUp.filter(({ key }) => key === "busy"), [{ key: "busy" as Key, deaths: 2 }]);
});

Deno.test("Results on a removed worker are cancelled if a lost input prevents recomputing them", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A, 4);
  const value = { who_has: { v: [A] }, nbytes: { v: 8 }, client: ALICE } as const;
  fixture.client(ALICE, { op: "update-data", ...value });
  fixture.client(ALICE, updateGraph([["x"], ["y", ["v"]], ["z", ["y"]]]));
  for (const key of ["x", "y", "z"]) fixture.finish(key);
  assertEquals(fixture.state.removeWorker(A, { now: 5000 }), {
    recomputed: keys("x"),
    lost: keys("v"),
    cancelled: keys("y", "z"),
    givenUp: [],
  });
});

Deno.test("A worker is refused if its name could be another worker's address, in any spelling", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  const other = "10.0.0.1";
  const names = [
    A,
    `${other}:1001`,
    other,
    A.toUpperCase(),
    `tcp://${other}:1001`,
    "tls://10.0.0.9:9", // somebody may join there
    "10.0.0.9",
    "tls://worker-7:9",
    "localhost:1001",
    "[::1]:1001",
    "::1",
    "[FE80::1]",
    "fe80::1%eth0",
    "inproc://10.0.0.1/1/2",
    ` ${other}:1001 `,
  ];
  for (const name of names) {
    const refusal = fixture.addWorker(B, 1, "running", name);
    assertMatch(
      refusal,
      /^the worker's name ".*" is an address other than its own, "tls:\/\/10\.0\.0\.2:1002":/,
      name,
    );
  }
  assertEquals([...fixture.state.workers.keys()], [A]);
});

Deno.test("A worker may be named by its own address, a number, or a string that only resembles an address", () => {
  const own = [B, "10.0.0.2:1002", "10.0.0.2", B.toUpperCase()];
  const others = ["0", "7", "-1", "1.5", "gpu:0", "worker-1", "a:b:c", "node7", "localhost", "v1.2.3", ""];
  for (const name of [...own, ...others]) {
    const fixture = new SchedulerFixture();
    fixture.addWorker(A);
    assertEquals(fixture.addWorker(B, 1, "running", name), "OK", name);
  }
});

Deno.test("Heartbeats update the bandwidth estimate, weighted by the number of workers", () => {
  const fixture = new SchedulerFixture({ bandwidth: 100 });
  const { machine } = fixture.state;
  fixture.addWorker(A);
  fixture.state.heartbeat(A, bandwidth(300), {}, fixture.now++);
  assertEquals(machine.bandwidth, 300);
  fixture.addWorker(B);
  fixture.state.heartbeat(A, bandwidth(100), {}, fixture.now++);
  assertEquals(machine.bandwidth, 200);
  for (const none of [0, -5, 1e15, NaN]) fixture.state.heartbeat(A, bandwidth(none), {}, fixture.now++);
  assertEquals(machine.bandwidth, 200);
  assertEquals(new SchedulerFixture().state.machine.bandwidth, 100e6);
});

Deno.test("Heartbeats update a worker's last-seen time, and the run times of its tasks", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["x"]]));
  const strange = { x: "long", y: 5 } as unknown as Record<string, number>;
  const reply = fixture.state.heartbeat(A, METRICS, strange, 7000);
  assertEquals(reply, { status: "OK", time: 7000, "heartbeat-interval": 0.5 });
  const ws = fixture.state.workers.get(A);
  assertEquals([ws?.lastSeen, ws?.metrics], [7000, METRICS]);
  assertEquals(fixture.state.view.workers.totalOccupancy, 0.5, "nothing is known of x");
  fixture.addWorker(B);
  fixture.state.heartbeat(B, METRICS, { x: 900 }, 7001);
  assertEquals(fixture.state.view.workers.totalOccupancy, 0.5, "x does not run there");
  fixture.state.heartbeat(A, METRICS, { x: 2 }, 7001);
  assertEquals(fixture.state.view.workers.totalOccupancy, 4);
});

Deno.test("A worker that joins gets the waiting tasks that it may run, the most urgent first", () => {
  const fixture = new SchedulerFixture();
  const only = (name: string) => ({ workers: [name] });
  fixture.client(ALICE, updateGraph([["late"]], only("bee")));
  fixture.client(ALICE, updateGraph([["urgent"]], { ...only("bee"), priority: 1 }));
  fixture.client(ALICE, updateGraph([["other"]], only("sea")));
  fixture.client(ALICE, updateGraph([["loose"]], { ...only("sea"), allow_other_workers: true }));
  const states = () => ["late", "urgent", "other", "loose"].map((key) => fixture.stateOf(key));
  assertEquals(states(), ["no-worker", "no-worker", "no-worker", "no-worker"]);
  assertEquals(fixture.state.view.tasks.queuedCount, 4);
  fixture.addWorker(B, 1, "running", "bee");
  const sent = fixture.flush().filter((line) => line.includes("compute-task"));
  assertEquals(sent, [`${B} compute-task urgent`, `${B} compute-task late`, `${B} compute-task loose`]);
  assertEquals(states(), ["processing", "processing", "no-worker", "processing"]);
});

Deno.test("A status change to a worker's current status has no effect", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["x"]], { workers: ["nobody"] }));
  const transitions = fixture.state.view.tasks.transitionCount;
  assertEquals(fixture.worker(A, status("running")), []);
  assertEquals(fixture.state.view.tasks.transitionCount, transitions);
  fixture.worker(A, status("paused"));
  const [pool] = fixture.state.machine.pools;
  assertEquals([pool?.running.size, pool?.idle.size, fixture.state.workers.get(A)?.status], [0, 0, "paused"]);
});

Deno.test("A client's name is taken while it is connected, and its tasks are forgotten with it", () => {
  const fixture = new SchedulerFixture();
  assertEquals(
    fixture.state.addClient(ALICE, 1),
    'Cannot register client "alice": a client with that name is already registered',
  );
  fixture.state.takeEvents();
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["x"], ["shared"]]));
  fixture.client(BOB, { op: "client-desires-keys", keys: keys("shared") });
  fixture.state.removeClient(ALICE, 2000);
  assertEquals(fixture.state.view.clients.has(ALICE), false);
  assertEquals([fixture.stateOf("x"), fixture.stateOf("shared")], ["unknown", "processing"]);
  assertEquals(fixture.state.takeEvents().map(({ event }) => event), ["worker-added", "client-removed"]);
  fixture.state.removeClient(ALICE, 2001);
  assertEquals(fixture.state.takeEvents(), []);
  assertEquals(fixture.state.addClient(ALICE, 2002), "OK");
  fixture.client(ALICE, { op: "close-client" });
  assertEquals(fixture.state.takeEvents().map(({ event }) => event), ["client-added", "client-removed"]);
});
