import { assert, assertEquals, assertThrows } from "@std/assert";
import type { Key } from "../../../../protocol/messages/types/field_validators.ts";
import { TaskGroups } from "./task_groups.ts";
import { NO_DETAILS } from "./task_details.ts";
import { HeldTasks, OrderedTaskSet, TaskQueue, WantedTasks } from "./task_collections.ts";
import { runsBefore, TaskState } from "./task_state.ts";
import { AssertionError } from "../../../../internal/assert.ts";
import * as fc from "fast-check";

const group = new TaskGroups({}).ofName("value" as Key);
const tasksOf = (count: number): TaskState[] =>
  Array.from(
    { length: count },
    (_, i) => new TaskState(`value-${i}` as Key, null, null, group, [0, 0, i], i, NO_DETAILS),
  );
const sorted = (tasks: Iterable<TaskState>): number[] =>
  Array.from(tasks, ({ sequence }) => sequence).sort((a, b) => a - b);

for (const Tasks of [WantedTasks, HeldTasks]) {
  Deno.test(`${Tasks.name} has each of many tasks once, and forgets those that are removed`, () => {
    const many = tasksOf(100_000);
    const tasks = new Tasks();
    for (const ts of [...many, ...many]) tasks.add(ts);
    assertEquals([tasks.size, many.every((ts) => tasks.has(ts))], [many.length, true]);
    assertEquals(sorted(tasks), sorted(many));
    const first = many[0] as TaskState;
    assertEquals([tasks.delete(first), tasks.delete(first), tasks.has(first)], [true, false, false]);
    // Whoever walks through it may remove what it finds.
    for (const ts of tasks) tasks.delete(ts);
    assertEquals([tasks.size, [...tasks]], [0, []]);
    tasks.add(first);
    assertEquals([...tasks], [first]);
    tasks.clear();
    assertEquals([tasks.size, tasks.has(first), [...tasks]], [0, false, []]);
  });

  Deno.test(`${Tasks.name} of several owners share tasks as Sets do`, async () => {
    const tasks = tasksOf(100);
    const step = fc.tuple(fc.nat(2), fc.nat(tasks.length - 1));
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 1000, size: "max" }), (steps) => {
        const owners = [0, 1, 2].map(() => ({ tasks: new Tasks(), model: new Set<TaskState>() }));
        for (const [owner, number] of steps) { // adds a task that is not there, and removes one that is
          const ts = tasks[number] as TaskState;
          const { tasks: own, model } = owners[owner] as (typeof owners)[0];
          assertEquals(own.has(ts), model.has(ts));
          if (model.delete(ts)) assertEquals(own.delete(ts), true);
          else own.add(model.add(ts) && ts);
          assertEquals(own.size, model.size);
        }
        for (const { tasks: own, model } of owners) {
          assertEquals(sorted(own), sorted(model));
          own.clear();
        }
      }),
      { seed: 11, numRuns: 100 },
    );
  });
}

Deno.test("OrderedTaskSet keeps its tasks in insertion order, as a Set does", async () => {
  const tasks = tasksOf(300);
  const numbers = fc.array(fc.nat(tasks.length - 1), { maxLength: 1000, size: "max" });
  await fc.assert(
    fc.property(numbers, (steps) => {
      const [line, model] = [new OrderedTaskSet(), new Set<TaskState>()];
      for (const number of steps) { // adds a task that is not there, and removes one that is
        const ts = tasks[number] as TaskState;
        assertEquals(line.has(ts), model.has(ts));
        if (!model.has(ts)) line.add(ts);
        else assertEquals(line.delete(ts), true);
        if (!model.delete(ts)) model.add(ts);
        const all = [...model];
        assertEquals(
          [line.size, line.first?.key, line.last?.key],
          [all.length, all[0]?.key, all.at(-1)?.key],
        );
      }
      assertEquals(Array.from(line, ({ key }) => key), Array.from(model, ({ key }) => key));
      for (const ts of model) line.delete(ts);
      assertEquals([line.size, line.first, [...line]], [0, undefined, []]);
    }),
    { seed: 7, numRuns: 100 },
  );
});

Deno.test("OrderedTaskSet refuses a task that is in another OrderedTaskSet", () => {
  const ts = new TaskState("x" as Key, null, null, group, [0, 0, 0], 0, NO_DETAILS);
  const [line, other] = [new OrderedTaskSet(), new OrderedTaskSet()];
  line.add(ts);
  assertEquals([other.has(ts), other.delete(ts)], [false, false]);
  assertThrows(() => other.add(ts), AssertionError, "already in an ordered set");
});

Deno.test("OrderedTaskSet does not compact its array on every deletion", () => {
  const tasks = tasksOf(200_000); // it would take minutes
  const line = new OrderedTaskSet();
  for (const ts of tasks) line.add(ts);
  const [left, gone] = [tasks.filter((_, i) => i % 2 === 0), tasks.filter((_, i) => i % 2 === 1)];
  for (const ts of gone) line.delete(ts);
  assertEquals([line.size, line.first?.key, line.last?.key], [100_000, "value-0", "value-199998"]);
  for (const ts of left) assertEquals(line.delete(ts), true);
  assertEquals(line.size, 0);
});

function task(order: number, sequence: number): TaskState {
  return new TaskState(`${sequence}` as Key, null, null, group, [0, 0, order], sequence, NO_DETAILS);
}

Deno.test("TaskQueue gives the first task, whatever was pushed and removed in between", async () => {
  // A number adds a task with this priority; null removes the first task, a negative number another one.
  const step = fc.oneof(fc.constant(null), fc.integer({ min: -20, max: 5 }));
  const steps = fc.array(step, { maxLength: 300 });
  await fc.assert(
    fc.property(steps, fc.boolean(), (numbers, isRising) => {
      const queue = new TaskQueue();
      const model: TaskState[] = [];
      for (const [i, number] of numbers.entries()) {
        const removed = number === null ? queue.peek() : number < 0 ? model.at(number) : undefined;
        if (number !== null && number >= 0) {
          const added = task(isRising ? i + number : number, i);
          queue.push(added);
          model.push(added);
        } else if (removed !== undefined) {
          assert(queue.has(removed) && queue.remove(removed));
          assert(!queue.has(removed) && !queue.remove(removed));
          model.splice(model.indexOf(removed), 1);
        }
        assertEquals(queue.size, model.length);
        const first = model.reduce<TaskState | undefined>(
          (best, ts) => best === undefined || runsBefore(ts, best) ? ts : best,
          undefined,
        );
        assert(queue.peek() === first);
        assertEquals(new Set(queue.values()), new Set(model));
      }
    }),
    { seed: 42, numRuns: 300 },
  );
});

Deno.test("TaskQueue keeps the order of a long queue while tasks are removed from its front", () => {
  const queue = new TaskQueue();
  let added = 0;
  for (let taken = 0; taken < 10_000; taken++) {
    while (added < Math.min(2 * taken + 3000, 10_000)) queue.push(task(added, added++));
    const first = queue.peek();
    assert(first !== undefined && queue.remove(first));
    assertEquals(first.sequence, taken);
  }
  assertEquals([queue.size, queue.peek()], [0, undefined]);
});
