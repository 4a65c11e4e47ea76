/**
 * A first-in, first-out queue. `Array.shift` takes linear time once an array has some tens of thousands of
 * items.
 */

/** A queue with amortized constant-time `push` and `shift`. */
export class Fifo<T> implements Iterable<T> {
  /** Elements before index {@linkcode Fifo.#start} are removed items, set to undefined. */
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

  /** Removes the `count` oldest items. */
  drop(count = 1): void {
    const start = Math.min(this.#start + count, this.#items.length);
    for (let i = this.#start; i < start; i++) this.#items[i] = undefined;
    this.#start = start;
    if (start === 0 || 2 * start < this.#items.length) return;
    this.#items = this.#items.slice(start);
    this.#start = 0;
  }

  /** Iterates over a snapshot of the items, oldest first. */
  [Symbol.iterator](): Iterator<T> {
    return (this.#items.slice(this.#start) as T[]).values();
  }
}
