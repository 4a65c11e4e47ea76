/**
 * Decodes the columnar format (`format.ts`). It creates only records, arrays and dates, and at most
 * one per input byte.
 */

import { sum } from "../../../internal/sum.ts";
import { damaged } from "../clone/format.ts";
import { areColumnNames, BLOCK_ITEMS, COLUMNS_DEPTH_MAX, ItemKind, KINDS, lengthOf } from "./format.ts";
import { decodeSeries, type SeriesReader } from "../../msgpack/decode.ts";
import { type FieldColumn, joinRecords } from "./records.ts";
import { readStrings } from "./strings.ts";

/** The values of the item kinds that need no data, indexed by kind. */
const CONSTANTS: readonly unknown[] = [null, undefined, false, true];

/** Typed array classes by bytes per element. */
const TYPED_ARRAYS = new Map<number, new (buffer: ArrayBuffer) => FieldColumn>([
  [1, Uint8Array],
  [4, Int32Array],
  [8, Float64Array],
]);

/** Maximum number of pieces per `concat` call, whose arguments go on the stack. */
const PIECES_AT_ONCE = 4096;

/**
 * Decodes a body for which `isColumns` is true. The value shares no memory with the body.
 *
 * @throws {SerializationError} If the body is damaged.
 * @throws {MsgpackError} If the body is not a series of MessagePack values.
 */
export function decodeColumns(body: Uint8Array): unknown {
  return decodeSeries(body, (input) => {
    input.next(); // skip the `ColumnsMark`
    return readColumn(input, 1, 1)[0];
  });
}

/** @param first The column's first MessagePack value, if the caller has already read it. */
function readColumn(input: SeriesReader, count: number, depth: number, first = input.next()): unknown[] {
  if (depth > COLUMNS_DEPTH_MAX) throw damaged("its columns are nested too deeply");
  return first instanceof Uint8Array ? readParts(input, first, count, depth) : numbersOf(first, count);
}

function readParts(input: SeriesReader, kinds: Uint8Array, count: number, depth: number): unknown[] {
  if (kinds.length !== count) throw damaged("a column has the wrong number of items");
  const counts = countsOf(kinds);
  const parts: unknown[][] = [];
  for (let kind: number = ItemKind.Number; kind < KINDS; kind++) {
    const size = counts[kind] as number;
    if (size === 0) continue;
    const part = readPart(input, kind, size, depth);
    if (size === count) return part;
    parts[kind] = part;
  }
  return merge(kinds, parts);
}

/** Returns the number of items of each kind. */
function countsOf(kinds: Uint8Array): number[] {
  const counts = new Array<number>(KINDS).fill(0);
  for (let i = 0; i < kinds.length; i++) { // hot: per value
    const kind = kinds[i] as number;
    if (kind >= KINDS) throw damaged(`an item of a column has the unknown type tag ${kind}`);
    (counts[kind] as number)++;
  }
  return counts;
}

function merge(kinds: Uint8Array, parts: readonly (readonly unknown[])[]): unknown[] {
  const taken = new Array<number>(KINDS).fill(0);
  const items: unknown[] = [];
  for (let i = 0; i < kinds.length; i++) { // hot: per value
    const kind = kinds[i] as number;
    items.push(kind < ItemKind.Number ? CONSTANTS[kind] : parts[kind]?.[(taken[kind] as number)++]);
  }
  return items;
}

function readPart(input: SeriesReader, kind: number, count: number, depth: number): unknown[] {
  switch (kind) {
    case ItemKind.Number:
      return numbersOf(input.next(), count);
    case ItemKind.Text:
      return readStrings(input, count);
    case ItemKind.Date:
      return numbersOf(input.next(), count).map((time) => new Date(time));
    case ItemKind.NumberList:
      return Array.from({ length: count }, () => numbersOf(input.next()));
    case ItemKind.List:
      return readLists(input, count, depth);
    default:
      return readRecords(input, count, depth);
  }
}

function readLists(input: SeriesReader, count: number, depth: number): unknown[][] {
  const lengths = numbersOf(input.next(), count);
  let unread = sum(lengths, lengthOf);
  let block: unknown[] = [];
  let at = 0;
  return lengths.map((length) => { // hot: per list
    if (length <= block.length - at) return block.slice(at, at += length);
    const pieces = [block.slice(at)];
    for (let missing = length - (block.length - at); missing > 0; missing -= at) {
      block = readColumn(input, Math.min(unread, BLOCK_ITEMS), depth + 1);
      unread -= block.length;
      at = Math.min(missing, block.length);
      pieces.push(at === block.length ? block : block.slice(0, at));
    }
    return joined(pieces);
  });
}

function joined(pieces: readonly unknown[][]): unknown[] {
  let list: unknown[] = [];
  for (let at = 0; at < pieces.length; at += PIECES_AT_ONCE) {
    list = list.concat(...pieces.slice(at, at + PIECES_AT_ONCE));
  }
  return list;
}

function readRecords(input: SeriesReader, count: number, depth: number): object[] {
  const names = input.next();
  if (!Array.isArray(names) || !areColumnNames(names)) {
    throw damaged("the records of a column have invalid field names");
  }
  const columns = names.map(() => readField(input, count, depth + 1));
  return joinRecords(columns, names, count);
}

function readField(input: SeriesReader, count: number, depth: number): FieldColumn {
  const first = input.next();
  if (typeof first !== "number") return readColumn(input, count, depth, first);
  const [TypedArray, bytes] = [TYPED_ARRAYS.get(first), input.next()];
  if (TypedArray === undefined || !(bytes instanceof Uint8Array) || bytes.length !== first * count) {
    throw damaged("a column of numbers has the wrong type or length");
  }
  // copy the bytes, because a typed array must be aligned
  return new TypedArray(new Uint8Array(bytes).buffer);
}

function numbersOf(value: unknown, count?: number): number[] {
  if (Array.isArray(value) && value.length === (count ?? value.length) && value.every(isNumber)) return value;
  throw damaged("a column of numbers has the wrong type or length");
}

/**
 * Whether a value is a number. It is a callback for `every`, because an indexed loop would change how V8
 * stores an array of floats (`internal/v8/float_arrays.ts`).
 */
function isNumber(value: unknown): boolean {
  return typeof value === "number";
}
