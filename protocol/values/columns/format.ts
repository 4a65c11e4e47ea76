/**
 * The columnar format, for values with long arrays of records or lines of text. `encode.ts` writes
 * it, and `decode.ts` reads it. It belongs to the serializer family `javascript`.
 *
 * A body is a series of MessagePack values: a {@linkcode ColumnsMark}, then a *column* whose only *item* is
 * the whole value. The reader of a column always knows its number of items. A column is one of these:
 *
 * - An array of numbers, which are the items.
 * - A bin with one {@linkcode ItemKind} per item, then a *part* for each kind that occurs, in ascending order
 *   of kinds. A part holds all items of its kind, in order.
 * - Only for a field of records: the bytes per number (1, 4 or 8), then a bin with a `Uint8Array`,
 *   `Int32Array` or `Float64Array`.
 *
 * Each item therefore takes at least one byte.
 */

import { damaged } from "../clone/format.ts";
import { isIndex, isShape } from "../../msgpack/plain_data.ts";

/**
 * The first byte of a value in the columnar format. The structured-clone format never starts with one of
 * these.
 */
export const ColumnsMark = {
  /** The value contains no dates and no undefined. */
  Plain: 1,
  Other: 2,
} as const;

/**
 * The type tag of an item in a column. The comment on each kind describes the data that is written for all
 * items of that kind (its part). Kinds below `Number` need no data.
 */
export const ItemKind = {
  Null: 0,
  Undefined: 1,
  False: 2,
  True: 3,
  /** An array of the numbers. */
  Number: 4,
  Text: 5,
  /** An array of the dates in milliseconds since the epoch. */
  Date: 6,
  /** Arrays of only numbers. Each is written whole, so that V8 decodes it to a specialized array. */
  NumberList: 7,
  /**
   * All other arrays. They are written as an array of their lengths, followed by their elements in columns of
   * {@linkcode BLOCK_ITEMS} items.
   */
  List: 8,
  /**
   * Records with the same field names; each further list of field names gets the next higher kind. The
   * records are written as an array of the field names, followed by one column per field.
   */
  Record: 9,
} as const;

/** Number of item kinds, which allows 32 record shapes per column. */
export const KINDS = ItemKind.Record + 32;

/** Number of array elements per column. Small blocks keep temporary arrays in V8's young generation. */
export const BLOCK_ITEMS = 4096;

/** Maximum nesting of columns. */
export const COLUMNS_DEPTH_MAX = 16;

/** Whether records with these field names can be encoded as columns. */
export function areColumnNames(names: readonly unknown[]): names is readonly string[] {
  return isShape(names) && !names.some(isIndex);
}

/** Validates a decoded length. Throws `SerializationError` if it is not a 32-bit unsigned integer. */
export function lengthOf(value: unknown): number { // hot: per text
  if (typeof value === "number" && value >>> 0 === value) return value;
  throw damaged("the length of a string or array is not a 32-bit unsigned integer");
}

/**
 * Whether data from the serializer `javascript` is in the columnar format, rather than a structured clone.
 */
export function isColumns(body: Uint8Array): boolean {
  return body[0] === ColumnsMark.Plain || body[0] === ColumnsMark.Other;
}

/** Thrown by the encoder when a value turns out not to suit this format. */
export const UNSUITED: Error = new Error("Does not suit columns");
