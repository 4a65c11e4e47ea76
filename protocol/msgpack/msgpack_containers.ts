/**
 * Arrays and maps while they are decoded, and keys that need care.
 *
 * @module
 */

import { isLongNumber } from "../../internal/collections/text_map.ts";
import type { DecodeLimits } from "./decode_limits.ts";
import { MsgpackError } from "./msgpack_error.ts";
import { define, isIndex } from "./plain_data.ts";
import { EnumMember } from "./serialized.ts";

/** What was rare about the keys of a record so far. */
export type Rare = number;
/** A key begins with `__`, as Dask's markers do. */
export const MARKED = 1;
const INDEXED = 2;

/** The least index with which V8 makes a dictionary of an object without elements. */
const FAR_INDEX = 1024;

/**
 * Prepares an object without elements for properties whose names are numbers. For `{"1000": x}` alone, V8
 * would allocate an array of some 12 KB. It makes a dictionary if the first index is far away, and an array
 * again once there are enough elements.
 */
export function expectElements(object: object): void {
  const elements = object as Record<number, unknown>;
  elements[FAR_INDEX] = undefined;
  delete elements[FAR_INDEX];
}

/**
 * Sets an entry of a record whose key begins with a digit, an underscore or something rare.
 *
 * @returns `rare`, with what is rare about this key.
 */
export function putRare(record: Record<string, unknown>, key: string, value: unknown, rare: Rare): Rare {
  let seen = rare;
  if (key.startsWith("__")) {
    seen |= MARKED;
    if (key === "__proto__") {
      define(record, key, value);
      return seen;
    }
  } else if ((rare & INDEXED) === 0 && isIndex(key)) {
    expectElements(record);
    seen |= INDEXED;
  }
  record[key] = value;
  return seen;
}

/** The place of a payload in a message: the value of its placeholder. */
export interface Placeholder {
  /** Number of its first frame. */
  readonly index: number;
  /** Whether it is `__Pickled__`, and not `__Serialized__`. */
  readonly pickled: boolean;
}

/** Returns where the payload is for which a record stands, if it does (`core.py`, `loads`). */
export function placeholderIn(record: Record<string, unknown>, count: number): Placeholder | undefined {
  if (count !== 1) return undefined;
  const serialized = record["__Serialized__"];
  if (typeof serialized === "number" && serialized > 0) return { index: serialized, pickled: false };
  const pickled = record["__Pickled__"];
  if (typeof pickled === "number" && pickled > 0) return { index: pickled, pickled: true };
  return undefined;
}

/** V8 takes the length of a longer text for its hash. */
const HASHED_MAX = 16_383;

/** Whether `key` is a text of which a peer can't choose many with the same hash. */
export function isHashedText(key: unknown): boolean {
  return typeof key === "string" && key.length <= HASHED_MAX && !isLongNumber(key);
}

/** Values of the lowest bits of a number, which V8 takes for the hash of its text. */
const RESIDUES = 2 ** 16;
/** So many texts with the same of these cost no more than the numbers that are allowed anyway. */
const ALIKE_MAX = 16;

/** Counts numbers that are hashed in one container, also as text. */
export class NumericKeys {
  readonly #most: number;
  #count = 0;
  /** Numbers of further texts, by their lowest bits. */
  #alike: Uint8Array | undefined;

  /** @param most How many are allowed; more, if they are texts that hardly collide, such as ids as keys. */
  constructor(most: number) {
    this.#most = most;
  }

  /** Counts a key. Throws {@linkcode MsgpackError} if it is one number too many. */
  add(key: unknown): void {
    if (typeof key === "string" ? !isLongNumber(key) : typeof key !== "number" && typeof key !== "bigint") {
      return;
    }
    if (this.#count < this.#most) this.#count++;
    else if (typeof key !== "string" || this.#collides(key)) {
      throw new MsgpackError(`Cannot decode: more than ${this.#most} numbers are keys of a map, or in a set`);
    }
  }

  #collides(text: string): boolean {
    const alike = this.#alike ??= new Uint8Array(RESIDUES);
    const residue = Number(text) % RESIDUES;
    return (alike[residue] = (alike[residue] ?? 0) + 1) > ALIKE_MAX;
  }
}

/** Counts long texts that are hashed in one message: the names of all objects are in one table. */
export class LongKeys {
  #most = Infinity;
  #count = 0;

  /** Begins a message that may have `most` of them. */
  begin(most: number): void {
    this.#most = most;
    this.#count = 0;
  }

