/**
 * Ready tasks in the order in which they run.
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import { Heap } from "../../../internal/collections/heap.ts";
import { TaskLine } from "./task_line.ts";
import { runsBefore, type TaskState } from "./task_state.ts";

/**
 * Tasks that wait until a worker has room. Most of them come in the order in which they run, as those of a
 * graph do. They stand in a line, and only the others are in a heap: to take a task out of a heap of a
 * million, 40 tasks have to be compared.
 */
export class TaskQueue {
  /** Sorted. */
  readonly #line: TaskLine = new TaskLine();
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

  /** Returns the task that runs first, which stays; `undefined` if there is none. */
  peek(): TaskState | undefined { // hot: per task
    const { first } = this.#line;
    const other = this.#others.peek();
    return first === undefined || (other !== undefined && runsBefore(other, first)) ? other : first;
  }

  /** Whether a task is here. */
  has(ts: TaskState): boolean {
    return this.#line.has(ts) || this.#others.has(ts);
  }

  /** Removes a task. Returns whether it was here. */
  remove(ts: TaskState): boolean { // hot: per task
    return this.#line.delete(ts) || this.#others.remove(ts);
  }

  /** The tasks, in no particular order. */
  *values(): Generator<TaskState, void, undefined> {
    yield* this.#line;
    yield* this.#others.values();
  }
}
