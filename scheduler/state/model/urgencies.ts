/**
 * Counts the tasks of a worker by the first number of their priority: smaller is more urgent.
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";

interface Level {
  readonly urgency: number;
  count: number;
}

/**
 * Numbers of tasks by urgency. Mostly there is one urgency: it stands in the record itself, as in `Counts`.
 * The others are sorted, because a program can give each task a priority of its own.
 */
export class Urgencies {
  #first = 0;
  #ofFirst = 0;
  /** The least urgent first. One of them may equal `#first`. */
  readonly #others: Level[] = [];

  /** The largest number; `-Infinity` without tasks. */
  get least(): number {
    return Math.max(this.#ofFirst > 0 ? this.#first : -Infinity, this.#others[0]?.urgency ?? -Infinity);
  }

  /** Returns the number of tasks that are at least as urgent. It may stop counting at `enough`. */
  countUpTo(urgency: number, enough: number = Infinity): number {
    let count = this.#first <= urgency ? this.#ofFirst : 0;
    for (let i = this.#others.length - 1; i >= 0 && count < enough; i--) {
      const level = this.#others[i] as Level;
      if (level.urgency > urgency) break;
      count += level.count;
    }
    return count;
  }

  /** One task more. */
  add(urgency: number): void { // hot: per task
    if (this.#ofFirst === 0) this.#first = urgency;
    if (urgency === this.#first) this.#ofFirst++;
    else this.#changeOther(urgency, 1);
  }

  /** One task less. */
  remove(urgency: number): void { // hot: per task
    if (urgency === this.#first && this.#ofFirst > 0) this.#ofFirst--;
    else this.#changeOther(urgency, -1);
  }

  #changeOther(urgency: number, by: number): void {
    const others = this.#others;
    let low = 0;
    for (let high = others.length; low < high;) {
      const middle = (low + high) >> 1;
      if ((others[middle] as Level).urgency > urgency) low = middle + 1;
      else high = middle;
    }
    if (others[low]?.urgency !== urgency) others.splice(low, 0, { urgency, count: 0 });
    const level = others[low] as Level;
    level.count += by;
    assert(level.count >= 0, "A worker has fewer tasks of an urgency than none");
    if (level.count === 0) others.splice(low, 1);
  }
}
