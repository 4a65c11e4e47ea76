/**
 * Tells which values try to go by columns (`columns_format.ts`): those with a *table*, which is a long list
 * that begins with a record, a date or a short text.
 *
 * @module
 */

import { LONG_TEXT_LENGTH } from "./long_texts.ts";

/** Minimum length of a table. */
const TABLE_LENGTH = 64;
/** Objects of a value that are looked at before it is tried. */
const SAMPLE_OBJECTS = 64;

/** Thrown by an encoder of plain data at the first table. A constant, as it needs no stack. */
export const HAS_TABLE: Error = new Error("Has a table");

/** Whether a list is a table. */
export function isTable(list: readonly unknown[]): boolean { // hot: per array
  if (list.length < TABLE_LENGTH) return false;
  const first = firstOf(list);
  if (typeof first === "string") return first.length < LONG_TEXT_LENGTH;
  if (typeof first !== "object" || first === null) return false;
  const prototype: unknown = Object.getPrototypeOf(first);
  return prototype === Object.prototype || prototype === Date.prototype;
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
      add(firstOf(object));
    } else if (Array.isArray(object) || prototype === Object.prototype) {
      Object.values(object as object).forEach(add);
    } else if (prototype !== Date.prototype) return "unsuited";
  }
  return hasTable ? "has table" : "has none";
}

/** Not `list[0]`: see `internal/float_lists.ts`. */
function firstOf(list: readonly unknown[]): unknown {
  return Reflect.get(list, 0);
}
