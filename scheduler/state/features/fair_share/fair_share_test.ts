import { assert, assertEquals } from "@std/assert";
import type { ClientId, Key } from "../../../../protocol/messages/types/field_validators.ts";
import { A, ALICE, B, BOB, SchedulerFixture } from "../../../../tests/support/scheduler/scheduler_fixture.ts";
import { type GraphRowSpec, updateGraph } from "../../../../tests/support/scheduler/scheduler_simulation.ts";
import { LEAD } from "./fair_share.ts";

/** A scheduler with two workers that run what is most urgent, as real ones do. */
class Fixture extends SchedulerFixture {
  /** Keys of tasks in the order in which they ended. */
  readonly ended: string[] = [];
  /** Tasks with such keys fail. */
  failing = /^$/;

  constructor() {
    super({ workerQueueTime: 0 }); // workers hold no more than they run
    for (const worker of [A, B]) this.addWorker(worker);
  }

  /** Each worker ends `count` tasks. */
  run(count: number): void {
    for (let i = 0; i < count; i++) for (const worker of [A, B]) this.#runOne(worker);
  }

  #runOne(worker: typeof A): void {
    const [first] = [...this.state.workers.get(worker)?.processing ?? []].sort((left, right) => {
      const i = left.priority.findIndex((part, at) => part !== right.priority[at]);
      return (left.priority[i] ?? 0) - (right.priority[i] ?? 0);
    });
    if (first === undefined) return;
    this.ended.push(first.key);
    if (this.failing.test(first.key)) this.fail(first.key);
    else this.finish(first.key);
  }

  /** How many tasks had ended before this one. */
  placeOf(key: string): number {
    const place = this.ended.indexOf(key);
    assert(place >= 0, `${key} has not ended`);
    return place;
  }

  priority(key: string): readonly number[] | undefined {
    return this.state.tasks.get(key as Key)?.priority;
  }
}

/** Independent tasks, and one that takes all their results. */
function sumOf(name: string, count: number): GraphRowSpec[] {
  const inputs = Array.from({ length: count }, (_, i) => `${name}-${i}`);
  return [...inputs.map((key): GraphRowSpec => [key, [], name]), [`${name}-sum`, inputs, `${name}-sum`]];
}

Deno.test("Fair sharing lets a client with ten tasks start at once beside one with very many", () => {
  const fixture = new Fixture();
  fixture.client(ALICE, updateGraph(sumOf("many", 200)));
  fixture.run(20);
  const before = fixture.ended.length;
  fixture.client(BOB, updateGraph(sumOf("few", 10)));
  fixture.run(20);
  assert(fixture.placeOf("few-sum") < before + 30, "its tasks alternate with the others, on workers, too");
  fixture.run(100);
  assertEquals(fixture.ended.length, 212);
});

Deno.test("Fair sharing starves neither of two clients with many graphs", () => {
  const fixture = new Fixture();
  for (const name of ["a", "b", "c"]) fixture.client(ALICE, updateGraph(sumOf(name, 100)));
  fixture.run(20);
  for (const name of ["x", "y"]) fixture.client(BOB, updateGraph(sumOf(name, 100)));
  fixture.client(ALICE, updateGraph(sumOf("d", 100)));
  fixture.run(80);
  const counts = ["a", "b", "x", "y"].map((name) =>
    fixture.ended.filter((key) => key.startsWith(name)).length
  );
  const [a = 0, b = 0, x = 0, y = 0] = counts;
  assert(Math.abs(a + b - 40 - (x + y)) <= 6, `since the second came, both had as many: ${counts}`);
  fixture.run(300);
  assert(fixture.placeOf("y-sum") < fixture.placeOf("c-sum"));
  assert(fixture.placeOf("c-sum") < fixture.placeOf("d-sum"), "graphs of one client keep their order");
});

Deno.test("Fair sharing lets queued tasks pass those that fill the workers, unless they are of the same client", () => {
  function startedBeside(...fillers: readonly ClientId[]): number {
    const fixture = new Fixture();
    const steps = (name: string) =>
      updateGraph(Array.from({ length: 60 }, (_, i) => [`${name}-${i}`]), { workers: [A, B] });
    fixture.client(BOB, updateGraph(sumOf("load", 30)));
    for (const client of fillers) fixture.client(client, steps(client));
    fixture.run(20);
    return fixture.ended.filter((key) => key.startsWith("load")).length;
  }
  assert(startedBeside(ALICE) >= 16);
  assertEquals([startedBeside(BOB), startedBeside(ALICE, BOB)], [4, 4]);
});

