/**
 * The format of values with long lists of records or lines (`docs/decisions/0158-tables-go-by-columns.md`).
 * `columns_encode.ts` writes it, and `columns_decode.ts` reads it. It is of the family `javascript`.
 *
 * A body is a series of MessagePack values: a {@linkcode ColumnsMark}, then a *column* with the value as its
 * only *item*. The reader of a column knows the number of its items. A column is one of these:
 *
 * - An array of numbers: its items.
 * - A bin with an {@linkcode ItemKind} for each item. Then a *part* for each kind that occurs, from the least
 *   kind on. A part has all items of its kind, in their order.
 * - Only for a field of records: the bytes of each number (1, 4 or 8), then a bin with a `Uint8Array`,
 *   `Int32Array` or `Float64Array`.
 *
 * So each item takes at least one byte.
 *
 * @module
 */

import { damaged, isShape } from "../pickle/clone_format.ts";
import { isIndex } from "../msgpack/plain_data.ts";

/** The first byte of a body. That of a clone is none of them. */
export const ColumnsMark = {
  /** Without dates and undefined. */
  Plain: 1,
  Other: 2,
} as const;

/** What an item is, and what the part of such items has. Those before `Number` have none. */
export const ItemKind = {
  Null: 0,
  Undefined: 1,
  False: 2,
  True: 3,
  /** An array of them. */
  Number: 4,
  /** See `text_columns.ts`. */
  Text: 5,
  /** An array of their milliseconds. */
  Date: 6,
  /** Arrays that have only numbers. Each as it is, so that V8 gives it the form for such. */
  NumberList: 7,
  /** Other arrays. An array of their lengths; then a column for each {@linkcode BLOCK_ITEMS} elements. */
  List: 8,
  /** From here on: records with the same names. An array of the names, then a column for each name. */
  Record: 9,
} as const;

/** Number of kinds. The records of a column can have 32 lists of names. */
export const KINDS = ItemKind.Record + 32;

/** Elements of lists that make one column. What is made on the way stays small, and dies young. */
export const BLOCK_ITEMS = 4096;

/** Columns within each other, at most. */
export const COLUMNS_DEPTH_MAX = 16;

/** Whether records with these names can have a part. */
export function areColumnNames(names: readonly unknown[]): names is readonly string[] {
  return isShape(names) && !names.some(isIndex);
}

/** Returns a length that was read. Throws `SerializationError` if it is none. */
export function lengthOf(value: unknown): number { // hot: per text
  if (typeof value === "number" && value >>> 0 === value) return value;
  throw damaged("an invalid length");
}

/** Whether a body of the family `javascript` has this format. */
export function isColumns(body: Uint8Array): boolean {
  return body[0] === ColumnsMark.Plain || body[0] === ColumnsMark.Other;
}

/** Thrown while a value is written that does not suit this format. */
export const UNSUITED: Error = new Error("Does not suit columns");
