import { assertEquals } from "@std/assert";
import {
  A,
  ALICE,
  B,
  METRICS,
  SchedulerFixture,
  status,
} from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { type GraphRowSpec, updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";

const EXPIRED = {
  op: "worker-status-change",
  status: "paused",
  stimulus_id: "expired",
  certificate: { expiry: 0, expired: true },
} as const;
const RENEWED = { ...EXPIRED, status: "running", certificate: { expiry: 1e9, expired: false } } as const;

const many = Array.from({ length: 20 }, (_, i): GraphRowSpec => [`x-${i}`]);
const statesOf = (fixture: SchedulerFixture) => new Set(many.map(([key]) => fixture.stateOf(key)));

Deno.test("endExpiredStalls fails assigned and queued tasks once all their workers have expired", () => {
  const fixture = new SchedulerFixture();
  for (const worker of [A, B]) fixture.addWorker(worker);
  fixture.client(ALICE, updateGraph(many));
  fixture.worker(A, EXPIRED);
  fixture.worker(B, status("paused"));
  fixture.advance(20);
  assertEquals(statesOf(fixture).has("erred"), false, "the other worker may resume");
  fixture.worker(B, EXPIRED);
  fixture.advance(20);
  assertEquals(statesOf(fixture), new Set(["erred"]));
  fixture.state.validateState();
});

Deno.test("endExpiredStalls fails a whole chain that was sent ahead to an expired worker", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.client(
    ALICE,
    updateGraph(many.map(([key], i): GraphRowSpec => [key, i === 0 ? [] : [`x-${i - 1}`]])),
  );
  fixture.worker(A, EXPIRED);
  fixture.advance(20);
  assertEquals(statesOf(fixture), new Set(["erred"]));
  fixture.state.validateState();
});

Deno.test("endExpiredStalls spares the tasks of a worker that is renewed at once", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph(many));
  fixture.worker(A, EXPIRED);
  fixture.worker(A, RENEWED);
  fixture.advance(20);
  assertEquals(statesOf(fixture), new Set(["processing", "queued"]));
});

Deno.test("mustPause pauses a Python worker whose certificate has expired, whatever it reports", () => {
  const fixture = new SchedulerFixture();
  const worker = { address: A, status: "running", nthreads: 1, name: A, memory_limit: null } as const;
  fixture.state.addWorker({ ...worker, runtime: "python", certificateExpiry: fixture.now + 10 }, fixture.now);
  const statusAfter = (seconds: number) => {
    fixture.now += seconds;
    fixture.state.handle(
      [{ op: "heartbeat", ask: seconds, worker: A, metrics: METRICS, executing: {} }],
      fixture.now,
    );
    return fixture.state.view.workers.describe().next().value?.status;
  };
  assertEquals([statusAfter(5), statusAfter(6)], ["running", "paused"]);
  fixture.worker(A, status("running"));
  assertEquals(fixture.state.view.workers.describe().next().value?.status, "paused");
});
