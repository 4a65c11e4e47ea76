/** Sets and queues of tasks that stay fast with millions of members. Each task stores its own index. */

import { assert } from "../../../../internal/assert.ts";
import { Heap } from "../../../../internal/collections/heap.ts";
import { IntrusiveOrderedSet } from "../../../../internal/collections/intrusive_ordered_set.ts";
import { runsBefore, type TaskState } from "./task_state.ts";

/** Shared empty value of `#others`, which most sets never need. */
const NOTHING: Set<TaskState> = new Set();

/**
 * A set of tasks, stored in an array. Each task records its own index in that array, so no hash table is
 * needed. A task has only one such index for each kind of set, which is usually enough. If it is in further
 * sets of the same kind, those keep it in a hash table.
 */
abstract class TaskSet extends IntrusiveOrderedSet<TaskState> {
  /** Members that can't go into the array, because their one index field is in use by another set. */
  #others: Set<TaskState> = NOTHING;

  /** Number of tasks. */
  override get size(): number {
    return super.size + this.#others.size;
  }

  override has(ts: TaskState): boolean { // hot: per task
    return super.has(ts) || (this.#others.size > 0 && this.#others.has(ts));
  }

  /** Adds a task, unless it is already a member. */
  override add(ts: TaskState): void { // hot: per task
    if (this.placeOf(ts) === -1 && !(this.#others.size > 0 && this.#others.has(ts))) super.add(ts);
    else if (!super.has(ts)) this.#addOther(ts);
  }

  #addOther(ts: TaskState): void {
    if (this.#others === NOTHING) this.#others = new Set();
    this.#others.add(ts);
  }

  override delete(ts: TaskState): boolean { // hot: per task
    return super.delete(ts) || (this.#others.size > 0 && this.#others.delete(ts));
  }

  /** Removes all tasks. */
  clear(): void {
    for (const ts of this) this.delete(ts);
  }

  /** Yields the tasks in the array, then those in the hash table. */
  override *[Symbol.iterator](): Generator<TaskState, void, undefined> {
    yield* super[Symbol.iterator]();
    yield* this.#others;
  }

  /** The tasks. */
  values(): Generator<TaskState, void, undefined> {
    return this[Symbol.iterator]();
  }
}

/** Tasks that a client wants. */
export class WantedTasks extends TaskSet {
  protected override placeOf(ts: TaskState): number { // hot: per task
    return ts.wantedPlace;
  }

  protected override setPlace(ts: TaskState, place: number): void { // hot: per task
    ts.wantedPlace = place;
  }
}

/** Tasks whose results a worker holds. */
export class HeldTasks extends TaskSet {
  protected override placeOf(ts: TaskState): number { // hot: per task
    return ts.heldPlace;
  }

  protected override setPlace(ts: TaskState, place: number): void { // hot: per task
    ts.heldPlace = place;
  }
}

/** A worker's assigned tasks, or queued tasks, in insertion order. A task can be in only one such set. */
export class OrderedTaskSet extends IntrusiveOrderedSet<TaskState> {
  /** Returns up to `count` tasks, from the last one backwards. */
  latest(count: number): TaskState[] {
    const tasks: TaskState[] = [];
    this.findLast((ts) => tasks.push(ts) >= count);
    return tasks;
  }

  protected override placeOf(ts: TaskState): number { // hot: per task
    return ts.heapIndex;
  }

  protected override setPlace(ts: TaskState, place: number): void { // hot: per task
    ts.heapIndex = place;
  }
}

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
