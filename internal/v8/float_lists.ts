/**
 * V8 keeps an array of floats in 8 bytes each. But optimized code that reads `list[i]` of all kinds of arrays
 * converts it for good, into one with an object for each number. That takes long, triples the memory of a
 * program's array, and slows down the program's own loops.
 *
 * `list.at(i)` converts nothing. It is fast only where it sees at most four kinds of arrays, so it is for
 * those that pass {@linkcode mayBeFloatList}.
 *
 * @module
 */

/** For a shorter array it does not pay to look. */
const LENGTH_MIN = 64;

const { at } = Array.prototype; // tasks may replace it

/** Whether an array is long, and seems to hold floats. */
export function mayBeFloatList(list: readonly unknown[]): boolean { // hot: per array
  if (list.length < LENGTH_MIN || list.at !== at) return false;
  // Many begin with 0. Frozen arrays would be a fifth kind.
  return (isFloat(list.at(1)) || isFloat(list.at(-1))) && Object.isExtensible(list);
}

/** Whether {@linkcode mayBeFloatList} holds, and all elements are numbers. */
export function isFloatList(list: readonly unknown[]): boolean { // hot: per array
  if (!mayBeFloatList(list)) return false;
  for (let i = 0; i < list.length; i++) if (typeof list.at(i) !== "number") return false;
  return true;
}

/** Whether all elements are numbers. */
export function isNumberList(list: readonly unknown[]): boolean { // hot: per array
  if (isFloatList(list)) return true;
  for (let i = 0; i < list.length; i++) if (typeof list[i] !== "number") return false;
  return true;
}

function isFloat(value: unknown): boolean {
  return typeof value === "number" && (value | 0) !== value;
}
