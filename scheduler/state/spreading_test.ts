import { assertEquals } from "@std/assert";
import type { GraphAnnotations } from "../../messages/client_scheduler.ts";
import type { Address, Key } from "../../messages/common.ts";
import { ALICE, keys, SchedulerFixture } from "../../testing/scheduler_fixture.ts";
import { updateGraph } from "../../testing/scheduler_simulation.ts";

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
    const worker = this.state.tasks.get(key as Key)?.processingOn?.address;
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
