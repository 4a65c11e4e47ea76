import { assert, assertEquals } from "@std/assert";
import type { Address } from "../../../protocol/messages/types/field_validators.ts";
import { ALICE, keys, SchedulerFixture } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { type GraphRowSpec, updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";
import type { SchedulerStateOptions } from "../scheduler_state.ts";

/** Workers of one thread, which have run tasks of the function "f" for so many seconds. */
class Fixture extends SchedulerFixture {
  #made = 0;

  constructor(workers: number, seconds: readonly number[], options: SchedulerStateOptions = {}) {
    super(options);
    for (let i = 0; i < workers; i++) this.addWorker(`tls://10.0.1.1:${1000 + i}` as Address);
    for (const one of seconds) {
      this.map(1);
      this.finishAll(one);
    }
  }

  /** Submits tasks of "f". Returns their numbers by the worker that they are sent to. */
  map(count: number, after: (keys: string[]) => GraphRowSpec[] = () => []): Map<string, number[]> {
    const names = Array.from({ length: count }, () => `f-${this.#made++}`);
    const rows = [...names.map((name): GraphRowSpec => [name, [], "f"]), ...after(names)];
    const sent = new Map<string, number[]>();
    for (const line of this.client(ALICE, updateGraph(rows))) {
      const [worker = "", op, key = ""] = line.split(" ");
      if (op === "compute-task") sent.set(worker, [...sent.get(worker) ?? [], Number(key.slice(2))]);
    }
    return sent;
  }

  /** The workers end all tasks, and the client releases them. */
  finishAll(seconds: number): void {
    const names = [...this.state.tasks.keys()];
    for (const name of names) this.finish(name, 8, seconds);
    this.client(ALICE, { op: "client-releases-keys", keys: keys(...names) });
  }
}

/** Whether tasks went to so few of 100 workers that most messages were saved. */
function isBatched(workersUsed: number): boolean {
  return workersUsed <= 100 / 3;
}

function sizes(sent: ReadonlyMap<string, readonly number[]>): number[] {
  return Array.from(sent.values(), ({ length }) => length);
}

Deno.test("Short siblings are batched onto few of many workers, adjacent tasks together", () => {
  for (const count of [100, 400]) { // 400 tasks are root-ish
    const sent = new Fixture(100, [0]).map(count);
    assertEquals([...sent.values()].flat().length, count, "all tasks are sent");
    assert(isBatched(sent.size), `${sent.size} workers got tasks`);
    assert(sent.size >= 10, `Only ${sent.size} workers share the tasks`);
    for (const tasks of sent.values()) {
      assertEquals(Math.max(...tasks) - Math.min(...tasks), tasks.length - 1);
    }
  }
});

Deno.test("The longer siblings take, the smaller their batches are", () => {
  const most = (seconds: number) => Math.max(...sizes(new Fixture(200, [seconds]).map(200)));
  const batches = [0, 0.001, 0.004, 0.01, 1].map(most);
  assertEquals(batches, batches.toSorted((left, right) => right - left));
  assert(most(0) > most(0.004), "the shortest tasks have larger batches than those of milliseconds");
  assertEquals(most(1), 1, "no long task waits behind a sibling while a worker is idle");
});

Deno.test("Each of a few workers has its share of short siblings", () => {
  assertEquals(sizes(new Fixture(2, [0]).map(10)), [5, 5]);
  assertEquals(sizes(new Fixture(30, [0]).map(20)), new Array(20).fill(1));
});

Deno.test("Siblings are not batched if they may be long, or could not be stolen later", () => {
  const used = (seconds: readonly number[], options: SchedulerStateOptions = {}) =>
    new Fixture(100, seconds, options).map(100).size;
  assert(isBatched(used([0])));
  assertEquals(used([]), 100, "nothing is known");
  assertEquals(used([], { defaultTaskDurations: { f: 0 } }), 100, "nothing was seen");
  assertEquals(used([1, ...new Array(20).fill(0)]), 100, "one was long, a while ago");
  assertEquals(used([0], { stealingInterval: Infinity }), 100);
  assertEquals(used([0], { workerQueueTime: 0 }), 100);
  assertEquals(used([0], { workerSaturation: Infinity }), 100);
});

Deno.test("Short siblings are spread if much work may follow each of them", () => {
  const used = (inputs: number, name: string) =>
    new Fixture(100, [0]).map(100, (names) =>
      Array.from(
        { length: names.length / inputs },
        (_, i) => [`after-${i}`, names.slice(i * inputs, (i + 1) * inputs), name],
      )).size;
  assertEquals(used(1, "f"), 100, "chains");
  assertEquals(used(2, "unknown"), 100);
  assert(isBatched(used(2, "f")), "a tree of short tasks");
});

Deno.test("A task does not join siblings that were sent before", () => {
  const fixture = new Fixture(100, [0]);
  const busy = fixture.map(101); // the last batch is not full
  const [worker = ""] = fixture.map(1).keys();
  assert(!busy.has(worker));
});

Deno.test("Siblings do not join a worker that is full", () => {
  const sent = new Fixture(20, [0.001], { workerQueueTime: 0.003 }).map(400);
  assertEquals(sent.size, 20);
  assert(Math.max(...sizes(sent)) <= 3, "no worker has more than 3 ms of work");
});

Deno.test("Batches of short siblings rotate over all workers, so that results are spread", () => {
  const fixture = new Fixture(100, [0], { workerTtl: Infinity }); // workers send no heartbeats for 600 s
  const used = new Set<string>();
  for (let i = 0; i < 10; i++) {
    for (const worker of fixture.map(100).keys()) used.add(worker);
    fixture.finishAll(0);
  }
  assertEquals(used.size, 100);
});

Deno.test("Siblings that turn out to be long are taken back for idle workers", () => {
  const fixture = new Fixture(100, [0]);
  const idle = 100 - fixture.map(100).size;
  assert(idle > 0);
  fixture.state.handle([{ op: "tick" }], fixture.now + 1);
  const recalled = fixture.flush().filter((line) => line.includes(" recall-tasks "));
  assertEquals(recalled.flatMap((line) => line.split(" ").slice(2)).length, idle);
});

Deno.test("Actors are spread, however quickly they are made", () => {
  const fixture = new Fixture(100, [0]);
  const rows = Array.from({ length: 100 }, (_, i): GraphRowSpec => [`actor-${i}`, [], "f"]);
  const sent = fixture.client(ALICE, updateGraph(rows, { actor: true }));
  const workers = sent.filter((line) => line.includes(" compute-task ")).map((line) => line.split(" ")[0]);
  assertEquals(new Set(workers).size, 100);
});

Deno.test("A task that kills its workers makes at most one of its short siblings fail", () => {
  for (const [workers, tasks] of [[1, 200], [5, 200], [100, 100]] as const) {
    const fixture = new Fixture(workers, [0]);
    fixture.map(tasks);
    const all = [...fixture.state.tasks.values()];
    const [killer] = all;
    for (;;) {
      const fatal = killer?.processingOn;
      const other = all.find((ts) => ts.processingOn !== null && ts.processingOn !== fatal);
      if (other !== undefined) fixture.finish(other.key, 8, 0);
      else if (!fatal) break;
      else {
        fixture.removeWorker(fatal.address);
        fixture.addWorker(fatal.address); // as by its nanny
      }
    }
    assertEquals(killer?.stateName, "erred");
    assert(all.filter(({ stateName }) => stateName !== "memory").length <= 2);
  }
});

/** A graph in which each task of "add" takes `inputs` results of "f", on four workers of one thread. */
class Sums extends Fixture {
  /** Results of "f" that are not on the worker of the first input of their sum. */
  apart = 0;
  /** Maximum number of tasks of "f" that a worker had at a time. */
  most = 0;

  constructor(count: number, inputs: number, options: SchedulerStateOptions = {}) {
    super(4, [], options);
    this.map(count * inputs, (names) =>
      Array.from(
        { length: count },
        (_, i): GraphRowSpec => [`add-${i}`, names.slice(i * inputs, (i + 1) * inputs), "add"],
      ));
  }

  /** The workers take turns to end a task, and do their sums at once. */
  run(nbytes: number, seconds: number): this {
    while (!this.state.view.tasks.isIdle) {
      for (const worker of this.state.view.workers.processing().keys()) {
        const names = this.state.view.workers.processing().get(worker) ?? [];
        this.most = Math.max(this.most, names.length);
        if (names[0] !== undefined) this.finish(names[0], nbytes, seconds);
        this.#finishSums();
      }
    }
    return this;
  }

  #finishSums(): void {
    for (const name of [...this.state.view.workers.processing().values()].flat()) {
      if (!name.startsWith("add")) continue;
      const holders = this.state.tasks.get(name)?.dependencies.list.map(({ whoHas }) => whoHas.list[0]) ?? [];
      this.apart += holders.filter((ws) => ws !== holders[0]).length;
      this.finish(name);
    }
  }
}

Deno.test("Queued tasks whose large results are used together go to one worker, within a bound", () => {
  for (const inputs of [2, 4]) {
    const { apart, most } = new Sums(40, inputs).run(8e6, 0.1);
    assert(apart < 10 * (inputs - 1), `${apart} of ${40 * inputs} results have to be moved`);
    assert(most <= 2 * inputs, `A worker with room for 2 tasks had ${most}`);
  }
});

Deno.test("Queued tasks don't join each other on a full worker if that gains little, or may cost time", () => {
  assertEquals(new Sums(40, 2).run(1e5, 0.1).most, 2, "small results");
  assertEquals(new Sums(40, 2).run(8e6, 10).most, 2, "long tasks");
  assertEquals(new Sums(6, 2).run(8e6, 0.1).most, 2, "few are queued");
  assertEquals(new Sums(40, 2, { stealingInterval: Infinity }).run(8e6, 0.1).most, 2, "no stealing");
});
