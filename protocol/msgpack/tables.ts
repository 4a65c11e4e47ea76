/**
 * Tells which values try to go by columns (`columns_format.ts`): those with a *table*, which is a long list
 * of records, dates or lines.
 *
 * @module
 */

import { LONG_TEXT_LENGTH } from "./long_texts.ts";

/** Minimum length of a table. Shorter lists gain less than a payload costs; plain data goes inline. */
const TABLE_LENGTH = 256;
/** Texts of a list that are looked at, and their least mean length. Plain data is as quick for words. */
const SAMPLE_TEXTS = 8;
const LINE_LENGTH_MIN = 24;
/** Objects of a value that are looked at before it is tried. */
const SAMPLE_OBJECTS = 64;

/** Thrown by an encoder of plain data at the first table. A constant, as it needs no stack. */
export const HAS_TABLE: Error = new Error("Has a table");

/** Whether a list seems to be a table. */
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
  for (let i = 0; i < SAMPLE_TEXTS; i++) {
    const text = elementOf(list, Math.floor(i * list.length / SAMPLE_TEXTS));
    if (typeof text === "string") mean += text.length / SAMPLE_TEXTS;
  }
  return mean >= LINE_LENGTH_MIN && mean < LONG_TEXT_LENGTH;
}

/** Whether a table is among the values of a record or a short array. It lists them all. */
export function hasTableAtTop(value: unknown): boolean { // hot: per task
  return partsOf(value)?.some((part) => Array.isArray(part) && isTable(part)) === true;
}

/**
 * Whether columns can have the objects near the root of a value, and the first element of each long list. So
 * a table is not encoded in vain before a typed array.
 */
export function seemsToSuitColumns(value: unknown): boolean {
  const objects = [value];
  for (const object of objects) { // also walks what is added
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

/** Not `list[index]`: see `internal/v8/float_lists.ts`. */
function elementOf(list: readonly unknown[], index: number): unknown {
  return Reflect.get(list, index);
}
