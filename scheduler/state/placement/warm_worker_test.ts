import { assertEquals, assertNotEquals } from "@std/assert";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import { ALICE, keys, SchedulerFixture } from "../../../tests/support/scheduler_fixture.ts";
import { type GraphRowSpec, updateGraph } from "../../../tests/support/scheduler_simulation.ts";

/** Workers of one thread, and a client that submits one task after the other. */
class Fixture extends SchedulerFixture {
  #made = 0;

  constructor(workers: number, nthreads = 1) {
    super();
    for (let i = 0; i < workers; i++) this.addWorker(`tls://10.0.1.1:${1000 + i}` as Address, nthreads);
  }

  /** Submits a task, so many seconds after the last message. Returns its key and its worker. */
  submit(pause = 0.001): { key: string; worker: Address | undefined } {
    const key = `f${this.#made++}`; // of one group they would be root-ish
    this.now += pause - 1; // a message takes a second
    this.client(ALICE, updateGraph([[key, [], key]]));
    return { key, worker: this.state.runnerOf(key as Key) };
  }

  /** Runs tasks one after the other. Returns their workers. */
  run(count: number, { pause = 0.001, keeps = false } = {}): (Address | undefined)[] {
    return Array.from({ length: count }, () => {
      const { key, worker } = this.submit(pause);
      this.finish(key);
      if (keeps) return worker;
      this.now--;
      this.client(ALICE, { op: "client-releases-keys", keys: keys(key) });
      return worker;
    });
  }
}

Deno.test("Tasks that follow each other closely stay on one worker", () => {
  for (const workers of [2, 30]) assertEquals(new Set(new Fixture(workers).run(10)).size, 1);
});

Deno.test("Workers take turns on a quiet cluster", () => {
  assertEquals(new Set(new Fixture(3).run(3, { pause: 0.2 })).size, 3);
});

Deno.test("Results that are kept are spread over the workers, whatever those hold", () => {
  for (const workers of [3, 30]) {
    const cluster = new Fixture(workers);
    const [, ...others] = cluster.state.workers.keys();
    for (const [i, worker] of others.entries()) cluster.give(worker, `a${i}`, `b${i}`, `c${i}`);
    assertEquals(new Set(cluster.run(workers, { keeps: true })).size, workers);
  }
});

Deno.test("Large results that are kept are spread, though other tasks run and are released in between", () => {
  const cluster = new Fixture(3);
  const holders = Array.from({ length: 6 }, (_, i) => {
    cluster.now--;
    cluster.client(ALICE, updateGraph([[`load-${i}`, [], "load"]]));
    const worker = cluster.state.runnerOf(`load-${i}` as Key);
    cluster.finish(`load-${i}`, 2 ** 20);
    cluster.client(ALICE, updateGraph([[`check-${i}`, [`load-${i}`], "check"]]));
    cluster.finish(`check-${i}`);
    cluster.now--;
    cluster.client(ALICE, { op: "client-releases-keys", keys: keys(`check-${i}`) });
    return worker;
  });
  assertEquals(new Set(holders).size, 3);
});

Deno.test("Tasks that come together reach as many workers", () => {
  const cluster = new Fixture(20, 4);
  cluster.run(1);
  cluster.now--;
  const rows = Array.from({ length: 20 }, (_, i): GraphRowSpec => [`g${i}`, [], `g${i}`]);
  const sent = cluster.client(ALICE, updateGraph(rows)).filter((line) => line.includes("compute-task"));
  assertEquals(new Set(sent.map((line) => line.split(" ")[0])).size, 20);
});

Deno.test("A failure does not make a worker warm again", () => {
  const cluster = new Fixture(2);
  const [first, , third] = [cluster.submit(), cluster.submit(), cluster.submit()];
  assertEquals(third.worker, first.worker);
  cluster.finish(first.key);
  cluster.client(ALICE, { op: "client-releases-keys", keys: keys(first.key) });
  cluster.now += 60;
  cluster.fail(third.key);
  assertEquals(cluster.state.workers.get(third.worker as Address)?.pool.warm, null);
});

Deno.test("A warm worker gets one task, and the next one goes elsewhere", () => {
  const cluster = new Fixture(2);
  const [warm] = cluster.run(1);
  assertEquals(cluster.submit().worker, warm);
  assertNotEquals(cluster.submit().worker, warm);
});

Deno.test("A worker that fails its tasks does not attract them", () => {
  const cluster = new Fixture(3);
  cluster.run(1);
  const tried = Array.from({ length: 4 }, () => {
    const { key, worker } = cluster.submit();
    cluster.now--;
    cluster.fail(key);
    return worker;
  });
  assertEquals(new Set(tried).size, 3);
});

Deno.test("A warm worker that is paused gets no task", () => {
  const cluster = new Fixture(2);
  const [warm] = cluster.run(1);
  cluster.now--;
  cluster.worker(warm as Address, { op: "worker-status-change", status: "paused", stimulus_id: "pause" });
  assertNotEquals(cluster.submit().worker, warm);
});

Deno.test("A worker is not warm if its last result is kept, though it has freed another one", () => {
  const cluster = new Fixture(3);
  const first = cluster.submit();
  cluster.finish(first.key);
  cluster.now--;
  cluster.client(ALICE, updateGraph([["kept", [first.key], "kept"]]));
  cluster.client(ALICE, { op: "client-releases-keys", keys: keys(first.key) });
  cluster.finish("kept");
  assertNotEquals(cluster.submit().worker, first.worker);
});

Deno.test("Root-ish tasks that follow each other closely stay on one worker, too", () => {
  const cluster = new Fixture(2);
  const held = Array.from({ length: 10 }, (_, i): GraphRowSpec => [`g-${i}`, [], "g"]);
  cluster.client(ALICE, updateGraph(held));
  for (const [key] of held) cluster.finish(key);
  const workers = Array.from({ length: 6 }, (_, i) => {
    const key = `g-${100 + i}`;
    cluster.now--;
    cluster.client(ALICE, updateGraph([[key, [], "g"]]));
    const worker = cluster.state.runnerOf(key as Key);
    cluster.finish(key);
    cluster.now--;
    cluster.client(ALICE, { op: "client-releases-keys", keys: keys(key) });
    return worker;
  });
  assertEquals(new Set(workers).size, 1);
});
