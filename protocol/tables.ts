/**
 * Tells which values try to go by columns (`columns_format.ts`): those with a *table*, which is a long list
 * of records, dates or lines.
 *
 * @module
 */

import { LONG_TEXT_LENGTH } from "./long_texts.ts";

/** Minimum length of a table. A shorter list gains less than its frame costs: plain data needs none. */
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

/**
 * Looks at the objects near the root of a value, and at the first element of each long list. So a table is
 * found behind a date, and is not encoded in vain before a typed array.
 */
export function sampleOf(value: unknown): "has table" | "has none" | "unsuited" { // hot: per task
  const objects: unknown[] = [];
  const add = (part: unknown) => {
    if (typeof part === "object" && part !== null && objects.length < SAMPLE_OBJECTS) objects.push(part);
  };
  let hasTable = false;
  add(value);
  for (const object of objects) { // also walks what is added
    const prototype: unknown = Object.getPrototypeOf(object);
    if (Array.isArray(object) && object.length >= TABLE_LENGTH) {
      hasTable ||= isTable(object);
      add(elementOf(object, 0));
    } else if (Array.isArray(object) || prototype === Object.prototype) {
      Object.values(object as object).forEach(add);
    } else if (prototype !== Date.prototype) return "unsuited";
  }
  return hasTable ? "has table" : "has none";
}

/** Not `list[index]`: see `internal/float_lists.ts`. */
function elementOf(list: readonly unknown[], index: number): unknown {
  return Reflect.get(list, index);
}
