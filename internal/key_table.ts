/**
 * A map for what comes and goes by the thousand, such as tasks.
 *
 * When a `Map` grows or shrinks, V8 copies it to a new table, and leaves the values in the old one. Until the
 * next full collection of garbage that table counts as alive. So each value is copied twice and moved to the
 * old heap, even if it was deleted long before. Here the `Map` has numbers, and the values are in an array
 * (`docs/decisions/0101-tasks-die-young.md`).
 *
 * @module
 */

import { TextMap } from "./text_map.ts";

/** Ends the list of free places. */
const NO_PLACE = -1;
/** Number of places from which on the array is shortened, when few of them are used. */
const MANY_PLACES = 2 ** 14;
const PLACES_PER_VALUE = 8;

/** A map from keys to objects, in the order of their adding. Like `TextMap`, it is safe for any key. */
export class KeyTable<K extends string, V extends object> implements ReadonlyMap<K, V> {
  readonly #places = new TextMap<K, number>();
  /** A free place has the number of the next free one. */
  #values: (V | number)[] = [];
  #free = NO_PLACE;

  /** Number of values. */
  get size(): number {
    return this.#places.size;
  }

  /** Whether `key` has a value. */
  has(key: K): boolean { // hot: per task
    return this.#places.has(key);
  }

  /** Returns the value of `key`, if it has one. */
  get(key: K): V | undefined { // hot: per task
    const place = this.#places.get(key);
    return place === undefined ? undefined : this.#values[place] as V;
  }

  /** Gives `key` a value, in place of the one that it had. */
  set(key: K, value: V): void { // hot: per task
    let place = this.#places.get(key);
    if (place === undefined) {
      place = this.#free === NO_PLACE ? this.#values.length : this.#free;
      if (this.#free !== NO_PLACE) this.#free = this.#values[place] as number;
      this.#places.set(key, place);
    }
    this.#values[place] = value;
  }

  /** Removes the value of `key`. Returns whether it had one. */
  delete(key: K): boolean { // hot: per task
    const place = this.#places.get(key);
    if (place === undefined) return false;
    this.#places.delete(key);
    this.#values[place] = this.#free;
    this.#free = place;
    const { length } = this.#values;
    if (length >= MANY_PLACES && this.size * PLACES_PER_VALUE < length) this.#closeGaps();
    return true;
  }

  #closeGaps(): void {
    const values: V[] = [];
    for (const [key, value] of this) this.#places.set(key, values.push(value) - 1);
    this.#values = values;
    this.#free = NO_PLACE;
  }

  /** Removes all. */
  clear(): void {
    this.#places.clear();
    this.#values = [];
    this.#free = NO_PLACE;
  }

  /** The keys. As with a `Map`, entries may be added and removed meanwhile. */
  keys(): MapIterator<K> {
    return this.#places.keys();
  }

  /** The values. */
  values(): MapIterator<V> {
    return this.#places.values().map((place) => this.#values[place] as V);
  }

  /** Keys with their values. */
  entries(): MapIterator<[K, V]> {
    return this.#places.entries().map(([key, place]): [K, V] => [key, this.#values[place] as V]);
  }

  /** Same as {@linkcode KeyTable.entries}. */
  [Symbol.iterator](): MapIterator<[K, V]> {
    return this.entries();
  }

  /** Calls `act` with each entry. */
  forEach(act: (value: V, key: K, table: ReadonlyMap<K, V>) => void): void {
    for (const [key, value] of this) act(value, key, this);
  }
}
