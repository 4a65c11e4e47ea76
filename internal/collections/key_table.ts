/**
 * A map for what comes and goes by the thousand, such as tasks. V8's `Map` is slow at that in two ways.
 *
 * - It enters each new text that it is asked for into V8's table of all texts, as a copy in the old heap.
 *   That takes twenty times as long as a look-up (`docs/decisions/0103-a-hash-table-for-keys.md`).
 * - It leaves its values in the tables that it has outgrown, where they count as alive until the next full
 *   collection of garbage (`docs/decisions/0101-tasks-die-young.md`).
 *
 * The hash here is quick, and peers can choose keys that collide. These go to a `TextMap`, so that no look-up
 * takes more than a few steps.
 *
 * @module
 */

import { codeAt } from "../code_at.ts";
import { TextMap } from "./text_map.ts";

/** A key is hashed from its end, through its indices, until a word has so many characters: its token. */
const WORD = 7;
/** Maximum number of characters that are hashed. */
const HASHED = 40;
/** Words are parted by the characters before the first of these, and by the second, which ends a tuple. */
const [ZERO, BRACKET] = [0x30, 0x5d];
/** Maximum number of slots that are tried for a hash. */
const PROBES = 16;
/** In place of a slot or a place. */
const NONE = -1;
/** In place of the place of a slot: several keys have its hash. */
const SHARED = -2;
/** The hash of an empty slot. No key has it. */
const EMPTY = 0;

const LEAST_PLACES = 8;
/** A table of up to so many places keeps them: the next graph will be as large. */
const KEPT_PLACES = 2 ** 15;
/** A larger one shrinks when it has this many places for each value. */
const PLACES_PER_VALUE = 8;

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

/** A map from keys to values, in the order of their adding. Like `TextMap`, it is safe for any key. */
export class KeyTable<K extends string, V extends object | number> implements ReadonlyMap<K, V> {
  /** Key and value of each place. Places are used in order; one whose entry was removed stays a gap. */
  readonly #entries: (K | V | undefined)[] = [];
  /** The hash of each place. */
  #hashes: Int32Array;
  /** For each place, how many entries were added before. Iterators go by that, as places change. */
  #ranks: Float64Array;
  /** Hash and place of each slot. There are two slots for each place, and no two with the same hash. */
  #slots: Int32Array;
  /** The places of keys that have no slot of their own. */
  readonly #collided = new TextMap<K, number>();
  /** Number of places that were used. */
  #used = 0;
  /** All places before this one are gaps. Who takes the oldest entries would pass them again and again. */
  #first = 0;
  #added = 0;
  #size = 0;
  /** How often entries got other places. */
  #moves = 0;

  /** @param expected Number of values for which it has room from the start. */
  constructor(expected = 0) {
    let places = LEAST_PLACES;
    while (places < expected) places *= 2;
    this.#hashes = new Int32Array(places);
    this.#ranks = new Float64Array(places);
    this.#slots = new Int32Array(4 * places);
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
    const place = this.#size === 0 ? NONE : this.#find(key, hashOf(key));
    return place === NONE ? undefined : this.#entries[2 * place + 1] as V;
  }

