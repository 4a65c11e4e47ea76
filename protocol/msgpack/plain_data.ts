/** Predicates for *plain data*: values that round-trip through MessagePack without loss. */

import { hasOnlyIndices } from "../../internal/v8/non_index_properties.ts";

/**
 * Thrown by the plain-data encoder at the first value that is not plain. It is a constant, because it is
 * control flow rather than a failure and needs no stack trace.
 */
export const NOT_PLAIN: Error = new Error("Not plain data");

/** Whether a map key is one of Dask's markers for special values (`msgpack_decode_default`, `loads`). */
export function isMarker(key: string): boolean {
  return key.charCodeAt(0) === 0x5f && key.charCodeAt(1) === 0x5f &&
    (key === "__Set__" || key === "__Enum__" || key === "__Serialized__" || key === "__Pickled__");
}

/** Maximum length of an array that is checked by listing its keys. Longer arrays have faster checks. */
const SHORT_ARRAY = 16;

/**
 * Whether an array, possibly of another realm, has no named properties and is not of a subclass. The result
 * is unreliable for arrays with holes, so callers must also check for `undefined` elements.
 */
export function isBareArray(array: readonly unknown[]): boolean { // hot: per array
  const prototype: unknown = Object.getPrototypeOf(array);
  if (prototype !== Array.prototype && !Array.isArray(prototype)) return false;
  const { length } = array;
  if (length <= SHORT_ARRAY) return Object.keys(array).length === length;
  return hasOnlyIndices(array) || Object.values(array).length === length;
}

/**
 * A frozen object. `Object.assign` to it throws if the source has any property, which is a faster test than
 * listing the source's keys.
 */
const REJECTS_WRITES: object = Object.freeze(Object.create(null));

/** Whether an object is a `Date` without own properties. A fast path for tables with many dates. */
export function isBareDate(object: object): object is Date { // hot: per date
  try {
    Date.prototype.getTime.call(object); // throws for a non-date with `Date`'s prototype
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

/** Whether an object has properties, other than symbols, that are not among its `Object.keys`. */
export function hasHiddenNames(object: object, keys: readonly string[]): boolean { // hot: per record
  return Object.getOwnPropertyNames(object).length !== keys.length;
}

/** Returns the names of the properties that are not enumerable. */
export function hiddenNames(object: object): string[] {
  return Object.getOwnPropertyNames(object).filter((name) => !{}.propertyIsEnumerable.call(object, name));
}

/** Sets an own property that is not enumerable. */
export function hide(object: object, key: string, value: unknown): void {
  Object.defineProperty(object, key, { value, writable: true, enumerable: false, configurable: true });
}

/**
 * Maximum number of names in a shape, which is a list of field names that several records share. The limit
 * bounds how much data a short reference to a shape can expand to.
 */
export const SHAPE_NAMES_MAX = 256;
/** Maximum characters of each name in a shape. */
export const SHAPE_NAME_LENGTH_MAX = 64;

/** Whether these names can be a shape. */
export function isShape(names: readonly unknown[]): names is readonly string[] {
  return names.length <= SHAPE_NAMES_MAX &&
    names.every((name) =>
      typeof name === "string" && name.length <= SHAPE_NAME_LENGTH_MAX && name.isWellFormed()
    );
}

/** Whether two lists of field names are equal, including their order. */
export function areSameNames(names: readonly string[], others: readonly string[]): boolean {
  if (names.length !== others.length) return false;
  for (let i = 0; i < names.length; i++) if (names[i] !== others[i]) return false;
  return true;
}

/** Whether a property name is an array index. */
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
