/**
 * A priority queue of tasks with removal. Mirrors `HeapSet` of distributed/collections.py, but removes
 * entries eagerly: lazy removal, as in Dask, would keep the tasks in memory.
 */

import { assert, assertTask } from "../../internal/assert.ts";
import { Heap, type HeapItem } from "../../internal/collections/heap.ts";
import type { Priority } from "../../protocol/messages/types/field_validators.ts";
import type { TaskState } from "./task_state.ts";

/** An item with a priority. */
export interface Prioritized {
  /** The priority tuple. Items with smaller tuples run first. */
  readonly priority: Priority;
  /** Breaks ties between equal priorities. Items with smaller values run first. */
  readonly generation: number;
}

/**
 * A task in a heap. A task can be in several heaps. The entry keeps the priority with which it was added,
 * because the task's own priority may change.
 */
interface Entry extends HeapItem, Prioritized {
  readonly task: TaskState;
}

/** A set of tasks, ordered by priority. */
export class TaskHeap {
  readonly #entries = new Heap<Entry>(isBefore);
  readonly #byTask = new Map<TaskState, Entry>();

  /** Negative if `a` runs before `b`, as Python compares tuples `(*priority, generation)`. */
  static compare(a: Prioritized, b: Prioritized): number {
    return compare(a, b);
  }

  /** Number of tasks in the heap. */
  get size(): number {
    return this.#entries.size;
  }

  /** Whether `task` is in the heap. */
  has(task: TaskState): boolean {
    return this.#byTask.has(task);
  }

  /** The tasks, in no particular order. */
  tasks(): IterableIterator<TaskState> {
    return this.#byTask.keys();
  }

  /** The tasks, in priority order. */
  sorted(): TaskState[] {
    return [...this.#byTask.values()].sort(compare).map((entry) => entry.task);
  }

  /** Adds `task` with its current priority; no effect if it is already in the heap. */
  add(task: TaskState): void { // hot: per task
    if (this.#byTask.has(task)) return;
    const { priority, generation } = task;
    const entry: Entry = { task, priority, generation, heapIndex: -1 };
    this.#byTask.set(task, entry);
    this.#entries.push(entry);
    assert(this.#byTask.size === this.#entries.size, "A task heap and its index differ in size");
  }

  /** The task with the highest priority. */
  peek(): TaskState | undefined {
    return this.#entries.peek()?.task;
  }

  /** Removes `task`. Returns whether it was in the heap. */
  remove(task: TaskState): boolean {
    const entry = this.#byTask.get(task);
    if (entry === undefined) return false;
    this.#byTask.delete(task);
    assertTask(this.#entries.remove(entry), task, "has an index entry, but is not in the heap");
    return true;
  }
}

/** Whether `left` runs before `right`. All heaps share this one function, so that V8 can inline it. */
export function isBefore(left: Prioritized, right: Prioritized): boolean { // hot: per task
  const p = left.priority, q = right.priority;
  const shared = Math.min(p.length, q.length);
  for (let i = 0; i < shared; i++) {
    const a = p[i] as number, b = q[i] as number;
    if (a !== b) return a < b;
  }
  return p.length === q.length ? left.generation < right.generation : p.length < q.length;
}

function compare(a: Prioritized, b: Prioritized): number {
  return isBefore(a, b) ? -1 : isBefore(b, a) ? 1 : 0;
}
