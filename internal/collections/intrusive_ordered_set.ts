/**
 * An intrusive insertion-ordered set of tasks: each task stores its own position, so no hash table is needed.
 */

import { assert } from "../assert.ts";

/** Minimum array length at which the array is compacted once half of its elements are gaps. */
const COMPACT_MIN = 64;

/**
 * An insertion-ordered set with constant-time removal of any task. Unlike a `Set`, it never rehashes.
 * Rehashing a `Set` of 262,144 tasks blocks the event loop for 50 ms, and happens repeatedly while tasks are
 * added and removed.
 *
 * Each subclass keeps the position in its own field of the task. So a task can be in only one instance of
 * each subclass at a time.
 */
export abstract class IntrusiveOrderedSet<Task> implements Iterable<Task> {
  /** Removed tasks leave undefined gaps. The last element is never a gap. */
  #items: (Task | undefined)[] = [];
  /** Position that corresponds to array index 0. Earlier positions were dropped by compaction. */
  #start = 0;
  /** Index of the first task. */
  #first = 0;
  #size = 0;

  /** Returns the position stored in the task; -1 if the task is in no set of this subclass. */
  protected abstract placeOf(ts: Task): number;
  /** Stores the position in the task. */
  protected abstract setPlace(ts: Task, place: number): void;

  /** Number of tasks. */
  get size(): number {
    return this.#size;
  }

  /** The oldest task; undefined if the set is empty. */
  get first(): Task | undefined { // hot: per task
    return this.#items[this.#first];
  }

  /** The newest task; undefined if the set is empty. */
  get last(): Task | undefined { // hot: per task
    return this.#items.at(-1);
  }

  /** Returns the newest task that matches. */
  findLast(matches: (ts: Task) => boolean): Task | undefined {
    return this.#items.findLast((ts) => ts !== undefined && matches(ts));
  }

  /** Whether the task is in this set. */
  has(ts: Task): boolean { // hot: per task
    return this.#indexOf(ts) >= 0;
  }

  #indexOf(ts: Task): number { // hot: per task
    const index = this.placeOf(ts) - this.#start;
    return index >= 0 && index < this.#items.length && this.#items[index] === ts ? index : -1;
  }

  /** Appends a task, which must not be in any set of this subclass. */
  add(ts: Task): void { // hot: per task
    assert(this.placeOf(ts) === -1, "A task is already in an ordered set");
    this.setPlace(ts, this.#start + this.#items.length);
    this.#items.push(ts);
    this.#size++;
  }

  /** Removes a task. Returns whether it was in this set. */
  delete(ts: Task): boolean { // hot: per task
    const index = this.#indexOf(ts);
    if (index < 0) return false;
    const items = this.#items;
    items[index] = undefined;
    this.setPlace(ts, -1);
    this.#size--;
    while (items.length > 0 && items[items.length - 1] === undefined) items.pop();
    while (this.#first < items.length && items[this.#first] === undefined) this.#first++;
    if (items.length === 0) this.#first = this.#start = 0;
    else if (items.length >= COMPACT_MIN && this.#size * 2 < items.length) this.#compact();
    return true;
  }

  #compact(): void {
    if (this.#first * 2 >= this.#items.length) {
      // Most tasks leave in FIFO order. Dropping the leading gaps keeps the other positions valid.
      this.#items = this.#items.slice(this.#first);
      this.#start += this.#first;
    } else {
      this.#items = this.#items.filter((ts) => ts !== undefined);
      this.#items.forEach((ts, i) => ts !== undefined && this.setPlace(ts, this.#start + i));
      assert(this.#items.length === this.#size, "The size of an ordered set does not match its tasks");
    }
    this.#first = 0;
  }

  /** Iterates in insertion order. Tasks may be removed meanwhile; tasks added meanwhile may be skipped. */
  *[Symbol.iterator](): Generator<Task, void, undefined> {
    const items = this.#items; // compaction replaces the array
    for (let i = this.#first; i < items.length; i++) {
      const ts = items[i];
      if (ts !== undefined && this.#indexOf(ts) >= 0) yield ts;
    }
  }
}

/** An item of an {@linkcode OrderedSet}. */
export interface Placed {
  /** Its position, which only the set changes; -1 while it is in no set. */
  place: number;
}

/** An {@linkcode IntrusiveOrderedSet} of items that are in one such set at a time. */
export class OrderedSet<Item extends Placed> extends IntrusiveOrderedSet<Item> {
  protected override placeOf(item: Item): number { // hot: per task
    return item.place;
  }

  protected override setPlace(item: Item, place: number): void { // hot: per task
    item.place = place;
  }
}
