import { assertEquals, assertThrows } from "@std/assert";
import fc from "fast-check";
import { AssertionError } from "../../../internal/assert.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { NO_DETAILS } from "./task_details.ts";
import { TaskGroup } from "./task_group.ts";
import { OrderedTaskSet } from "./ordered_task_set.ts";
import { TaskPrefix } from "./load/task_prefix.ts";
import { TaskState } from "./task_state.ts";

const group = new TaskGroup(null, new TaskPrefix("f", -1));

function tasksOf(count: number): TaskState[] {
  return Array.from(
    { length: count },
    (_, i) => new TaskState(`${i}` as Key, null, null, group, [0, 0, 0], i, NO_DETAILS),
  );
}

Deno.test("OrderedTaskSet keeps its tasks in insertion order, as a Set does", () => {
  const tasks = tasksOf(300);
  const numbers = fc.array(fc.nat(tasks.length - 1), { maxLength: 1000, size: "max" });
  fc.assert(
    fc.property(numbers, (steps) => {
      const [line, model] = [new OrderedTaskSet(), new Set<TaskState>()];
      for (const number of steps) { // adds a task that is not there, and removes one that is
        const ts = tasks[number] as TaskState;
        assertEquals(line.has(ts), model.has(ts));
        if (!model.has(ts)) line.add(ts);
        else assertEquals(line.delete(ts), true);
        if (!model.delete(ts)) model.add(ts);
        const all = [...model];
        assertEquals([line.size, line.first?.key, line.last?.key], [
          all.length,
          all[0]?.key,
          all.at(-1)?.key,
        ]);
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
  assertEquals([line.size, line.first?.key, line.last?.key], [100_000, "0", "199998"]);
  for (const ts of left) assertEquals(line.delete(ts), true);
  assertEquals(line.size, 0);
});
