/**
 * Encodes a value in the columnar format (`format.ts`), if it is a tree of records, arrays, strings,
 * numbers, dates, booleans, null and undefined.
 */

import { isNumberList } from "../../../internal/v8/float_arrays.ts";
import {
  areColumnNames,
  BLOCK_ITEMS,
  COLUMNS_DEPTH_MAX,
  ColumnsMark,
  ItemKind,
  KINDS,
  UNSUITED,
} from "./format.ts";
import { LongStrings } from "../../msgpack/long_strings.ts";
import { Encoder } from "../../msgpack/encode.ts";
import { areSameNames, hasHiddenNames, isBareArray, isBareDate } from "../../msgpack/plain_data.ts";
import { splitRecords } from "./records.ts";
import { writeStrings } from "./strings.ts";

/**
 * The overhead of one column, expressed as a number of items. The encoder earns one credit per item, and pays
 * this many credits per column. If it runs out of credits, the columns are too short to pay off, and another
 * format is used.
 */
const COLUMN_CREDITS = 8;
/**
 * The credits that the encoder starts with (see `COLUMN_CREDITS`). They pay for the small objects that
 * surround a table.
 */
const FIRST_CREDITS = 256 * COLUMN_CREDITS;

/** A reusable encoder; undefined while in use, because a getter could start another encode. */
let spare: Encoder | undefined = new Encoder(false);

/** Encodes a value and returns the body; undefined if the value does not suit the columnar format. */
export function encodeColumns(value: unknown): Uint8Array | undefined {
  const out = spare ?? new Encoder(false);
  spare = undefined;
  try {
    return new ColumnWriter(out).write(value);
  } catch (error) {
    out.abandon();
    if (error === UNSUITED) return undefined;
    throw error;
  } finally {
    spare = out;
  }
}

/**
 * The distinct lists of field names among a column's records, indexed by item kind minus `ItemKind.Record`.
 */
type Shapes = (readonly string[])[];

class ColumnWriter {
  readonly #out: Encoder;
  /**
   * The objects seen so far. A value in which an object occurs twice can't use this format, because decoding
   * would produce two separate copies.
   */
  readonly #objects = new Set<object>();
  readonly #longStrings = new LongStrings();
  #credits = FIRST_CREDITS;
  #isPlain = true;

  constructor(out: Encoder) {
    this.#out = out;
  }

  write(value: unknown): Uint8Array {
    this.#out.begin();
    this.#out.value(ColumnsMark.Plain);
    this.#column([value], 1);
    const body = this.#out.end();
    if (!this.#isPlain) body[0] = ColumnsMark.Other;
    return body;
  }

  /** @param items An array that is private to this writer. */
  #column(items: readonly unknown[], depth: number): void {
    if (depth > COLUMNS_DEPTH_MAX) throw UNSUITED;
    this.#charge(items.length);
    if (isNumberList(items)) return this.#out.value(items);
    const shapes: Shapes = [];
    const kinds = new Uint8Array(items.length);
    for (let i = 0; i < items.length; i++) kinds[i] = this.#kindOf(items[i], shapes);
    this.#out.value(kinds);
    partsOf(items, kinds).forEach((part, kind) => this.#part(kind, part, shapes, depth));
  }

  #kindOf(item: unknown, shapes: Shapes): number { // hot: per value
    if (typeof item === "string") return ItemKind.Text;
    if (typeof item === "number") return ItemKind.Number;
    if (typeof item === "boolean") return item ? ItemKind.True : ItemKind.False;
    if (item === null) return ItemKind.Null;
    if (item === undefined) return ItemKind.Undefined;
    if (typeof item !== "object") throw UNSUITED;
    const { size } = this.#objects;
    if (this.#objects.add(item).size === size) throw UNSUITED;
    if (Array.isArray(item)) {
      if (!isBareArray(item)) throw UNSUITED;
      return item.length > 0 && isNumberList(item) ? ItemKind.NumberList : ItemKind.List;
    }
    const prototype: unknown = Object.getPrototypeOf(item);
    if (prototype === Object.prototype) return itemKindOfRecord(item, shapes);
    if (prototype === Date.prototype && isBareDate(item)) return ItemKind.Date;
    throw UNSUITED;
  }

  #part(kind: number, items: readonly unknown[], shapes: Shapes, depth: number): void {
    if (kind === ItemKind.Undefined || kind === ItemKind.Date) this.#isPlain = false;
    const names = shapes[kind - ItemKind.Record];
    if (names !== undefined) this.#records(items as readonly object[], names, depth);
    else if (kind === ItemKind.Number) this.#out.value(items);
    else if (kind === ItemKind.Text) writeStrings(this.#out, items as readonly string[], this.#longStrings);
    else if (kind === ItemKind.Date) this.#out.value(timesOf(items as readonly Date[]));
    else if (kind === ItemKind.NumberList) this.#numberLists(items as readonly number[][]);
    else if (kind === ItemKind.List) this.#lists(items as readonly unknown[][], depth);
  }

  #records(records: readonly object[], names: readonly string[], depth: number): void {
    this.#out.value(names);
    for (const column of splitRecords(records, names)) {
      if (ArrayBuffer.isView(column)) this.#typedColumn(column);
      else this.#column(column, depth + 1);
    }
  }

