import { assertEquals } from "@std/assert";
import fc from "fast-check";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { TaskGroups } from "./task_groups.ts";
import { NO_DETAILS } from "./task_details.ts";
import { HeldTasks, WantedTasks } from "./task_collections.ts";
import { TaskState } from "./task_state.ts";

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

  Deno.test(`${Tasks.name} of several owners share tasks as Sets do`, () => {
    const tasks = tasksOf(100);
    const step = fc.tuple(fc.nat(2), fc.nat(tasks.length - 1));
    fc.assert(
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
