import { assert, assertEquals } from "@std/assert";
import fc from "fast-check";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { NO_DETAILS } from "./task_details.ts";
import { TaskGroup } from "./task_group.ts";
import { TaskPrefix } from "./load/task_prefix.ts";
import { TaskQueue } from "./task_queue.ts";
import { runsBefore, TaskState } from "./task_state.ts";

const group = new TaskGroup(null, new TaskPrefix("f", -1));

function task(order: number, sequence: number): TaskState {
  return new TaskState(`${sequence}` as Key, null, null, group, [0, 0, order], sequence, NO_DETAILS);
}

Deno.test("TaskQueue gives the first task, whatever was pushed and removed in between", () => {
  // A number adds a task with this priority; null removes the first task, a negative number another one.
  const step = fc.oneof(fc.constant(null), fc.integer({ min: -20, max: 5 }));
  const steps = fc.array(step, { maxLength: 300 });
  fc.assert(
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
