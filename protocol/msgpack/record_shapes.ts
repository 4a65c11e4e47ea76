/**
 * Specialized codecs for records that share a *shape* (the same field names in the same order), such as the
 * rows of a table. The bytes and values are the same as on the general path, except that all getters of a
 * record run before any of its values is encoded.
 *
 * In V8, `record[name]` becomes a hash lookup once that place in the code has seen two names. So each shape
 * gets its own generated functions, with a separate property access for each field.
 */

import { areSameNames, isIndex, isMarker } from "./plain_data.ts";
import { FIELDS_MAX, isWide, templateOf } from "./wide_records.ts";

/** Minimum number of fields for which a specialized codec is faster. */
const FIELDS_MIN = 3;
/** Maximum characters of a field name, so that its UTF-8 is shorter than 256 bytes. */
const NAME_LENGTH_MAX = 64;
/** Maximum number of cached shapes with the same number of fields. */
const SIMILAR_MAX = 4;

/**
 * Number of cache misses after which the shape of the current record is added to the cache. It is a prime, so
 * that when records alternate between shapes, each shape eventually gets added.
 */
export const MISSES_FIRST = 1021;
/**
 * Upper limit on the cache misses that are required before a shape is added. The required number doubles with
 * each eviction, because V8 takes milliseconds to optimize the code for each new shape.
 */
const MISSES_MOST = 65_521;

type Fields = Record<string, unknown>;

/** The values of records, split into one column per field. */
export interface SplitRecords {
  /** The numeric values, in column-major order, with a slot for every field of every record. */
  readonly numbers: Float64Array;
  /** For each field with non-numeric values, an array of them, with holes where the value is a number. */
  readonly others: (unknown[] | undefined)[];
}

/** The functions generated for a shape. */
interface Access {
  /** Returns the values of a record of this shape, followed by null. */
  readonly read: (record: object) => readonly unknown[];
  /** Sets the fields of an empty record from `values`. */
  readonly fill: (record: Fields, values: readonly unknown[]) => void;
  /** Copies the values of records of this shape into columns. */
  readonly split: (records: readonly object[], into: SplitRecords) => void;
  /** Builds `count` records from one column per field. */
  readonly join: (columns: readonly ArrayLike<unknown>[], count: number) => object[];
}

const textEncoder = new TextEncoder();

/** A field name pre-encoded as MessagePack, so that it can be compared and written four bytes at a time. */
export class PackedName {
  /** Encoded size in bytes, including the string header. */
  readonly nbytes: number;
  /** The encoded name as little-endian words; the last is padded with zeros. */
  readonly #words: readonly number[];
  /** Mask of the bits in the last word that are not padding. */
  readonly #lastBits: number;

  constructor(name: string) {
    const text = textEncoder.encode(name);
    const head = text.length < 32 ? [0xa0 | text.length] : [0xd9, text.length];
    const view = new DataView(new Uint8Array([...head, ...text, 0, 0, 0]).buffer);
    this.nbytes = head.length + text.length;
    this.#words = Array.from({ length: Math.ceil(this.nbytes / 4) }, (_, i) => view.getInt32(4 * i, true));
    this.#lastBits = -1 >>> 8 * (4 * this.#words.length - this.nbytes) | 0;
  }

  /** Whether the name is at position `at`. May be false if fewer than three bytes follow it before `end`. */
  isAt(view: DataView, at: number, end: number): boolean { // hot: per field
    const words = this.#words;
    if (at + 4 * words.length > end) return false;
    const last = words.length - 1;
    for (let i = 0; i < last; i++) if (view.getInt32(at + 4 * i, true) !== words[i]) return false;
    return (view.getInt32(at + 4 * last, true) & this.#lastBits) === words[last];
  }

  /** Writes the name, and returns the position after it. There must be space for three bytes of padding. */
  write(view: DataView, at: number): number { // hot: per field
    const words = this.#words;
    for (let i = 0; i < words.length; i++) view.setInt32(at + 4 * i, words[i] as number, true);
    return at + this.nbytes;
  }
}

/** A shape: a list of field names, with the codec for records that have them in that order. */
export interface RecordShape extends Access {
  /** The field names. None is an array index, a marker of Dask, or a property of `Object.prototype`. */
  readonly names: readonly string[];
  /** The field names encoded as MessagePack. */
  readonly packed: readonly PackedName[];
  /**
   * A record of this shape that keeps V8's hidden class alive. Without the hidden class, a record with many
   * fields would become a slow dictionary (`wide_records.ts`).
   */
  readonly template: object | undefined;
}

/** A cache of the shapes that have one particular number of fields. */
export class RecordShapeCache {
  /** The cached shapes, most recently added first. */
  readonly #shapes: RecordShape[] = [];
  #interval = MISSES_FIRST;
  #misses = 0;

