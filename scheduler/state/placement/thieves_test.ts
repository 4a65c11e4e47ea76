import { assert, assertEquals } from "@std/assert";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import { A, ALICE, B, SchedulerFixture } from "../../../tests/support/scheduler_fixture.ts";
import { updateGraph } from "../../../tests/support/scheduler_simulation.ts";
import { levelOf } from "../model/stealing_costs.ts";
import { MANY_WORKERS } from "./placement.ts";
import type { TaskState } from "../model/task_state.ts";
import { decideOtherWorker, Thief, Thieves } from "./thieves.ts";
import type { WorkerState } from "../model/worker_state.ts";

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

Deno.test("Thief fetches an input once for all its tasks, which saves other thieves nothing", () => {
  const fixture = new Fixture();
  const [one, other] = [B, C].map((address) => {
    fixture.addBusy(address);
    return new Thief(fixture.state.machine, fixture.at(address));
  });
  assert(one !== undefined && other !== undefined);
  const y = fixture.task("y");
  one.give(y);
  assertEquals([one, other].map((thief) => Math.round(thief.startOf(y) - thief.delay)), [0, 10]);
});

Deno.test("Thieves gives a task only to a worker that has the resources for it", () => {
  const fixture = new Fixture();
  fixture.addWorker(B);
  const worker = { address: C, name: C, status: "running", nthreads: 1, memory_limit: null } as const;
  fixture.state.addWorker({ ...worker, resources: { GPU: 1 } }, fixture.now++);
  fixture.client(ALICE, updateGraph([["z"]], { resources: { GPU: 1 } }));
  const best = (...among: Address[]) =>
    new Thieves(fixture.state.machine, among.map((address) => fixture.at(address))).best(fixture.task("z"));
  assertEquals([best(B)?.worker.address, best(B, C)?.worker.address], [undefined, C]);
});

Deno.test("Thieves rotates through the holders of an input, if there are too many to compare", () => {
  const fixture = new Fixture();
  const holders = Array.from({ length: MANY_WORKERS + 5 }, (_, i) => `tls://10.0.1.${i}:1` as Address);
  for (const address of [B, ...holders]) fixture.addWorker(address); // B is idle all along, and lacks x
  for (const address of holders) fixture.copy(address, "x");
  const thieves = new Thieves(fixture.state.machine, [B, ...holders].map((address) => fixture.at(address)));
  const chosen = holders.map(() => {
    const thief = thieves.best(fixture.task("y"));
    assert(thief !== undefined);
    thieves.give(thief, fixture.task("y"));
    return thief.worker.address;
  });
  assertEquals(chosen.toSorted(), holders.toSorted());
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
  fixture.state.machine.reach.add(null, fixture.at(B), "no way", fixture.now);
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
