import { assert, assertEquals } from "@std/assert";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import { A, ALICE, B, SchedulerFixture, status } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";
import { levelOf } from "../features/stealing/stealing_costs.ts";
import type { TaskState } from "../model/records/task_state.ts";
import { decideOtherWorker } from "./placement.ts";
import { Plan, startTime } from "./start_time.ts";
import type { WorkerState } from "../model/records/worker_state.ts";

const C = "tls://10.0.0.3:1003" as Address;

/** Worker A has a result x, which takes `seconds` to fetch, and task y, which needs it. */
class Fixture extends SchedulerFixture {
  constructor(seconds = 10) {
    super({ unknownTaskDuration: 1 });
    this.addWorker(A);
    this.client(ALICE, updateGraph([["x"]]));
    this.finish("x", seconds * this.state.machine.bandwidth);
    this.client(ALICE, updateGraph([["y", ["x"], "g"]]));
  }

  task(key: string): TaskState {
    const ts = this.state.tasks.get(key as Key);
    assert(ts !== undefined);
    return ts;
  }

  at(address: Address): WorkerState {
    const ws = this.state.workers.get(address);
    assert(ws !== undefined);
    return ws;
  }

  /** Adds a worker whose only thread is taken. */
  addBusy(address: Address): void {
    this.addWorker(address);
    this.client(ALICE, updateGraph([[`on ${address}`, [], "h"]], { workers: [address] }));
  }

  /** Where y goes if A gives it back. */
  other(): Address | undefined {
    return decideOtherWorker(this.state.machine, this.task("y"), this.at(A))?.address;
  }
}

Deno.test("startTime adds the wait for a thread and the fetch, and counts a planned fetch only once", () => {
  const fixture = new Fixture();
  fixture.addWorker(B);
  const start = (plan?: Plan) =>
    Math.round(startTime(fixture.state.machine, fixture.task("y"), fixture.at(B), plan));
  assertEquals(start(), 10);
  fixture.client(ALICE, updateGraph([["z", [], "h"]], { workers: [B] }));
  assertEquals(start(), 1 + 10);
  const plan = new Plan();
  plan.add(fixture.task("y"), fixture.at(B));
  assertEquals(start(plan), 2 + 10);
});

Deno.test("startTime expects an overdue task to need as long again, and a paused worker to start nothing", () => {
  const fixture = new Fixture();
  const start = () => startTime(fixture.state.machine, fixture.task("y"), fixture.at(A));
  fixture.now += 30;
  fixture.worker(A, { op: "keep-alive" });
  assertEquals(start(), 1 + 30);
  fixture.worker(A, status("paused"));
  assertEquals(start(), Infinity);
});

Deno.test("decideOtherWorker prefers a busy worker to one without threads", () => {
  const fixture = new Fixture();
  fixture.addWorker(B);
  fixture.worker(B, { op: "worker-threads", nthreads: 0, stimulus_id: "held" });
  fixture.addBusy(C);
  assertEquals(fixture.other(), C);
});

Deno.test("decideOtherWorker passes over a worker from which the task's result could not be fetched", () => {
  const fixture = new Fixture();
  for (const address of [B, C]) fixture.addWorker(address);
  fixture.state.machine.features.reachability.add(null, fixture.at(B), "no way", fixture.now);
  assertEquals(fixture.other(), B);
  fixture.task("y").unreachableHolders = new Set([B]);
  assertEquals(fixture.other(), C);
});

Deno.test("levelOf is 6 if inputs take as long to fetch as the task to run, and one more for twice that", () => {
  const levels = [0, 1e-3, 0.5, 1, 2, 1000].map((seconds) => {
    const fixture = new Fixture(seconds);
    return levelOf(fixture.state.machine, fixture.task("y"));
  });
  assertEquals(levels, [0, 1, 5, 6, 7, 14]);
});
