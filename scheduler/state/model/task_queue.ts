/** The priority queue of ready tasks. */

import { assert } from "../../../internal/assert.ts";
import { Heap } from "../../../internal/collections/heap.ts";
import { OrderedTaskSet } from "./ordered_task_set.ts";
import { runsBefore, type TaskState } from "./task_state.ts";

/**
 * Tasks that wait until a worker has room. Most arrive in priority order, as the tasks of a graph do. These
 * go into a FIFO list, and only the rest into a heap: popping from a heap of a million tasks takes 40
 * comparisons.
 */
export class TaskQueue {
  /** Tasks that arrived in priority order. */
  readonly #line: OrderedTaskSet = new OrderedTaskSet();
  readonly #others: Heap<TaskState> = new Heap(runsBefore);

  /** Number of tasks. */
  get size(): number {
    return this.#line.size + this.#others.size;
  }

  /** Adds a task that is in no queue. */
  push(ts: TaskState): void { // hot: per task
    assert(ts.heapIndex === -1, "A task is queued twice");
    const { last } = this.#line;
    if (last === undefined || runsBefore(last, ts)) this.#line.add(ts);
    else this.#others.push(ts);
  }

  /** Returns the task with the highest priority without removing it; `undefined` if the queue is empty. */
  peek(): TaskState | undefined { // hot: per task
    const { first } = this.#line;
    const other = this.#others.peek();
    return first === undefined || (other !== undefined && runsBefore(other, first)) ? other : first;
  }

  /** Whether a task is in the queue. */
  has(ts: TaskState): boolean {
    return this.#line.has(ts) || this.#others.has(ts);
  }

  /** Removes a task. Returns whether it was in the queue. */
  remove(ts: TaskState): boolean { // hot: per task
    return this.#line.delete(ts) || this.#others.remove(ts);
  }

  /** The tasks, in no particular order. */
  *values(): Generator<TaskState, void, undefined> {
    yield* this.#line;
    yield* this.#others.values();
  }
}