Deno.test("Fair sharing does not let a queued task pass another client's tasks that take its results", () => {
  const fixture = new Fixture();
  const loads = sumOf("load", 100).slice(0, -1);
  fixture.client(BOB, updateGraph(loads));
  const uses = loads.flatMap(([key]) => [1, 2, 3, 4].map((i): GraphRowSpec => [`use-${i}-${key}`, [key]]));
  fixture.client(ALICE, updateGraph(uses));
  fixture.run(80);
  const count = (name: string) => fixture.ended.filter((key) => key.startsWith(name)).length;
  assert(count("load") - count("use") / 4 <= 6, `${count("load")} loads for ${count("use")} uses`);
});

Deno.test("Fair sharing lets queued tasks pass although a third client takes one of their results", () => {
  const fixture = new Fixture();
  const third = "third" as ClientId;
  fixture.state.addClient(third, fixture.now);
  fixture.client(ALICE, updateGraph(sumOf("step", 100), { workers: [A, B] }));
  fixture.client(BOB, updateGraph(sumOf("load", 10)));
  fixture.client(third, updateGraph([["use", ["load-0"]]]));
  fixture.run(60);
  assert(fixture.placeOf("load-sum") < 40);
});

Deno.test("Fair sharing gives a new client no head start because a straggler has just ended", () => {
  const fixture = new Fixture();
  fixture.client(ALICE, updateGraph(sumOf("many", 200)));
  for (const i of [...Array.from({ length: 100 }, (_, i) => i + 1), 0, 101]) fixture.finish(`many-${i}`);
  fixture.client(BOB, updateGraph([["new"]]));
  assertEquals(fixture.priority("new"), [0, 1, 102]);
});

Deno.test("Fair sharing forgets the positions of a graph when all work is done, whichever task ended last", () => {
  const fixture = new Fixture();
  fixture.client(ALICE, updateGraph(sumOf("old", 100).slice(0, -1)));
  for (let i = 1; i <= 100; i++) fixture.finish(`old-${i % 100}`);
  fixture.client(BOB, updateGraph(sumOf("many", 100)));
  fixture.client(ALICE, updateGraph([["new"]]));
  assertEquals(fixture.priority("new"), fixture.priority("many-0"));
});

Deno.test("Fair sharing lets queued tasks pass tasks that fill the workers and all fail", () => {
  const fixture = new Fixture();
  fixture.failing = /^step/;
  fixture.client(BOB, updateGraph(sumOf("load", 30)));
  fixture.client(
    ALICE,
    updateGraph(Array.from({ length: 60 }, (_, i) => [`step-${i}`]), { workers: [A, B] }),
  );
  fixture.run(20);
  const { length } = fixture.ended.filter((key) => key.startsWith("load"));
  assert(length >= 16, `Only ${length} have ended`);
});

Deno.test("Fair sharing gives a single client the same priorities as Dask", () => {
  const fixture = new Fixture();
  for (const key of ["x", "y", "z"]) fixture.client(ALICE, updateGraph([[key], [`${key}-next`, [key]]]));
  assertEquals(["x", "x-next", "y", "y-next", "z"].map((key) => fixture.priority(key)), [
    [0, 1, 0],
    [0, 1, 1],
    [0, 2, 0],
    [0, 2, 1],
    [0, 3, 0],
  ]);
});

Deno.test("Fair sharing does not make a client wait behind tasks that it released", () => {
  const fixture = new Fixture();
  fixture.client(ALICE, updateGraph(sumOf("a", 200)));
  fixture.client(BOB, updateGraph(sumOf("b", 200)));
  fixture.run(10);
  const keys = sumOf("a", 200).map(([key]) => key as Key);
  fixture.client(ALICE, { op: "client-releases-keys", keys });
  fixture.client(ALICE, updateGraph([["late"]]));
  fixture.run(10);
  assert(fixture.placeOf("late") < 40);
});

Deno.test("Fair sharing keeps tasks of different priority apart", () => {
  const fixture = new Fixture();
  fixture.client(ALICE, updateGraph(sumOf("many", 200)));
  fixture.client(ALICE, updateGraph(sumOf("urgent", 20), { priority: 1 }));
  fixture.run(5);
  fixture.client(BOB, updateGraph(sumOf("few", 10)));
  fixture.run(30);
  assert(fixture.placeOf("urgent-sum") < fixture.placeOf("few-0"));
  assert(fixture.placeOf("few-sum") < 60);
});

