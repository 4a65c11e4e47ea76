/**
 * Helpers of the MessagePack decoder: partly decoded arrays and maps, special map keys, and defenses against
 * hash flooding.
 */

import { isLongNumber } from "../../internal/collections/string_map.ts";
import type { DecodeLimits } from "./decode_limits.ts";
import { MsgpackError } from "./error.ts";
import { define, isIndex } from "./plain_data.ts";
import { EnumMember } from "./serialized.ts";

/** Bit flags for the special keys seen in a record so far: `MARKED` and `INDEXED`. */
export type Rare = number;
/** Flag: a key starts with `__`, like the keys with which Dask marks special values, such as `__Set__`. */
export const MARKED = 1;
const INDEXED = 2;

/** The smallest index that makes V8 switch an object without elements to dictionary mode. */
const FAR_INDEX = 1024;

/**
 * Prepares an object for integer-named properties by switching its elements to dictionary mode. Otherwise V8
 * would allocate an array of about 12 KB for `{"1000": x}`. V8 switches back to an array once the elements
 * are dense enough.
 */
export function expectElements(object: object): void {
  const elements = object as Record<number, unknown>;
  elements[FAR_INDEX] = undefined;
  delete elements[FAR_INDEX];
}

/**
 * Sets an entry of a record whose key may be special: an array index, `__proto__`, or a marker of Dask.
 *
 * @returns The flags `rare`, plus those of this key.
 */
