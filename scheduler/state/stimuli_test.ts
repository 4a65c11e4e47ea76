import { assertEquals } from "@std/assert";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import type { CoordinationRequest } from "../../protocol/messages/requests/coordination.ts";
import {
  A,
  ALICE,
  B,
  BOB,
  freed,
  keys,
  METRICS,
  SchedulerFixture,
} from "../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../tests/support/scheduler/scheduler_simulation.ts";
import type { SchedulerStimulus } from "./model/stimulus.ts";

const C = "tls://10.0.0.3:1003" as Address;

Deno.test("Each stimulus gets an id from its operation and its time or number, unless its sender gave it one", () => {
  const worker = { address: C, status: "running", nthreads: 1, name: C, memory_limit: null } as const;
  const request = { op: "event_is_set", name: "x" } as unknown as CoordinationRequest;
  const ids: [SchedulerStimulus, string][] = [
    [{ op: "add-client", ask: 90, client: ALICE }, "add-client-5"],
    [{ op: "remove-client", client: BOB }, "remove-client-5"],
    [{ op: "add-worker", ask: 91, worker }, "add-worker-5"],
    [{ op: "remove-worker", worker: A, stimulusId: "left" }, "left"],
    [{ op: "heartbeat", ask: 92, worker: A, metrics: METRICS, executing: {} }, "heartbeat-5"],
    [{ op: "lacking", worker: A, keys: keys("x") }, "gather-lacking-5"],
    [{ op: "unreachable", worker: A, keys: keys("x"), reason: "" }, "gather-unreachable-5"],
    [{ op: "cancel-all", stimulusId: "restart" }, "restart"],
    [{ op: "unsendable", worker: A, key: "x" as Key, runId: 1, reason: "" }, "unsendable-5"],
    [{ op: "retry", ask: 93, keys: [] }, "stimulus-retry-5"],
    [{ op: "retire", ask: 94, options: { workers: [] }, stimulusId: "retired" }, "retired"],
    [{ op: "request", ask: 95, request }, "event_is_set-5"],
    [{ op: "forget", ask: 96 }, "forget-5"],
    [{ op: "client-messages", client: ALICE, messages: [{ op: "heartbeat-client" }] }, "heartbeat-client-1"],
    [{ op: "worker-messages", worker: A, messages: [{ op: "keep-alive" }] }, "keep-alive"],
    [{ op: "tick" }, "before"],
  ];
  for (const [stimulus, id] of ids) {
    const fixture = new SchedulerFixture();
    fixture.addWorker(A);
    const { machine } = fixture.state;
    machine.latest = 0;
    machine.begin("before", 4);
    fixture.state.handle([stimulus], 5);
    assertEquals([machine.stimulusId, machine.now], [id, id === "before" ? 4 : 5], stimulus.op);
  }
});

Deno.test("A restart cancels the keys of all clients, and notifies them", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["x"], ["y", ["x"]]]));
  fixture.client(BOB, { op: "client-desires-keys", keys: keys("x") });
  const { toWorker, toClient } = fixture.state.handle([{ op: "cancel-all", stimulusId: "again" }], 2000);
  assertEquals([Array.from(toWorker, ([worker]) => worker), freed(fixture.flush(), A)], [[A], ["x", "y"]]);
  const reason = "the cluster was restarted";
  assertEquals(
    [...toClient],
    [
      [ALICE, [{ op: "cancelled-keys", keys: keys("x", "y"), reason }, { op: "restart" }]],
      [BOB, [{ op: "cancelled-keys", keys: keys("x"), reason }, { op: "restart" }]],
    ],
  );
  assertEquals([fixture.state.tasks.size, fixture.state.clients.size], [0, 2]);
});

Deno.test("A task that can't be sent fails, unless it was reassigned meanwhile", () => {
  const fixture = new SchedulerFixture({ encodeError: ({ name, message }) => `${name}: ${message}` });
  fixture.addWorker(A);
  fixture.addWorker(B);
  fixture.client(ALICE, updateGraph([["x"]], { workers: [A] }));
  const refuse = (key: string, worker: Address, runId: number): string[] => {
    const stimulus = {
      op: "unsendable",
      key: key as Key,
      worker,
      runId,
      reason: "it takes 5 bytes",
    } as const;
    fixture.state.handle([stimulus], fixture.now++);
    return fixture.flush();
  };
  assertEquals([refuse("x", B, 1), refuse("x", A, 2), refuse("y", A, 1)], [[], [], []]);
  assertEquals(refuse("x", A, 1), ["alice task-erred x"]);
  assertEquals(fixture.state.tasks.get("x" as Key)?.failure, {
    culprit: "x" as Key,
    exception: `RangeError: Cannot send task "x" to worker ${A}: it takes 5 bytes`,
    traceback: null,
  });
});