  /** Counts a key. Throws {@linkcode MsgpackError} if it is one long text too many. */
  add(key: unknown): void { // hot: per key
    if (typeof key !== "string" || key.length <= HASHED_MAX || ++this.#count <= this.#most) return;
    throw new MsgpackError(
      `Cannot decode: more than ${this.#most} keys of maps, or members of sets, have more than ${HASHED_MAX} characters`,
    );
  }
}

/** A container of which entries are missing. */
export interface Container {
  /** Adds the next value; of a map, keys and values take turns. Returns whether more are missing. */
  add(value: unknown): boolean;
}

/** An array of which entries are missing. */
export class ListInProgress implements Container {
  /** The array. */
  readonly value: unknown[];
  readonly #count: number;
  #read: number;

  /**
   * @param value Has the entries that were read.
   * @param read Their number.
   * @param count Number of entries in the end.
   */
  constructor(value: unknown[], read: number, count: number) {
    this.value = value;
    this.#read = read;
    this.#count = count;
  }

  add(value: unknown): boolean { // hot: per value of a large message
    this.value[this.#read++] = value;
    return this.#read < this.#count;
  }
}

/** A map of which entries are missing. */
export class MapInProgress implements Container {
  /** A record; a `Map` from the first key that is not a string. */
  value: unknown;
  /** Number of entries. */
  readonly count: number;
  #record: Record<string, unknown> = {};
  #map: Map<unknown, unknown> | undefined;
  readonly #numericKeys: number;
  readonly #longKeys: LongKeys;
  #numbers: NumericKeys | undefined;
  #missing: number;
  #key: unknown;
  #rare: Rare = 0;

  /**
   * @param count Number of entries.
   * @param numericKeys Number of numbers that may be keys.
   * @param longKeys Those of the whole message.
   */
  constructor(count: number, numericKeys: number, longKeys: LongKeys) {
    this.value = this.#record;
    this.count = count;
    this.#numericKeys = numericKeys;
    this.#longKeys = longKeys;
    this.#missing = 2 * count;
  }

  /** Whether it is a record, and may stand for something else. */
  get isMarked(): boolean {
    return this.#map === undefined && (this.#rare & MARKED) !== 0;
  }

  add(value: unknown): boolean { // hot: per value of a large message
    if (this.#missing-- % 2 === 0) this.#addKey(value);
    else if (this.#map !== undefined) this.#map.set(this.#key, value);
    else this.#rare = putRare(this.#record, this.#key as string, value, this.#rare);
    return this.#missing > 0;
  }

  #addKey(key: unknown): void {
    this.#longKeys.add(key);
    this.#key = key;
    if (typeof key !== "string" && this.#map === undefined) {
      this.value = this.#map = mapOf(this.#record);
      this.#numbers = new NumericKeys(this.#numericKeys);
    }
    this.#numbers?.add(key);
  }
}

/** Returns a `Map` with the entries of a record. */
export function mapOf(record: Readonly<Record<string, unknown>>): Map<unknown, unknown> {
  const map = new Map<unknown, unknown>();
  for (const name of Object.keys(record)) map.set(name, record[name]);
  return map;
}

/** Whether a value that begins with `tag` is an array or a map. */
export function isContainer(tag: number): boolean {
  return tag >= 0x80 && tag < 0xe0 && (tag < 0xa0 || tag >= 0xdc);
}

/** The header of a payload, which is read in the middle of a message. */
export class HeaderInProgress implements Container {
  readonly #finish: (header: unknown) => unknown;
  #header: unknown;

  /** @param finish Goes back to the message, and returns the payload. */
  constructor(finish: (header: unknown) => unknown) {
    this.#finish = finish;
  }

  add(value: unknown): boolean {
    this.#header = value;
    return false;
  }

  /** Returns the payload. */
  leave(): unknown {
    return this.#finish(this.#header);
  }
}

/**
 * Decodes sets and members of enumerations (`distributed/protocol/serialize.py`, `msgpack_decode_default`).
 */
export function unmark(
  record: Record<string, unknown>,
  count: number,
  limits: DecodeLimits,
  longKeys: LongKeys,
): unknown {
  const items = record["as-list"];
  if (record["__Set__"] === true && count === 2 && Array.isArray(items)) {
    checkEntries(items.length, limits);
    const numbers = new NumericKeys(limits.numericKeys);
    for (let i = 0; i < items.length; i++) {
      numbers.add(items[i]);
      longKeys.add(items[i]);
    }
    return new Set<unknown>(items);
  }
  if (record["__Enum__"] === true && count === 4) {
    const { name, __module__: module, __name__: className } = record;
    if (typeof name === "string" && typeof module === "string" && typeof className === "string") {
      return new EnumMember(module, className, name);
    }
  }
  return record;
}

/** Refuses a map or set with too many entries. */
export function checkEntries(count: number, { mapEntries }: DecodeLimits): void {
  if (count <= mapEntries) return;
  throw new MsgpackError(
    `Cannot decode: a map or set has ${count} entries, and at most ${mapEntries} are allowed`,
  );
}
