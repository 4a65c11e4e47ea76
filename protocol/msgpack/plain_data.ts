/**
 * Tells which objects are plain data: MessagePack can write them, and nothing of them gets lost.
 *
 * @module
 */

import { isSurelyNameless } from "../../internal/v8/named_properties.ts";

/**
 * Thrown by an encoder of plain data at the first value that is none. A constant, because this is not a
 * failure and needs no stack.
 */
export const NOT_PLAIN: Error = new Error("Not plain data");

/** Whether Dask would not decode a map with this key as a map (`msgpack_decode_default`, `loads`). */
export function isMarker(key: string): boolean {
  return key.charCodeAt(0) === 0x5f && key.charCodeAt(1) === 0x5f &&
    (key === "__Set__" || key === "__Enum__" || key === "__Serialized__" || key === "__Pickled__");
}

/** For a longer array there are quicker ways than to list its keys. */
const SHORT_ARRAY = 16;

/**
 * Whether an array, also of another realm, has no other properties, and no class of its own. If it has holes,
 * the answer can be either: look for `undefined` in it.
 */
export function isBareArray(array: readonly unknown[]): boolean { // hot: per array
  const prototype: unknown = Object.getPrototypeOf(array);
  if (prototype !== Array.prototype && !Array.isArray(prototype)) return false;
  const { length } = array;
  if (length <= SHORT_ARRAY) return Object.keys(array).length === length;
  return isSurelyNameless(array) || Object.values(array).length === length;
}

/** To copy a property into it throws. That is found out sooner than the keys of a date are listed. */
const REJECTS_WRITES: object = Object.freeze(Object.create(null));

/** Whether an object is a date without properties. A short way for the dates of many rows. */
export function isBareDate(object: object): object is Date { // hot: per date
  try {
    Date.prototype.getTime.call(object); // throws if it only has the prototype
    Object.assign(REJECTS_WRITES, object);
    return true;
  } catch {
    return false;
  }
}

/** Whether objects with this prototype are plain, in this realm or another. */
export function isPlainPrototype(prototype: object | null): boolean {
  return prototype === null || prototype === Object.prototype ||
    (Object.getPrototypeOf(prototype) === null && Object.hasOwn(prototype, "isPrototypeOf"));
}

/** Whether two records have the same names, in the same order. */
export function areSameNames(names: readonly string[], others: readonly string[]): boolean {
  if (names.length !== others.length) return false;
  for (let i = 0; i < names.length; i++) if (names[i] !== others[i]) return false;
  return true;
}

/** Whether a property with this name is an element of an array. */
export function isIndex(key: string): boolean {
  if (key.length > 10) return false;
  for (let i = 0; i < key.length; i++) {
    const unit = key.charCodeAt(i);
    if (unit < 0x30 || unit > 0x39) return false;
  }
  return key === "0" || (key !== "" && key.charCodeAt(0) !== 0x30 && Number(key) < 2 ** 32 - 1);
}

/** Sets an own property, also `__proto__`, for which an assignment would set the prototype. */
export function define(record: object, key: string, value: unknown): void {
  Object.defineProperty(record, key, { value, writable: true, enumerable: true, configurable: true });
}