export function putSpecialKey(
  record: Record<string, unknown>,
  key: string,
  value: unknown,
  rare: Rare,
): Rare {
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

/** A reference from the body of a message to a payload in later frames. */
export interface Placeholder {
  /** Index of the payload's first frame. */
  readonly index: number;
  /** Whether the marker is `__Pickled__` rather than `__Serialized__`. */
  readonly pickled: boolean;
}

/** Returns the payload reference if a record is a placeholder (`core.py`, `loads`). */
export function placeholderIn(record: Record<string, unknown>, count: number): Placeholder | undefined {
  if (count !== 1) return undefined;
  const serialized = record["__Serialized__"];
  if (typeof serialized === "number" && serialized > 0) return { index: serialized, pickled: false };
  const pickled = record["__Pickled__"];
  if (typeof pickled === "number" && pickled > 0) return { index: pickled, pickled: true };
  return undefined;
}

/** Maximum length of a string whose characters V8 hashes. Longer strings are hashed by length only. */
const HASHED_MAX = 16_383;

/** Whether `key` is a string for which a peer can't easily produce hash collisions. */
export function isSafeStringKey(key: unknown): boolean {
  return typeof key === "string" && key.length <= HASHED_MAX && !isLongNumber(key);
}

/** Number of buckets for numeric strings, which V8 hashes by the low bits of their number. */
const RESIDUES = 2 ** 16;
/**
 * Maximum number of numeric string keys in one hash bucket. Up to this number, their collisions cost no more
 * time than the ordinary numeric keys that a map is allowed to have.
 */
const ALIKE_MAX = 16;

/** Limits the numeric keys of one map or set, including numeric strings, to prevent hash flooding. */
export class NumericKeys {
  readonly #most: number;
  #count = 0;
  /** For each hash bucket, the number of numeric string keys that were added after the limit was reached. */
  #alike: Uint8Array | undefined;

  /**
   * @param most Maximum number of numeric keys. Numeric strings, such as IDs, are accepted beyond this limit,
   * as long as few of their hashes collide.
   */
  constructor(most: number) {
    this.#most = most;
  }

  /** Counts a key if it is numeric. Throws {@linkcode MsgpackError} beyond the limit. */
  add(key: unknown): void {
    if (typeof key === "string" ? !isLongNumber(key) : typeof key !== "number" && typeof key !== "bigint") {
      return;
    }
    if (this.#count < this.#most) this.#count++;
    else if (typeof key !== "string" || this.#collides(key)) {
      throw new MsgpackError(`Cannot decode: a map or set has more than ${this.#most} numeric keys`);
    }
  }

  #collides(text: string): boolean {
    const alike = this.#alike ??= new Uint8Array(RESIDUES);
    const residue = Number(text) % RESIDUES;
    return (alike[residue] = (alike[residue] ?? 0) + 1) > ALIKE_MAX;
  }
}

/**
 * Limits the number of very long string keys. The limit applies to a whole message rather than to each map,
 * because V8 interns all property names in one hash table.
 */
export class LongKeys {
  #most = Infinity;
  #count = 0;

  /** Resets the count for a new message, which may have `most` long keys. */
  begin(most: number): void {
    this.#most = most;
    this.#count = 0;
  }

  /** Counts a key if it is very long. Throws {@linkcode MsgpackError} beyond the limit. */
  add(key: unknown): void { // hot: per key
    if (typeof key !== "string" || key.length <= HASHED_MAX || ++this.#count <= this.#most) return;
    throw new MsgpackError(
      `Cannot decode: the message has more than ${this.#most} map or set keys longer than ${HASHED_MAX} characters`,
    );
  }
}

/** A partly decoded array, map or payload header. */
export interface Container {
  /** Adds the next value; for a map, keys and values alternate. Returns whether more are expected. */
  add(value: unknown): boolean;
}

/** A partly decoded array. */
export class ListInProgress implements Container {
  /** The array. */
  readonly value: unknown[];
  readonly #count: number;
  #read: number;

  /**
   * @param value The array with the entries read so far.
   * @param read Number of entries read so far.
   * @param count Total number of entries.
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

/** A partly decoded map. */
export class MapInProgress implements Container {
  /** The result: a plain object, replaced by a `Map` at the first key that an object can't keep. */
  value: unknown;
  /** Number of entries. */
  readonly count: number;
  #record: Record<string, unknown> = {};
  #map: Map<unknown, unknown> | undefined;
  readonly #limits: DecodeLimits;
  readonly #longKeys: LongKeys;
  #numbers: NumericKeys | undefined;
  #missing: number;
  #key: unknown;
  #rare: Rare = 0;

  /**
   * @param count Number of entries.
   * @param longKeys The counter of long keys for the whole message.
   */
  constructor(count: number, limits: DecodeLimits, longKeys: LongKeys) {
    this.value = this.#record;
    this.count = count;
    this.#limits = limits;
    this.#longKeys = longKeys;
    this.#missing = 2 * count;
  }

  /** Whether the map has a `__` key, and so may encode a set, an enum member or a payload placeholder. */
  get isMarked(): boolean {
    return this.#map === undefined && (this.#rare & MARKED) !== 0;
  }

  add(value: unknown): boolean { // hot: per value of a large message
    if (this.#missing-- % 2 === 0) this.#addKey(value);
    else if (this.#map !== undefined) this.#map.set(this.#key, value);
    else this.#rare = putSpecialKey(this.#record, this.#key as string, value, this.#rare);
    return this.#missing > 0;
  }

  #addKey(key: unknown): void {
    this.#longKeys.add(key);
    this.#key = key;
    if (this.#map === undefined && (typeof key !== "string" || (this.#limits.isLossless && isIndex(key)))) {
      this.value = this.#map = mapOf(this.#record);
      this.#numbers = new NumericKeys(this.#limits.numericKeys);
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

/** Whether the MessagePack tag `tag` starts an array or a map. */
export function isContainer(tag: number): boolean {
  return tag >= 0x80 && tag < 0xe0 && (tag < 0xa0 || tag >= 0xdc);
}

/** The header of a payload, which is read in the middle of a message. */
export class HeaderInProgress implements Container {
  readonly #finish: (header: unknown) => unknown;
  #header: unknown;

  /** @param finish Returns the decoder to the message body, and builds the payload. */
  constructor(finish: (header: unknown) => unknown) {
    this.#finish = finish;
  }

  add(value: unknown): boolean {
    this.#header = value;
    return false;
  }

  /** Resumes decoding the message body, and returns the payload. */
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

/** Throws {@linkcode MsgpackError} if a map or set has too many entries. */
export function checkEntries(count: number, { mapEntries }: DecodeLimits): void {
  if (count <= mapEntries) return;
  throw new MsgpackError(
    `Cannot decode: a map or set has ${count} entries, and at most ${mapEntries} are allowed`,
  );
}
