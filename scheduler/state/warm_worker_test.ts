import { assert, assertEquals, assertNotEquals } from "@std/assert";
import type { Address, Key } from "../../messages/common.ts";
import { ALICE, keys, SchedulerFixture } from "../../testing/scheduler_fixture.ts";
import { updateGraph } from "../../testing/scheduler_simulation.ts";

/** Workers of one thread, and a client that submits one task after the other. */
class Fixture extends SchedulerFixture {
  #made = 0;

  constructor(workers: number) {
    super();
    for (let i = 0; i < workers; i++) this.addWorker(`tls://10.0.1.1:${1000 + i}` as Address);
  }

  /** Submits a task, so many seconds after the last message. Returns its key and its worker. */
  submit(pause = 0.001): { key: string; worker: Address | undefined } {
    const key = `f${this.#made++}`; // of one group they would be root-ish
    this.now += pause - 1; // a message takes a second
    this.client(ALICE, updateGraph([[key, [], key]]));
    return { key, worker: this.state.tasks.get(key as Key)?.processingOn?.address };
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

Deno.test("Results that are kept are spread over the workers", () => {
  for (const workers of [3, 30]) {
    const byWorker = Map.groupBy(new Fixture(workers).run(4 * workers, { keeps: true }), (worker) => worker);
    assertEquals(byWorker.size, workers);
    for (const { length } of byWorker.values()) assert(Math.abs(length - 4) <= 1, `${length} results`);
  }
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
