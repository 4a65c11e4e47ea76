/** Sets of tasks that stay fast with millions of members. */

import { IntrusiveOrderedSet } from "../../../internal/collections/intrusive_ordered_set.ts";
import type { TaskState } from "./task_state.ts";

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
