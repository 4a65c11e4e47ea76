/**
 * Quick ways for records that have the same names again and again, such as the rows of a table
 * (`docs/decisions/0144-kinds-of-records.md`). Bytes and values are the same as without them, except that all
 * getters of a record run before any of its values is encoded.
 *
 * V8 looks `record[name]` up in a hash table once that place in the code has seen two names. So each kind
 * gets functions of its own, with a place for each field.
 *
 * @module
 */

import { areSameNames, isIndex, isMarker } from "./plain_data.ts";
import { FIELDS_MAX, isWide, templateOf } from "./wide_records.ts";

/** Fewer fields gain nothing. */
const FIELDS_MIN = 3;
/** Characters of a name. Its UTF-8 has less than 256 bytes then. */
const NAME_LENGTH_MAX = 64;
/** Kinds with the same number of fields. */
const SIMILAR_MAX = 4;

/** Records of no known kind after which one is learnt: a prime, so that kinds that take turns are seen. */
export const MISSES_FIRST = 1021;
/** That number doubles with each kind that is replaced, up to this: V8 takes milliseconds to optimize one. */
const MISSES_MOST = 65_521;

type Fields = Record<string, unknown>;

/** The values of records, by fields. */
export interface SplitRecords {
  /** A place for each field of each record: first those of the first field. It has the numbers. */
  readonly numbers: Float64Array;
  /** For each field that has other values, these; with holes for the numbers. */
  readonly others: (unknown[] | undefined)[];
}

/** The functions of a kind. */
interface Access {
  /** Returns the values of a record of this kind, followed by null. */
  readonly read: (record: object) => readonly unknown[];
  /** Gives an empty record its fields. */
  readonly fill: (record: Fields, values: readonly unknown[]) => void;
  /** Puts the values of records of this kind into their columns. */
  readonly split: (records: readonly object[], into: SplitRecords) => void;
  /** Returns the records of a column for each field, which has `count` items. */
  readonly join: (columns: readonly ArrayLike<unknown>[], count: number) => object[];
}

const textEncoder = new TextEncoder();

/** A name in MessagePack, which is compared and written four bytes at a time. */
export class PackedName {
  /** Its size, with the head. */
  readonly nbytes: number;
  /** Little-endian; the last one is filled with zeros. */
  readonly #words: readonly number[];
  /** The bits of the last word that count. */
  readonly #lastBits: number;

  constructor(name: string) {
    const text = textEncoder.encode(name);
    const head = text.length < 32 ? [0xa0 | text.length] : [0xd9, text.length];
    const view = new DataView(new Uint8Array([...head, ...text, 0, 0, 0]).buffer);
    this.nbytes = head.length + text.length;
    this.#words = Array.from({ length: Math.ceil(this.nbytes / 4) }, (_, i) => view.getInt32(4 * i, true));
    this.#lastBits = -1 >>> 8 * (4 * this.#words.length - this.nbytes) | 0;
  }

  /** Whether it stands at `at`. False may also mean that less than three bytes follow it before `end`. */
  isAt(view: DataView, at: number, end: number): boolean { // hot: per field
    const words = this.#words;
    if (at + 4 * words.length > end) return false;
    const last = words.length - 1;
    for (let i = 0; i < last; i++) if (view.getInt32(at + 4 * i, true) !== words[i]) return false;
    return (view.getInt32(at + 4 * last, true) & this.#lastBits) === words[last];
  }

  /** Writes it where there is room for three more bytes. Returns its end. */
  write(view: DataView, at: number): number { // hot: per field
    const words = this.#words;
    for (let i = 0; i < words.length; i++) view.setInt32(at + 4 * i, words[i] as number, true);
    return at + this.nbytes;
  }
}

/** Records with the same names, in the same order. */
export interface RecordKind extends Access {
  /** None is an index, a marker of Dask, or inherited. */
  readonly names: readonly string[];
  /** The same in MessagePack. */
  readonly packed: readonly PackedName[];
  /** Keeps their hidden class, without which a wide one would be a dictionary (`wide_records.ts`). */
  readonly template: object | undefined;
}

/** The known kinds with one number of fields. */
export class RecordKinds {
  /** The one that was learnt last comes first. */
  readonly #kinds: RecordKind[] = [];
  #interval = MISSES_FIRST;
  #misses = 0;

