/**
 * A hash table for string keys with high turnover, such as task keys. V8's `Map` is slow for those in two
 * ways:
 *
 * - It interns each new string that is looked up, by copying it to the old generation of the heap. That takes
 *   twenty times as long as a look-up.
 * - It leaves its values in the backing tables that it has outgrown, where they stay reachable until the next
 *   full garbage collection.
 *
 * The hash function here is fast but not collision-resistant, and peers choose the keys. Colliding keys go to
 * a `StringMap`, so no look-up takes more than a few probes.
 */

import { codeAt } from "../char_code_at.ts";
import { StringMap } from "./string_map.ts";

/**
 * Keys are hashed from their last character backwards, until this many characters in a row contain no
 * separator. So the hash covers the chunk indices at the end of a task key, and part of the random token
 * before them.
 */
const WORD = 7;
/** Maximum number of characters that are hashed. */
const HASHED = 40;
/** Word separators: all characters below `0`, and the `]` that ends a tuple key. */
const [ZERO, BRACKET] = [0x30, 0x5d];
/** Maximum number of slots that linear probing tries. */
const PROBES = 16;
/** Sentinel for "no slot" or "no position". */
const NONE = -1;
/** Sentinel in a slot's position field: several keys have this hash. */
const SHARED = -2;
/** The hash of an empty slot. No key has it. */
const EMPTY = 0;

const MIN_CAPACITY = 8;
/**
 * A table that has reached this capacity never shrinks below it, because the next task graph will probably be
 * as large as the last.
 */
const RETAINED_CAPACITY = 2 ** 15;
/** A table above `RETAINED_CAPACITY` shrinks when less than 1/8 of its capacity is in use. */
const SHRINK_FACTOR = 8;

function hashOf(key: string): number { // hot: per look-up
  const { length } = key;
  let hash = length;
  const first = Math.max(length - HASHED, 0);
  for (let i = length - 1, word = 0; i >= first && word < WORD; i--) {
    const unit = codeAt(key, i);
    hash = Math.imul(hash ^ unit, 0x2c1b3c6d);
    word = unit < ZERO || unit === BRACKET ? 0 : word + 1;
  }
  return hash ^ hash >>> 15 | 1 << 31;
}

/** An insertion-ordered map with string keys. Like `StringMap`, it resists hash flooding. */
export class KeyTable<K extends string, V extends object | number> implements ReadonlyMap<K, V> {
  /** Key and value at each position. Positions are filled in order; a removed entry leaves a gap. */
  readonly #entries: (K | V | undefined)[] = [];
  /** Hash of the key at each position. */
  #hashes: Int32Array;
  /**
   * Insertion sequence number of the entry at each position. An iterator uses these numbers to find its place
   * again after compaction has moved entries.
   */
  #ranks: Float64Array;
  /** The open-addressing index: pairs of hash and position. Two slots per position; no hash occurs twice. */
  #slots: Int32Array;
  /** Positions of the colliding keys, which have no slot of their own. */
  readonly #collided = new StringMap<K, number>();
  /** Number of positions used, including gaps. */
  #used = 0;
  /**
   * All positions before this one are gaps. Iteration starts here, so that a caller that keeps removing the
   * oldest entry does not rescan the gaps each time.
   */
  #first = 0;
  #added = 0;
  #size = 0;
  /** Number of compactions so far. */
  #compactions = 0;

  /** @param expected Initial capacity, in entries. */
  constructor(expected = 0) {
    let capacity = MIN_CAPACITY;
    while (capacity < expected) capacity *= 2;
    this.#hashes = new Int32Array(capacity);
    this.#ranks = new Float64Array(capacity);
    this.#slots = new Int32Array(4 * capacity);
  }

  /** Number of values. */
  get size(): number {
    return this.#size;
  }

  /** Whether `key` has a value. */
  has(key: K): boolean { // hot: per task
    return this.#size > 0 && this.#find(key, hashOf(key)) !== NONE;
  }

  /** Returns the value of `key`, if it has one. */
  get(key: K): V | undefined { // hot: per task
    const position = this.#size === 0 ? NONE : this.#find(key, hashOf(key));
    return position === NONE ? undefined : this.#entries[2 * position + 1] as V;
  }

