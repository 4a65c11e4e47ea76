/** The keys of `sortBy`, and their order. */

import { wrongArgument } from "../../../internal/errors.ts";
import { described } from "../../../internal/options/described.ts";
import { isInstant, nanosOfPlainTime, splitNanos } from "../../../internal/temporal.ts";

/** A key as it is compared: a time or a boolean is a number, and a missing value is null. */
export type Comparable = number | bigint | string | FineTime | null | readonly Comparable[];

/** A `Temporal.Instant` that lies `rest` nanoseconds after the `Date` of `millis`. No double holds both. */
interface FineTime {
  readonly millis: number;
  readonly rest: number;
}

/** Maximum nesting of a key. It also ends the walk of a cycle. */
const DEPTH_MAX = 100;

/**
 * Converts what the user's function has returned.
 *
 * @throws {TypeError} If values of its type have no order.
 */
export function comparableOf(key: unknown, depth = 0): Comparable { // hot: per row
  if (typeof key === "string" || typeof key === "bigint") return key;
  if (typeof key === "number") return Number.isNaN(key) ? null : key;
  if (key === null || key === undefined) return null;
  if (typeof key === "boolean" || key instanceof Date) return comparableOf(Number(key));
  if (Array.isArray(key) && depth < DEPTH_MAX) {
    return Array.from(key, (item) => comparableOf(item, depth + 1));
  }
  const time = comparableTime(key);
  if (time !== undefined) return time;
  throw wrongArgument(
    `Bag.sortBy can't sort by ${described(key)}: ` +
      (key instanceof Promise
        ? "key functions must be synchronous, so compute the key in map() first"
        : "a key must be a number, bigint, string, boolean, Date, Instant, PlainTime, or an array of those"),
  );
}

/** Converts a `Temporal.Instant` or a `Temporal.PlainTime`. Returns `undefined` for any other value. */
export function comparableTime(key: unknown): Comparable | undefined {
  if (!isInstant(key)) return nanosOfPlainTime(key);
  const [millis, rest] = splitNanos(key.epochNanoseconds);
  return rest === 0 ? millis : { millis, rest };
}

/**
 * Returns a negative number if `a` comes first, and 0 if the keys are equal. Missing values come last in both
 * directions, and arrays are compared item by item.
 *
 * @param sign 1 for ascending order, and -1 for descending.
 * @throws {TypeError} If the keys have different types.
 */
export function compareKeys(a: Comparable, b: Comparable, sign: number): number { // hot: per comparison
  if (a === b) return 0;
  if (typeof a === "number" && typeof b === "number") return a < b ? -sign : sign;
  if (typeof a === "string" && typeof b === "string") return a < b ? -sign : sign;
  if (a === null || b === null) return a === null ? 1 : -1;
  if (Array.isArray(a) && Array.isArray(b)) {
    for (let i = 0; i < a.length && i < b.length; i++) {
      const order = compareKeys(a[i] as Comparable, b[i] as Comparable, sign);
      if (order !== 0) return order;
    }
    return sign * (a.length - b.length);
  }
  const [left, right] = [wholeOf(a), wholeOf(b)];
  if (isNumeric(left) && isNumeric(right)) {
    return left < right ? -sign : left > right ? sign : sign * (restOf(a) - restOf(b)) || 0;
  }
  throw wrongArgument(`Bag.sortBy can't compare ${kindOf(left)} with ${kindOf(right)}: use keys of one type`);
}

function isFineTime(key: Comparable): key is FineTime {
  return typeof key === "object" && key !== null && !Array.isArray(key);
}

function wholeOf(key: Comparable): Comparable {
  return isFineTime(key) ? key.millis : key;
}

function restOf(key: Comparable): number {
  return isFineTime(key) ? key.rest : 0;
}

function isNumeric(key: Comparable): key is number | bigint {
  return typeof key === "number" || typeof key === "bigint";
}

/** Names only the type, because the key is the user's data, which logs must not have. */
function kindOf(key: Comparable): string {
  return Array.isArray(key) ? "an array" : `a ${typeof key}`;
}