  /** Gives `key` a value, in place of the one that it had. */
  set(key: K, value: V): void { // hot: per task
    const hash = hashOf(key);
    let place = this.#find(key, hash);
    if (place === NONE) {
      if (this.#used === this.#hashes.length) this.#closeGaps();
      place = this.#used++;
      this.#entries[2 * place] = key;
      this.#hashes[place] = hash;
      this.#ranks[place] = this.#added++;
      this.#size++;
      this.#enter(place);
    }
    this.#entries[2 * place + 1] = value;
  }

  /** Removes the value of `key`. Returns whether it had one. */
  delete(key: K): boolean { // hot: per task
    if (this.#size === 0) return false;
    const hash = hashOf(key);
    const place = this.#find(key, hash);
    if (place === NONE) return false;
    if (this.#collided.size > 0 && !this.#hasSlot(hash)) this.#collided.delete(key);
    this.#entries[2 * place] = this.#entries[2 * place + 1] = undefined;
    const places = this.#hashes.length;
    if (--this.#size * PLACES_PER_VALUE < places && places > KEPT_PLACES) this.#closeGaps();
    return true;
  }

  /** Removes all. */
  clear(): void {
    this.#entries.fill(undefined);
    this.#size = 0;
    this.#closeGaps();
  }

  /** Returns the slot that has a hash, or the empty one where it belongs; `NONE` if others are in the way. */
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

  /** Returns the place of a key, or `NONE`. */
  #find(key: K, hash: number): number { // hot: per look-up
    const slot = this.#slotOf(hash);
    if (slot !== NONE) {
      if (this.#slots[slot] === EMPTY) return NONE;
      const place = this.#slots[slot + 1] as number;
      if (place !== SHARED) {
        const found = this.#entries[2 * place];
        return found !== undefined && found === key ? place : NONE;
      }
    }
    return this.#collided.get(key) ?? NONE;
  }

  /** Whether the key with this hash, which is here, has a slot of its own. */
  #hasSlot(hash: number): boolean {
    const slot = this.#slotOf(hash);
    return slot !== NONE && this.#slots[slot + 1] !== SHARED;
  }

  /** Has a new entry found from now on. */
  #enter(place: number): void { // hot: per task
    const slots = this.#slots;
    const hash = this.#hashes[place] as number;
    const slot = this.#slotOf(hash);
    if (slot === NONE) return this.#collide(place);
    if (slots[slot] === hash) {
      const other = slots[slot + 1] as number;
      if (other === SHARED) return this.#collide(place);
      if (this.#entries[2 * other] !== undefined) {
        slots[slot + 1] = SHARED;
        this.#collide(other);
        return this.#collide(place);
      }
    }
    slots[slot] = hash;
    slots[slot + 1] = place;
  }

  #collide(place: number): void {
    this.#collided.set(this.#entries[2 * place] as K, place);
  }

  /** Moves all entries to the front, with at least as many free places behind them. */
  #closeGaps(): void {
    if (this.#size < this.#used) this.#moveToFront();
    let places = Math.min(this.#hashes.length, KEPT_PLACES);
    while (places < 2 * this.#size) places *= 2;
    if (places === this.#hashes.length) this.#slots.fill(EMPTY);
    else this.#resize(places);
    this.#collided.clear();
    for (let place = 0; place < this.#used; place++) this.#enter(place);
  }

  #moveToFront(): void {
    const [entries, hashes, ranks] = [this.#entries, this.#hashes, this.#ranks];
    let place = 0;
    for (let from = 0; from < this.#used; from++) {
      if (entries[2 * from] === undefined) continue;
      entries[2 * place] = entries[2 * from];
      entries[2 * place + 1] = entries[2 * from + 1];
      hashes[place] = hashes[from] as number;
      ranks[place++] = ranks[from] as number;
    }
    entries.fill(undefined, 2 * place, 2 * this.#used);
    this.#used = place;
    this.#first = 0;
    this.#moves++;
  }

  #resize(places: number): void {
    const [hashes, ranks] = [new Int32Array(places), new Float64Array(places)];
    hashes.set(this.#hashes.subarray(0, this.#used));
    ranks.set(this.#ranks.subarray(0, this.#used));
    [this.#hashes, this.#ranks, this.#slots] = [hashes, ranks, new Int32Array(4 * places)];
    if (this.#entries.length > 2 * places) this.#entries.length = 2 * places;
  }

  /** Yields what `pick` makes of each entry. As with a `Map`, entries may be added and removed meanwhile. */
  *#walk<T>(pick: (key: K, value: V) => T): Generator<T, undefined> {
    while (this.#first < this.#used && this.#entries[2 * this.#first] === undefined) this.#first++;
    for (let place = this.#first; place < this.#used; place++) {
      const key = this.#entries[2 * place];
      if (key === undefined) continue;
      const [rank, moves] = [this.#ranks[place] as number, this.#moves];
      yield pick(key as K, this.#entries[2 * place + 1] as V);
      if (moves !== this.#moves) place = this.#placeAfter(rank) - 1;
    }
  }

  /** Returns the first place whose entry was added after the one of this rank. */
  #placeAfter(rank: number): number {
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