  /** Sets or replaces the value of `key`. */
  set(key: K, value: V): void { // hot: per task
    const hash = hashOf(key);
    let position = this.#find(key, hash);
    if (position === NONE) {
      if (this.#used === this.#hashes.length) this.#rebuild();
      position = this.#used++;
      this.#entries[2 * position] = key;
      this.#hashes[position] = hash;
      this.#ranks[position] = this.#added++;
      this.#size++;
      this.#index(position);
    }
    this.#entries[2 * position + 1] = value;
  }

  /** Removes the value of `key`. Returns whether it had one. */
  delete(key: K): boolean { // hot: per task
    if (this.#size === 0) return false;
    const hash = hashOf(key);
    const position = this.#find(key, hash);
    if (position === NONE) return false;
    if (this.#collided.size > 0 && !this.#hasSlot(hash)) this.#collided.delete(key);
    this.#entries[2 * position] = this.#entries[2 * position + 1] = undefined;
    const capacity = this.#hashes.length;
    if (--this.#size * SHRINK_FACTOR < capacity && capacity > RETAINED_CAPACITY) this.#rebuild();
    return true;
  }

  /** Removes all entries. */
  clear(): void {
    this.#entries.fill(undefined);
    this.#size = 0;
    this.#rebuild();
  }

  /** Returns the slot with this hash, or the empty slot for it; `NONE` if the probe limit is reached. */
  #slotOf(hash: number): number { // hot: per look-up
    const slots = this.#slots;
    const mask = slots.length - 1;
    for (let i = 0; i < PROBES; i++) {
      const slot = (hash + i) << 1 & mask;
      const found = slots[slot];
      if (found === hash || found === EMPTY) return slot;
    }
    return NONE;
  }

  /** Returns the position of a key, or `NONE`. */
  #find(key: K, hash: number): number { // hot: per look-up
    const slot = this.#slotOf(hash);
    if (slot !== NONE) {
      if (this.#slots[slot] === EMPTY) return NONE;
      const position = this.#slots[slot + 1] as number;
      if (position !== SHARED) {
        const found = this.#entries[2 * position];
        return found !== undefined && found === key ? position : NONE;
      }
    }
    return this.#collided.get(key) ?? NONE;
  }

  /** Whether the key with this hash, which must be in the table, has a slot of its own. */
  #hasSlot(hash: number): boolean {
    const slot = this.#slotOf(hash);
    return slot !== NONE && this.#slots[slot + 1] !== SHARED;
  }

  /** Adds the entry at a position to the index. */
  #index(position: number): void { // hot: per task
    const slots = this.#slots;
    const hash = this.#hashes[position] as number;
    const slot = this.#slotOf(hash);
    if (slot === NONE) return this.#collide(position);
    if (slots[slot] === hash) {
      const other = slots[slot + 1] as number;
      if (other === SHARED) return this.#collide(position);
      if (this.#entries[2 * other] !== undefined) {
        slots[slot + 1] = SHARED;
        this.#collide(other);
        return this.#collide(position);
      }
    }
    slots[slot] = hash;
    slots[slot + 1] = position;
  }

  #collide(position: number): void {
    this.#collided.set(this.#entries[2 * position] as K, position);
  }

  /** Compacts the entries, resizes to at least twice their number, and rebuilds the index. */
  #rebuild(): void {
    if (this.#size < this.#used) this.#moveToFront();
    let capacity = Math.min(this.#hashes.length, RETAINED_CAPACITY);
    while (capacity < 2 * this.#size) capacity *= 2;
    if (capacity === this.#hashes.length) this.#slots.fill(EMPTY);
    else this.#resize(capacity);
    this.#collided.clear();
    for (let position = 0; position < this.#used; position++) this.#index(position);
  }

  #moveToFront(): void {
    const [entries, hashes, ranks] = [this.#entries, this.#hashes, this.#ranks];
    let position = 0;
    for (let from = 0; from < this.#used; from++) {
      if (entries[2 * from] === undefined) continue;
      entries[2 * position] = entries[2 * from];
      entries[2 * position + 1] = entries[2 * from + 1];
      hashes[position] = hashes[from] as number;
      ranks[position++] = ranks[from] as number;
    }
    entries.fill(undefined, 2 * position, 2 * this.#used);
    this.#used = position;
    this.#first = 0;
    this.#compactions++;
  }

  #resize(capacity: number): void {
    const [hashes, ranks] = [new Int32Array(capacity), new Float64Array(capacity)];
    hashes.set(this.#hashes.subarray(0, this.#used));
    ranks.set(this.#ranks.subarray(0, this.#used));
    [this.#hashes, this.#ranks, this.#slots] = [hashes, ranks, new Int32Array(4 * capacity)];
    if (this.#entries.length > 2 * capacity) this.#entries.length = 2 * capacity;
  }

  /**
   * Yields `pick(key, value)` for each entry. As with a `Map`, entries may be added and removed meanwhile.
   */
  *#walk<T>(pick: (key: K, value: V) => T): Generator<T, undefined> {
    while (this.#first < this.#used && this.#entries[2 * this.#first] === undefined) this.#first++;
    for (let position = this.#first; position < this.#used; position++) {
      const key = this.#entries[2 * position];
      if (key === undefined) continue;
      const [rank, compactions] = [this.#ranks[position] as number, this.#compactions];
      yield pick(key as K, this.#entries[2 * position + 1] as V);
      if (compactions !== this.#compactions) position = this.#positionAfter(rank) - 1;
    }
  }

  /** Returns the first position whose sequence number is greater than `rank`. */
  #positionAfter(rank: number): number {
    let [low, high] = [0, this.#used];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#ranks[middle] as number > rank) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  /** The keys. */
  keys(): MapIterator<K> {
    return this.#walk((key) => key);
  }

  /** The values. */
  values(): MapIterator<V> {
    return this.#walk((_, value) => value);
  }

  /** Keys with their values. */
  entries(): MapIterator<[K, V]> {
    return this.#walk((key, value): [K, V] => [key, value]);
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