  /**
   * Returns the cached shape with these field names. If there is none, counts one cache miss for each of
   * `records` records, and adds the shape once there have been enough misses.
   */
  named(names: readonly string[], records = 1): RecordShape | undefined { // hot: per record
    for (const shape of this.#shapes) if (areSameNames(shape.names, names)) return shape;
    return (this.#misses += records) >= this.#interval ? this.#learn(names) : undefined;
  }

  /** Returns a shape whose first field name is encoded at position `at`. */
  beginningAt(view: DataView, at: number, end: number): RecordShape | undefined { // hot: per record
    for (const shape of this.#shapes) if ((shape.packed[0] as PackedName).isAt(view, at, end)) return shape;
    return undefined;
  }

  /** Counts a miss for a record that was decoded from `count` entries on the general path. */
  noteMiss(record: object, count: number): void { // hot: per record
    if (++this.#misses < this.#interval) return;
    this.#misses = 0;
    const names = Object.keys(record);
    if (names.length === count) this.#learn(names); // otherwise a name was duplicated
  }

  #learn(names: readonly string[]): RecordShape | undefined {
    this.#misses = 0;
    const at = this.#shapes.findIndex((shape) => areSameNames(shape.names, names));
    const shape = at < 0 ? newShape(names) : this.#shapes.splice(at, 1)[0];
    if (shape === undefined || this.#shapes.unshift(shape) <= SIMILAR_MAX) return shape;
    this.#shapes.pop();
    this.#interval = Math.min(2 * this.#interval + 1, MISSES_MOST);
    return shape;
  }
}

const cachesByFields = new Array<RecordShapeCache | undefined>(FIELDS_MAX + 1).fill(undefined);

/** Returns this thread's shape cache for a number of fields; undefined if that number is out of range. */
export function shapeCacheFor(fields: number): RecordShapeCache | undefined { // hot: per record
  return fields < FIELDS_MIN || fields > FIELDS_MAX
    ? undefined
    : cachesByFields[fields] ??= new RecordShapeCache();
}

function newShape(given: readonly string[]): RecordShape | undefined {
  if (!given.every(isUsual)) return undefined;
  // Use the names as property keys, which interns them. V8 then compares them by identity, and a name that is
  // a slice of a longer string no longer keeps that string alive.
  const dictionary = Object.create(null) as Fields;
  for (const name of given) dictionary[name] = null;
  const names = Object.keys(dictionary);
  const access = names.length === given.length ? accessorsFor(names.length)?.(...names) : undefined;
  if (access === undefined) return undefined;
  // Only records with many fields get a template object. It has a cost: the template's null fields make V8
  // box each float that user code stores in a record of this shape.
  const template = isWide(names.length) ? templateOf(names) : undefined;
  const packed = names.map((name) => new PackedName(name));
  const { read, fill, split, join } = access;
  return { read, fill, split, join, names, packed, template };
}

function isUsual(name: string): boolean {
  return name.length <= NAME_LENGTH_MAX && name.isWellFormed() && !isIndex(name) && !isMarker(name) &&
    name !== "__proto__" && !(name in Object.prototype);
}

/** A counter that makes each generated source unique, so that V8 keeps separate type feedback per shape. */
let sources = 0;

/**
 * Compiles a factory for the functions of a shape; undefined if code generation is disabled. Field names come
 * from peers, so they are passed as arguments and never appear in the source.
 */
function accessorsFor(fields: number): ((...names: readonly string[]) => Access) | undefined {
  const each = (text: (i: number) => string) => Array.from({ length: fields }, (_, i) => text(i)).join(", ");
  // `read` appends null so that V8 stores all of its result arrays alike, never as arrays of numbers. `Row`
  // is a constructor because V8 then allocates all fields in the object itself, instead of growing it several
  // times.
  const source = `"use strict"; // shape ${++sources}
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
