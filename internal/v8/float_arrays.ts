/**
 * Reads arrays of floats without making V8 box their elements.
 *
 * V8 stores an array of floats unboxed, in 8 bytes each. But optimized code that reads `list[i]` on arrays of
 * all element kinds permanently converts the array to one heap object per number. That is slow, triples the
 * array's memory, and slows down the user's own loops over it.
 *
 * `list.at(i)` converts nothing. It is fast only at call sites that see at most four element kinds, so use it
 * only on arrays that pass {@linkcode mayBeFloatList}.
 */

/** Minimum array length at which checking for floats is worth its cost. */
const LENGTH_MIN = 64;

const { at } = Array.prototype; // tasks may replace it

/** Whether an array is long, and seems to hold floats. */
export function mayBeFloatList(list: readonly unknown[]): boolean { // hot: per array
  if (list.length < LENGTH_MIN || list.at !== at) return false;
  // Sample index 1, because index 0 often holds the integer 0. Exclude frozen arrays: V8 gives them a fifth
  // element kind, which would make `at` slow.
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