  /** Returns the kind with these names. Else it counts `records` misses, and after many it learns one. */
  named(names: readonly string[], records = 1): RecordKind | undefined { // hot: per record
    for (const kind of this.#kinds) if (areSameNames(kind.names, names)) return kind;
    return (this.#misses += records) >= this.#interval ? this.#learn(names) : undefined;
  }

  /** Returns a kind whose first name stands at `at`. */
  beginningAt(view: DataView, at: number, end: number): RecordKind | undefined { // hot: per record
    for (const kind of this.#kinds) if ((kind.packed[0] as PackedName).isAt(view, at, end)) return kind;
    return undefined;
  }

  /** Counts a record that was decoded from `count` entries without a kind. */
  noteMiss(record: object, count: number): void { // hot: per record
    if (++this.#misses < this.#interval) return;
    this.#misses = 0;
    const names = Object.keys(record);
    if (names.length === count) this.#learn(names); // else a name came twice
  }

  #learn(names: readonly string[]): RecordKind | undefined {
    this.#misses = 0;
    const at = this.#kinds.findIndex((kind) => areSameNames(kind.names, names));
    const kind = at < 0 ? newKind(names) : this.#kinds.splice(at, 1)[0];
    if (kind === undefined || this.#kinds.unshift(kind) <= SIMILAR_MAX) return kind;
    this.#kinds.pop();
    this.#interval = Math.min(2 * this.#interval + 1, MISSES_MOST);
    return kind;
  }
}

const kindsByFields = new Array<RecordKinds | undefined>(FIELDS_MAX + 1).fill(undefined);

/** Returns the kinds of this thread for records with so many fields; undefined if those get none. */
export function kindsWith(fields: number): RecordKinds | undefined { // hot: per record
  return fields < FIELDS_MIN || fields > FIELDS_MAX ? undefined : kindsByFields[fields] ??= new RecordKinds();
}

function newKind(given: readonly string[]): RecordKind | undefined {
  if (!given.every(isUsual)) return undefined;
  // As keys they are the very strings that V8 compares with, and no slices of a longer one.
  const dictionary = Object.create(null) as Fields;
  for (const name of given) dictionary[name] = null;
  const names = Object.keys(dictionary);
  const access = names.length === given.length ? accessorsFor(names.length)?.(...names) : undefined;
  if (access === undefined) return undefined;
  // Not for others: its nulls would make V8 allocate for each float that a program stores in such a record.
  const template = isWide(names.length) ? templateOf(names) : undefined;
  const packed = names.map((name) => new PackedName(name));
  const { read, fill, split, join } = access;
  return { read, fill, split, join, names, packed, template };
}

function isUsual(name: string): boolean {
  return name.length <= NAME_LENGTH_MAX && name.isWellFormed() && !isIndex(name) && !isMarker(name) &&
    name !== "__proto__" && !(name in Object.prototype);
}

/** Makes each source differ, or V8 would share what it has learnt among kinds. */
let sources = 0;

/**
 * Compiles what makes the functions of a kind; undefined where that is forbidden. Peers choose names, so
 * these are arguments: the source is made of numbers alone.
 */
function accessorsFor(fields: number): ((...names: readonly string[]) => Access) | undefined {
  const each = (text: (i: number) => string) => Array.from({ length: fields }, (_, i) => text(i)).join(", ");
  // With a null, V8 gives all lists of values the same form.
  // Only records that a constructor fills have room for all fields in themselves. Others grow several times.
  const source = `"use strict"; // kind ${++sources}
    function Row(columns, i) { ${each((i) => `this[name${i}] = columns[${i}][i]`)} }
    Row.prototype = Object.prototype;
    return {
      read: (record) => [${each((i) => `record[name${i}]`)}, null],
      fill: (record, values) => { ${each((i) => `record[name${i}] = values[${i}]`)} },
      split(records, { numbers, others }) {
        for (let i = 0, count = records.length, value; i < count; i++) {
          const record = records[i];
          ${each(splitField)};
        }
      },
      join(columns, count) {
        const records = [];
        for (let i = 0; i < count; i++) records.push(new Row(columns, i));
        return records;
      },
    };`;
  try {
    return new Function(each((i) => `name${i}`), source) as (...names: readonly string[]) => Access;
  } catch {
    return undefined; // `--disallow-code-generation-from-strings`
  }
}

function splitField(field: number): string {
  return `typeof (value = record[name${field}]) === "number"
    ? numbers[${field} * count + i] = value
    : (others[${field}] ??= new Array(count))[i] = value`;
}
