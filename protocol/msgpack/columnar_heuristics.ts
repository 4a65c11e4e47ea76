/**
 * Heuristics for whether to try the columnar format (`protocol/values/columns/format.ts`). It suits values
 * that contain a *table*: a long array of records, dates or lines of text.
 */

import { LONG_STRING_LENGTH } from "./long_strings.ts";

/**
 * Minimum length of an array that counts as a table. The columnar format needs a separate payload, whereas
 * plain data is sent inline. For shorter arrays, that overhead outweighs the gain.
 */
const TABLE_LENGTH = 256;
/**
 * Number of strings that are sampled from an array, and the minimum mean length that they need for the
 * columnar format to be used. For single words, plain MessagePack is just as fast.
 */
const SAMPLE_STRINGS = 8;
const LINE_LENGTH_MIN = 24;
/** Maximum number of objects sampled before the columnar format is tried. */
const SAMPLE_OBJECTS = 64;

/** Thrown by the plain-data encoder at the first table. A constant, because it needs no stack trace. */
export const HAS_TABLE: Error = new Error("Has a table");

/** Whether an array looks like a table, judging by a sample. */
export function isTable(list: readonly unknown[]): boolean { // hot: per array
  if (list.length < TABLE_LENGTH) return false;
  const first = elementOf(list, 0);
  if (typeof first === "string") return hasLines(list);
  if (typeof first !== "object" || first === null) return false;
  const prototype: unknown = Object.getPrototypeOf(first);
  return prototype === Object.prototype || prototype === Date.prototype;
}

function hasLines(list: readonly unknown[]): boolean {
  let mean = 0;
  for (let i = 0; i < SAMPLE_STRINGS; i++) {
    const text = elementOf(list, Math.floor(i * list.length / SAMPLE_STRINGS));
    if (typeof text === "string") mean += text.length / SAMPLE_STRINGS;
  }
  return mean >= LINE_LENGTH_MIN && mean < LONG_STRING_LENGTH;
}

/** Whether a record or short array directly contains a table. Enumerates all of its values. */
export function hasTableAtTop(value: unknown): boolean { // hot: per task
  return partsOf(value)?.some((part) => Array.isArray(part) && isTable(part)) === true;
}

/**
 * Whether the columnar format supports a sample of the value: the objects near its root, and the first
 * element of each long array. This check avoids encoding a whole table, only to fail at a later part that the
 * format does not support, such as a typed array.
 */
export function seemsToSuitColumns(value: unknown): boolean {
  const objects = [value];
  for (const object of objects) { // also visits the objects pushed below
    const parts = partsOf(object) ?? (Array.isArray(object) ? [elementOf(object, 0)] : undefined);
    if (parts === undefined && Object.getPrototypeOf(object) !== Date.prototype) return false;
    for (const part of parts ?? []) {
      if (typeof part === "object" && part !== null && objects.length < SAMPLE_OBJECTS) objects.push(part);
    }
  }
  return true;
}

/** Returns the values of a record or a short array; undefined for all else. */
function partsOf(value: unknown): unknown[] | undefined {
  if (typeof value !== "object" || value === null) return undefined;
  const isListed = Array.isArray(value)
    ? value.length < TABLE_LENGTH
    : Object.getPrototypeOf(value) === Object.prototype;
  return isListed ? Object.values(value) : undefined;
}

/**
 * Returns `list[index]` without the index operator, which can deoptimize arrays of floats: see
 * `internal/v8/float_arrays.ts`.
 */
function elementOf(list: readonly unknown[], index: number): unknown {
  return Reflect.get(list, index);
}
