import { assertEquals } from "@std/assert";
import type { GraphAnnotations } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import { ALICE, keys, SchedulerFixture } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";

/** Four workers of one thread, and a client that waits for each task before it submits the next. */
class Fixture extends SchedulerFixture {
  constructor() {
    super();
    for (let i = 0; i < 4; i++) this.addWorker(`tls://10.0.1.1:${1000 + i}` as Address);
  }

  /** Runs a task of the function `name`, and keeps its result. Returns its worker. */
  run(name: string, number: number, annotations: GraphAnnotations = {}): Address | undefined {
    const key = `${name}-${number}`;
    this.client(ALICE, updateGraph([[key, [], name]], annotations));
    const worker = this.state.view.tasks.runnerOf(key as Key);
    this.finish(key, 100_000);
    return worker;
  }
}

function counts(workers: readonly (Address | undefined)[]): number[] {
  return Array.from(Map.groupBy(workers, (worker) => worker).values(), ({ length }) => length);
}

Deno.test("Many results of one function are spread, also if its tasks come one after the other", () => {
  const cluster = new Fixture();
  assertEquals(counts(Array.from({ length: 24 }, (_, i) => cluster.run("load", i))), [6, 6, 6, 6]);
});

Deno.test("Many actors of one class are spread, whatever runs between them", () => {
  const cluster = new Fixture();
  const workers = Array.from({ length: 16 }, (_, i) => {
    cluster.run(`between${i}`, 0);
    return cluster.run("Counter", i, { actor: true });
  });
  assertEquals(counts(workers), [4, 4, 4, 4]);
});

Deno.test("A new actor takes the place of one that has ended", () => {
  const cluster = new Fixture();
  const workers = Array.from({ length: 4 }, (_, i) => cluster.run("Counter", i, { actor: true }));
  cluster.client(ALICE, { op: "client-releases-keys", keys: keys("Counter-2") });
  assertEquals(cluster.run("Counter", 4, { actor: true }), workers[2]);
});

Deno.test("A worker that fails all tasks does not get the retries of root-ish ones", () => {
  const cluster = new Fixture();
  const [, , broken] = cluster.state.workers.keys();
  for (let i = 0; i < 40; i++) {
    const key = `load-${i}`;
    cluster.client(ALICE, updateGraph([[key, [], "load"]], { retries: 1 }));
    while (cluster.state.view.tasks.runnerOf(key as Key) === broken) cluster.fail(key);
    cluster.finish(key, 100_000);
  }
});

Deno.test("An actor does not go to a worker that has lost its threads", () => {
  const cluster = new Fixture();
  const [lamed] = cluster.state.workers.keys();
  cluster.worker(lamed as Address, { op: "worker-threads", nthreads: 0, stimulus_id: "lost" });
  const workers = Array.from({ length: 6 }, (_, i) => cluster.run("Counter", i, { actor: true }));
  assertEquals([workers.includes(lamed), counts(workers)], [false, [2, 2, 2]]);
});

Deno.test("Actors whose constructors failed don't count", () => {
  const cluster = new Fixture();
  const workers = [...cluster.state.workers.keys()];
  for (let i = 0; i < 3; i++) {
    const onFirst = { actor: true, workers: workers.slice(0, 1) };
    cluster.client(ALICE, updateGraph([[`Broken-${i}`, [], "Broken"]], onFirst));
    cluster.fail(`Broken-${i}`);
  }
  assertEquals(workers.map((_, i) => cluster.run("Counter", i, { actor: true })), workers);
});

Deno.test("Kept results are spread over a small or large pool, whatever its workers hold", () => {
  for (const count of [3, 30]) {
    const cluster = new SchedulerFixture();
    const workers = Array.from({ length: count }, (_, i) => `tls://10.0.1.1:${1000 + i}` as Address);
    for (const worker of workers) cluster.addWorker(worker);
    for (const [i, worker] of workers.slice(1).entries()) cluster.give(worker, `a${i}`, `b${i}`);
    const used = workers.map((_, i) => {
      cluster.client(ALICE, updateGraph([[`f${i}`, [], `f${i}`]]));
      const worker = cluster.state.view.tasks.runnerOf(`f${i}` as Key);
      cluster.finish(`f${i}`);
      return worker;
    });
    assertEquals(new Set(used).size, count);
  }
});