  #typedColumn(numbers: Float64Array | Int32Array | Uint8Array): void {
    this.#charge(numbers.length);
    this.#out.value(numbers.BYTES_PER_ELEMENT);
    this.#out.value(new Uint8Array(numbers.buffer, numbers.byteOffset, numbers.byteLength));
  }

  #charge(items: number): void {
    if ((this.#credits += items - COLUMN_CREDITS) < 0) throw UNSUITED;
  }

  #numberLists(lists: readonly (readonly number[])[]): void {
    for (const list of lists) this.#out.value(list);
  }

  #lists(lists: readonly (readonly unknown[])[], depth: number): void {
    // Save the lengths first, because a getter could change them while the elements are read.
    const lengths = lists.map(({ length }) => length);
    this.#out.value(lengths);
    let block: unknown[] = [];
    for (let at = 0; at < lists.length; at++) {
      const list = lists[at] as readonly unknown[];
      for (let i = 0, length = lengths[at] as number; i < length; i++) { // hot: per value
        const element = list[i];
        if (element === undefined && !(i in list)) throw UNSUITED;
        if (block.push(element) < BLOCK_ITEMS) continue;
        this.#column(block, depth + 1);
        block = [];
      }
    }
    if (block.length > 0) this.#column(block, depth + 1);
  }
}

function itemKindOfRecord(record: object, shapes: Shapes): number { // hot: per record
  const names = Object.keys(record);
  if (Object.getOwnPropertySymbols(record).length > 0 || hasHiddenNames(record, names)) throw UNSUITED;
  let at = 0;
  while (at < shapes.length && !areSameNames(shapes[at] as readonly string[], names)) at++;
  if (at === shapes.length) {
    if (ItemKind.Record + at === KINDS || !areColumnNames(names)) throw UNSUITED;
    shapes.push(names);
  }
  return ItemKind.Record + at;
}

/** Returns the items of each kind, with holes for kinds that don't occur. */
function partsOf(items: readonly unknown[], kinds: Uint8Array): (readonly unknown[])[] {
  const parts: unknown[][] = [];
  const first = kinds[0] as number;
  let same = 1;
  while (kinds[same] === first) same++;
  if (same === items.length) parts[first] = items as unknown[];
  else for (let i = 0; i < items.length; i++) (parts[kinds[i] as number] ??= []).push(items[i]);
  return parts;
}

function timesOf(dates: readonly Date[]): number[] {
  return dates.map((date) => Date.prototype.getTime.call(date));
}
