/**
 * A queue for many items. `Array.shift` moves all others if there are more than some ten thousand.
 *
 * @module
 */

/** Items, the oldest first. */
export class Fifo<T> implements Iterable<T> {
  /** Undefined in the places before {@linkcode Fifo.#start}. */
  #items: (T | undefined)[] = [];
  #start = 0;

  /** Number of items. */
  get size(): number {
    return this.#items.length - this.#start;
  }

  /** Returns an item by its index, which counts from the end if it is negative. */
  at(index: number): T | undefined {
    return this.#items.at(index < 0 ? index : this.#start + index);
  }

  /** Adds an item at the end. */
  push(item: T): void {
    this.#items.push(item);
  }

  /** Returns the items from the index `start` up to `end`. */
  slice(start: number, end: number): T[] {
    return this.#items.slice(this.#start + start, this.#start + end) as T[];
  }

  /** Removes the oldest item and returns it, if there is one. */
  shift(): T | undefined {
    const item = this.at(0);
    this.drop();
    return item;
  }

  /** Removes the oldest items. */
  drop(count = 1): void {
    const start = Math.min(this.#start + count, this.#items.length);
    for (let i = this.#start; i < start; i++) this.#items[i] = undefined;
    this.#start = start;
    if (start === 0 || 2 * start < this.#items.length) return;
    this.#items = this.#items.slice(start);
    this.#start = 0;
  }

  /** The items that it has now. */
  [Symbol.iterator](): Iterator<T> {
    return (this.#items.slice(this.#start) as T[]).values();
  }
}
