import { assertEquals } from "@std/assert";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import {
  A,
  ALICE,
  B,
  METRICS,
  SchedulerFixture,
} from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";

Deno.test("A silent worker is found although the clock was set back", () => {
  const { state } = new SchedulerFixture({ workerTtl: 300 });
  state.addWorker({ address: A, status: "running", nthreads: 1, name: "a", memory_limit: null }, 10_000);
  state.heartbeat(A, METRICS, {}, 10_010);
  state.heartbeat(A, METRICS, {}, 1000); // set back
  let now = 1000;
  for (let i = 0; i < 20; i++) state.tick(now += 30);
  assertEquals(state.view.workers.has(A), false);
});

Deno.test("A worker is retired although the clock was set back", () => {
  const fixture = new SchedulerFixture();
  const { state } = fixture;
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["x"]]));
  fixture.finish("x", 100);
  fixture.addWorker(B);
  fixture.flush();
  state.retire({ workers: [A] }, fixture.now);
  state.takeOutbox();
  state.tick(fixture.now - 500);
  assertEquals(state.nextDeadline, fixture.now - 498);
  state.tick(fixture.now - 497);
  assertEquals([...state.takeOutbox().toWorker.keys()], [B]);
});

Deno.test("A wait for workers ends in time although the clock was set back", () => {
  const { state } = new SchedulerFixture();
  const ask = state.nextAsk();
  state.handle([{ op: "wait-for-workers", ask, count: 1, among: null, timeout: 10 }], 5000);
  state.tick(1000);
  assertEquals(state.nextDeadline, 1010);
  state.tick(1010);
  assertEquals(state.answers.get(ask), { op: "wait-for-workers", workers: null });
});

Deno.test("The idle time-out ends in time although the clock was set back", () => {
  const { state, now } = new SchedulerFixture({ idleTimeout: 60 });
  state.tick(now + 30);
  state.tick(now - 500);
  const due = state.nextDeadline ?? Infinity;
  assertEquals(due < now - 500 + 31, true);
  state.takeEvents();
  state.tick(due);
  assertEquals(state.takeEvents().map(({ event }) => event), ["idle"]);
});

Deno.test("Graphs from before and after the clock was set back are in different generations", () => {
  const { state, now } = new SchedulerFixture();
  const submit = (key: string, at: number) => {
    state.handleClientMessage(ALICE, { ...updateGraph([[key]]), fifo_timeout: 1 }, at);
    return state.tasks.get(key as Key)?.priority[1];
  };
  assertEquals([submit("x", now), submit("y", now - 500), submit("z", now - 490)], [1, 1, 2]);
});

Deno.test("A failed transfer is forgotten in time although the clock was set back", () => {
  const fixture = new SchedulerFixture();
  for (const worker of [A, B]) fixture.addWorker(worker);
  const { machine } = fixture.state;
  const [a, b] = [A, B].map((address) => machine.workers.get(address));
  if (a === undefined || b === undefined) throw new TypeError("there are two workers");
  const now = machine.latest;
  machine.features.reachability.add(a, b, "no way", now);
  fixture.state.tick(now - 500);
  assertEquals([
    machine.features.reachability.isFullyConnected(now - 200.1),
    machine.features.reachability.isFullyConnected(now - 200),
  ], [
    false,
    true,
  ]);
});

Deno.test("A graph is accepted although the clock was set back by decades", () => {
  for (let i = 0; i < 100; i++) {
    const fixture = new SchedulerFixture();
    fixture.now = 1_766_000_000 + i / 7;
    fixture.client(ALICE, updateGraph([["x"]]));
    fixture.state.tick(i / 3);
    assertEquals(fixture.stateOf("x"), "queued");
  }
});

Deno.test("A free order is remembered for the usual time although the clock jumped forward", () => {
  const fixture = new SchedulerFixture();
  const { state } = fixture;
  const keys = ["v" as Key];
  fixture.addWorker(A);
  fixture.give(A, ...keys);
  fixture.client(ALICE, { op: "client-releases-keys", keys });
  const ask = state.nextAsk();
  const now = fixture.now += 3600;
  state.handle([{ op: "clock-ahead", seconds: 3600 }], now);
  state.heartbeat(A, METRICS, {}, now);
  state.handle([{ op: "wait-until-freed", ask, worker: A, keys }], now);
  fixture.advance(29);
  assertEquals(state.answers.has(ask), false);
  fixture.advance(1);
  assertEquals(state.answers.has(ask), true);
});
