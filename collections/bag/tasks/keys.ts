/**
 * Equality and hashes of the keys of `groupBy`, `reduceBy`, `distinct` and `join`. Primitives are equal as in
 * a `Map`. Arrays, plain objects, times and byte arrays are equal if their contents are, because a key has no
 * identity once it is copied to another worker. A `Date` equals the `Temporal.Instant` of its time.
 */

import { wrongArgument } from "../../../internal/errors.ts";
import { fnv1a } from "../../../internal/hash.ts";
import { isInstant, nanosOfPlainTime, splitNanos } from "../../../internal/temporal.ts";
import { isPlainPrototype } from "../../../protocol/msgpack/plain_data.ts";
import { typenameOf } from "../../../protocol/values/serialize.ts";

/** Maximum nesting of a key. It also ends the walk of a cycle. */
const DEPTH_MAX = 100;

/** Numbers distinct keys from 0, in the order of their first appearance. */
export class KeyIndex {
  /** The first key of each number. */
  readonly keys: unknown[] = [];
  readonly #ofPrimitives = new Map<unknown, number>();
  readonly #ofObjects = new Map<unknown, number>();

  /** Returns the number of `key`; undefined if it was not added. */
  find(key: unknown): number | undefined { // hot: per row
    return isByContent(key) ? this.#ofObjects.get(textOf(key)) : this.#ofPrimitives.get(key);
  }

  /** Returns the number of `key`, and gives it the next one if it is new. */
  add(key: unknown): number { // hot: per row
    const isObject = isByContent(key);
    const numbers = isObject ? this.#ofObjects : this.#ofPrimitives;
    const id = isObject ? textOf(key) : key;
    let number = numbers.get(id);
    if (number === undefined) {
      numbers.set(id, number = this.keys.length);
      this.keys.push(key === 0 ? 0 : key); // -0 becomes 0, as in a Map
    }
    return number;
  }
}

/** Returns an unsigned 32-bit hash of a key. It is the same in every process. */
export function hashOf(key: unknown): number { // hot: per row
  let hash = typeof key === "number" && (key | 0) === key
    ? key
    : fnv1a(typeof key === "string" ? key : textOf(key));
  // The finalizer of MurmurHash3, so that keys such as multiples of `count` are spread too.
  hash = Math.imul(hash ^ hash >>> 16, 0x85ebca6b);
  hash = Math.imul(hash ^ hash >>> 13, 0xc2b2ae35);
  return (hash ^ hash >>> 16) >>> 0;
}

/** Whether a key goes through {@linkcode textOf}, which also refuses functions and symbols. */
function isByContent(key: unknown): boolean {
  return typeof key === "object" ? key !== null : typeof key === "function" || typeof key === "symbol";
}

/**
 * Returns a string that two keys share exactly if they are equal.
 *
 * @throws {TypeError} If the value can't be a key.
 */
function textOf(key: unknown, depth = 0): string {
  if (typeof key === "string") return `${key.length}"${key}`;
  if (typeof key === "bigint") return `${key}n`;
  if (!isByContent(key)) return String(key);
  if (depth > DEPTH_MAX) throw wrongArgument(`A key of a Bag has a cycle, or over ${DEPTH_MAX} levels`);
  if (Array.isArray(key)) return `[${Array.from(key, (item) => textOf(item, depth + 1)).join()}]`;
  if (key instanceof Date) return `Date(${key.getTime()})`;
  if (key instanceof Uint8Array) return `Bytes(${key.join()})`;
  if (typeof key === "object" && isPlainPrototype(Object.getPrototypeOf(key))) {
    const fields = Object.entries(key as object).map(([name, value]) =>
      `${textOf(name)}:${textOf(value, depth + 1)}`
    );
    return `{${fields.sort().join()}}`;
  }
  if (isInstant(key)) {
    const [millis, rest] = splitNanos(key.epochNanoseconds);
    return rest === 0 ? `Date(${millis})` : `Date(${millis},${rest})`;
  }
  if (nanosOfPlainTime(key) !== undefined) return `Time(${key})`;
  throw wrongArgument(
    `A value of type ${typenameOf(key)} can't be a key of a Bag, or part of one: ` +
      (key instanceof Promise
        ? "key functions must be synchronous, so compute the key in map() first"
        : "use primitives, arrays, plain objects, Dates, Instants, PlainTimes and Uint8Arrays"),
  );
}
