/** Counts the tasks of a worker by `urgency`, the negated user priority: smaller is more urgent. */

import { assert } from "../../../../internal/assert.ts";

interface Level {
  readonly urgency: number;
  count: number;
}

/**
 * Task counts by urgency. Usually there is only one urgency, which is stored inline, as in `Counts`. The
 * others are kept sorted, because user code can give each task its own priority.
 */
export class PriorityCounts {
  #first = 0;
  #ofFirst = 0;
  /** Least urgent first. One entry may have the same urgency as `#first`. */
  readonly #others: Level[] = [];

  /** The urgency of the least urgent task; `-Infinity` without tasks. */
  get least(): number {
    return Math.max(this.#ofFirst > 0 ? this.#first : -Infinity, this.#others[0]?.urgency ?? -Infinity);
  }

  /** The urgency of the most urgent task; `Infinity` without tasks. */
  get most(): number { // hot: per task
    return Math.min(this.#ofFirst > 0 ? this.#first : Infinity, this.#others.at(-1)?.urgency ?? Infinity);
  }

  /** Returns the number of tasks that are at least as urgent as `urgency`. May stop counting at `enough`. */
  countUpTo(urgency: number, enough: number = Infinity): number {
    let count = this.#first <= urgency ? this.#ofFirst : 0;
    for (let i = this.#others.length - 1; i >= 0 && count < enough; i--) {
      const level = this.#others[i] as Level;
      if (level.urgency > urgency) break;
      count += level.count;
    }
    return count;
  }

  /** Counts a task. */
  add(urgency: number): void { // hot: per task
    if (this.#ofFirst === 0) this.#first = urgency;
    if (urgency === this.#first) this.#ofFirst++;
    else this.#changeOther(urgency, 1);
  }

  /** Stops counting a task. */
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
    assert(level.count >= 0, "A worker's task count for a priority became negative");
    if (level.count === 0) others.splice(low, 1);
  }
}
