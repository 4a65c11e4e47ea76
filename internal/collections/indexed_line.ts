/**
 * Sets of tasks, in the order in which they came, that need no table of hashes.
 *
 * @module
 */

import { assert } from "../assert.ts";

/** Length from which on a line is shortened when half of its places are empty. */
const LONG = 64;

/**
 * A line of tasks, of which any can leave. A task knows its place, so that no table has to be searched, or to
 * grow as that of a `Set`: with 262,144 tasks this takes 50 ms, and nobody is heard meanwhile. A `Set`
 * through which tasks pass makes new tables all the time, too.
 *
 * Lines are of one kind if they keep the place in the same field. A task can be in one line of each kind.
 */
export abstract class IndexedLine<Task> implements Iterable<Task> {
  /** Undefined in place of tasks that left, but never as the last. */
  #places: (Task | undefined)[] = [];
  /** Number of the first place. Those before it were given up. */
  #start = 0;
  /** Index of the first task. */
  #first = 0;
  #size = 0;

  /** Returns the number of a task's place in a line of this kind, -1 if it has none. */
  protected abstract placeOf(ts: Task): number;
  /** Notes it in the task. */
  protected abstract setPlace(ts: Task, place: number): void;

  /** Number of tasks. */
  get size(): number {
    return this.#size;
  }

  /** The task that came first; undefined if there is none. */
  get first(): Task | undefined { // hot: per task
    return this.#places[this.#first];
  }

  /** The task that came last; undefined if there is none. */
  get last(): Task | undefined { // hot: per task
    return this.#places.at(-1);
  }

  /** Returns the task that came last of those that match. */
  findLast(matches: (ts: Task) => boolean): Task | undefined {
    return this.#places.findLast((ts) => ts !== undefined && matches(ts));
  }

  /** Whether a task is here. */
  has(ts: Task): boolean { // hot: per task
    return this.#indexOf(ts) >= 0;
  }

  #indexOf(ts: Task): number { // hot: per task
    const index = this.placeOf(ts) - this.#start;
    return index >= 0 && index < this.#places.length && this.#places[index] === ts ? index : -1;
  }

  /** Adds a task that is in no line of this kind. */
  add(ts: Task): void { // hot: per task
    assert(this.placeOf(ts) === -1, "A task stands in two lines");
    this.setPlace(ts, this.#start + this.#places.length);
    this.#places.push(ts);
    this.#size++;
  }

  /** Removes a task. Returns whether it was here. */
  delete(ts: Task): boolean { // hot: per task
    const index = this.#indexOf(ts);
    if (index < 0) return false;
    const places = this.#places;
    places[index] = undefined;
    this.setPlace(ts, -1);
    this.#size--;
    while (places.length > 0 && places[places.length - 1] === undefined) places.pop();
    while (this.#first < places.length && places[this.#first] === undefined) this.#first++;
    if (places.length === 0) this.#first = this.#start = 0;
    else if (places.length >= LONG && this.#size * 2 < places.length) this.#closeGaps();
    return true;
  }

  #closeGaps(): void {
    if (this.#first * 2 >= this.#places.length) {
      // Most tasks leave in their order, and then the others keep the numbers of their places.
      this.#places = this.#places.slice(this.#first);
      this.#start += this.#first;
    } else {
      this.#places = this.#places.filter((ts) => ts !== undefined);
      this.#places.forEach((ts, i) => ts !== undefined && this.setPlace(ts, this.#start + i));
      assert(this.#places.length === this.#size, "A line has lost count of its tasks");
    }
    this.#first = 0;
  }

  /** The tasks. They may leave meanwhile; those that come meanwhile may be missing. */
  *[Symbol.iterator](): Generator<Task, void, undefined> {
    for (const ts of this.#places) if (ts !== undefined && this.#indexOf(ts) >= 0) yield ts;
  }
}