Deno.test("Fair sharing lets no client pass its own tasks by releasing a result", () => {
  const fixture = new Fixture();
  fixture.client(ALICE, updateGraph(Array.from({ length: 20 }, (_, i) => [`early-${i}`])));
  fixture.run(1);
  fixture.client(ALICE, { op: "client-releases-keys", keys: fixture.ended as Key[] });
  fixture.client(ALICE, updateGraph([["late"]]));
  assertEquals([fixture.priority("early-19"), fixture.priority("late")], [[0, 1, 19], [0, 2, 0]]);
});

Deno.test("Fair sharing orders single tasks of one generation one after another", () => {
  const fixture = new Fixture();
  const names = ["x", "y", "z"];
  for (const key of names) fixture.client(ALICE, { ...updateGraph([[key]]), fifo_timeout: 60 });
  assertEquals(names.map((key) => fixture.priority(key)), [[0, 1, 0], [0, 1, 1], [0, 1, 2]]);
});

/** Has the client of the task `parent` submit independent tasks. */
function submitFrom(fixture: Fixture, parent: string, ...graphs: (readonly string[])[]): void {
  const client = `of-${parent}-${graphs[0]?.[0]}` as ClientId;
  fixture.state.addClient(client, fixture.now, parent as Key);
  for (const keys of graphs) fixture.client(client, updateGraph(keys.map((key) => [key, [], "many"])));
}

Deno.test("Fair sharing runs subtasks before their parent's siblings, the deepest first", () => {
  const fixture = new Fixture();
  fixture.client(ALICE, updateGraph(sumOf("many", 50)));
  submitFrom(fixture, "many-1", ["a"]);
  submitFrom(fixture, "many-1", ["b"]); // another client of it
  submitFrom(fixture, "b", ["c", "d"]);
  submitFrom(fixture, "unknown", ["e"]);
  const orders = ["c", "d", "a", "b", "many-0", "e"].map((key) => fixture.priority(key)?.[2]);
  assertEquals(orders, [1 - 2 * LEAD, 2 - 2 * LEAD, -LEAD, 1 - LEAD, 0, 0]);
  assertEquals(fixture.priority("c")?.[1], fixture.priority("many-0")?.[1]);
});

Deno.test("Fair sharing makes a task that submits very many subtasks alternate with other clients", () => {
  const fixture = new Fixture();
  fixture.client(ALICE, updateGraph(sumOf("many", 1)));
  const keys = Array.from({ length: 400 }, (_, i) => `many-sub-${i}`);
  submitFrom(fixture, "many-0", keys.slice(0, 10), keys.slice(10, 100), keys.slice(100));
  const orders = keys.slice(0, 100).map((key) => fixture.priority(key)?.[2]);
  assertEquals(orders, orders.map((_, i) => i - LEAD), "without a gap, and none twice");
  fixture.client(BOB, updateGraph(sumOf("few", 10)));
  fixture.run(250);
  assert(fixture.placeOf("few-sum") < LEAD + 40);
});

Deno.test("Fair sharing gives a task that runs again a new range of queue-jumping positions", () => {
  const fixture = new Fixture();
  fixture.client(ALICE, updateGraph([["parent"]]));
  submitFrom(fixture, "parent", Array.from({ length: LEAD }, (_, i) => `first-${i}`));
  const worker = fixture.state.tasks.get("parent" as Key)?.processingOn?.address;
  assert(worker !== undefined);
  fixture.removeWorker(worker);
  fixture.run(LEAD);
  assertEquals(fixture.stateOf("parent"), "processing");
  submitFrom(fixture, "parent", ["second"]);
  assertEquals(fixture.priority("second")?.[2], -LEAD);
});

Deno.test("Fair sharing gives a subtask the priority of its parent, unless it has its own", () => {
  const fixture = new Fixture();
  fixture.client(ALICE, { ...updateGraph([["parent"]]), annotations: { priority: 5 } });
  submitFrom(fixture, "parent", ["plain"]);
  const client = "of-parent-plain" as ClientId;
  fixture.client(client, { ...updateGraph([["own"]]), annotations: { priority: 0 } });
  assertEquals(["plain", "own"].map((key) => fixture.priority(key)?.[0]), [-5, 0]);
});
