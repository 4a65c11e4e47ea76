/**
 * Writes MessagePack as Dask does (`use_bin_type`, 64-bit integers, sets and enumerations as marked maps).
 */

import { MARK_CODE, rawKey } from "./canonical_keys.ts";
import { classNameOf } from "../../internal/short_names.ts";
import type { Slab } from "../../internal/v8/slab.ts";
import { codeAt } from "../../internal/char_code_at.ts";
import { mayBeFloatList } from "../../internal/v8/float_arrays.ts";
import { LONG_STRING_LENGTH, LongStrings } from "./long_strings.ts";
import { MsgpackError } from "./error.ts";
import { NUMBER_BYTES, writeFloat, writeNumber } from "./numbers.ts";
import { hasHiddenNames, isBareArray, isMarker, isPlainPrototype, NOT_PLAIN } from "./plain_data.ts";
import { type PackedName, type RecordShape, shapeCacheFor } from "./record_shapes.ts";
import {
  EnumMember,
  Float,
  type Payload,
  Pickled,
  type PreparePayload,
  Serialized,
  Written,
} from "./serialized.ts";
import {
  COMPACT_FORM,
  COMPACT_FORM_VALUES,
  type CompactForm,
  type CompactForms,
  REPEATED_FIELDS,
  type ValueWriter,
} from "./compact_forms.ts";
import { writeAscii, writeShortUtf8 } from "./utf8.ts";
import { HAS_TABLE, isTable } from "./columnar_heuristics.ts";

/** Stands for the previous message's field values before there is such a message. It equals no real value. */
const NOTHING = Symbol();

/** Maximum nesting. Python's packer stops at 511 (`DEFAULT_RECURSE_LIMIT`). */
export const DEPTH_MAX = 511;

const INITIAL_BYTES = 4096;
/** A buffer that grew beyond this size is not kept for the next message. */
const KEPT_BYTES = 1 << 20;
/**
 * Maximum length of a string that is encoded by a loop. Up to this length, a loop is at least as fast as
 * `TextEncoder.encodeInto` (`msgpack_bench.ts`). Function hashes are within the limit; for them the loop is
 * much faster when CPU caches are cold.
 */
const LOOP_LENGTH = 64;

/** When an array of numbers is written, buffer space is reserved for this many at a time, 9 bytes each. */
const NUMBERS_AT_ONCE = 4096;

/**
 * Maximum total characters of repeated long strings in a value that is encoded as plain MessagePack. More are
 * allowed only if they are a small part of the value. A value that exceeds the limit is encoded by structured
 * clone, which writes each string once.
 */
export const REPEATED_MAX = 2 ** 20;

/**
 * If a table (a long array of similar items) starts within this many bytes of output, encoding restarts in
 * the columnar format. For a later table, restarting is not worth the lost work.
 */
const BEFORE_TABLE_BYTES = 16 * 1024;

const textEncoder = new TextEncoder();

/**
 * Writes values into one growing buffer. Not re-entrant: {@linkcode Encoder.begin}, any number of values,
 * then {@linkcode Encoder.end}.
 */
export class Encoder implements ValueWriter {
  /** Whether only plain data is accepted: a value that would not round-trip throws {@linkcode NOT_PLAIN}. */
  readonly #plain: boolean;
  /** Whether task keys in canonical string form are written as the original tuples, numbers or bytes. */
  readonly #keys: boolean;
  #stopsAtTables = false;
  #bytes = new Uint8Array(INITIAL_BYTES);
  #view = new DataView(this.#bytes.buffer);
  #length = 0;
  /** Containers that are being written, to detect a cycle at its first repetition. */
  #open: object[] = [];
  /**
   * The arrays and objects seen so far in plain data. If one occurs twice, the value is not plain data,
   * because decoding would produce two separate copies.
   */
  #first: object | undefined = undefined;
  readonly #others = new Set<object>();
  #longStrings: LongStrings | undefined = undefined;
  /**
   * The payloads found in the message so far, in order. They are sent in the frames after the message body.
   */
  #payloads: Payload[] = [];
  #nextFrame = 1;
  #prepare: PreparePayload | undefined = undefined;
  #values = 0;
  /**
   * For each compact form (a message encoding without field names), the field values of its previous message,
   * which the next message may omit.
   */
  #lastFields: (unknown[] | undefined)[] = [];
  /** The entry of `#lastFields` for the compact form that is being written. */
  #fields: unknown[] = [];
  /** Index of the next field in `#fields`. */
  #field = 0;
  /** Bit mask of the fields that are omitted because they equal those of the previous message. */
  #same = 0;

  /**
   * @param plain Whether the encoder is for plain user data rather than for messages.
   * @param keys Whether canonical forms of keys (`canonical_keys.ts`) are converted back to the original
   * keys.
   */
  constructor(plain: boolean, keys = false) {
    this.#plain = plain;
    this.#keys = keys;
  }

  /**
   * Returns and clears the payloads whose placeholders were written since {@linkcode Encoder.begin}, in
   * order.
   */
  takePayloads(): readonly Payload[] {
    const payloads = this.#payloads;
    if (payloads.length > 0) this.#payloads = [];
    this.#prepare = undefined;
    return payloads;
  }

  /** Number of values in arrays and maps since {@linkcode Encoder.begin}, as a decoder counts them. */
  get values(): number {
    return this.#values;
  }

  /** Resets the encoder, and reserves `bytes` bytes of buffer space. */
  begin(prepare?: PreparePayload, bytes = 0): void {
    this.#length = 0;
    this.#reserve(bytes);
    this.#values = 0;
    this.#stopsAtTables = false;
    this.#prepare = prepare;
    this.#nextFrame = 1;
    if (this.#open.length > 0) this.#open = [];
    this.#reset();
    if (this.#payloads.length > 0) this.#payloads = [];
  }

  /**
   * Resets the encoder, and makes it throw {@linkcode HAS_TABLE} at an array that suits the columnar format.
   */
  beginUnlessTable(): void {
    this.begin();
    this.#stopsAtTables = true;
  }

  /**
   * Returns the bytes written since {@linkcode Encoder.begin}; the caller owns them.
   *
   * @param slab Pooled memory for small results. Default: the result gets its own buffer.
   */
  end(slab?: Slab): Uint8Array<ArrayBuffer> {
    this.#reset();
    if (this.#lastFields.length > 0) this.#lastFields = this.#fields = [];
    const length = this.#length;
    if (this.#bytes.length <= KEPT_BYTES) {
      return slab?.copy(this.#bytes, length) ?? this.#bytes.slice(0, length);
    }
    const written = this.#bytes.subarray(0, length);
    this.#allocate(INITIAL_BYTES);
    return written;
  }

  /** Discards the output, and frees a large buffer. */
  abandon(): void {
    this.begin();
    if (this.#bytes.length > KEPT_BYTES) this.#allocate(INITIAL_BYTES);
  }

  /**
   * Writes a value.
   *
   * @throws {MsgpackError} If it can't be written as MessagePack.
   */
  value(value: unknown): void { // hot: per value
    // Use `if` statements: for a `switch`, V8 would compute the `typeof` string, which is slower.
    if (typeof value === "string") return this.#string(value);
    if (typeof value === "number") return this.#number(value);
    if (typeof value === "boolean") return this.#byte(value ? 0xc3 : 0xc2);
    if (value === null) return this.#byte(0xc0);
    if (typeof value === "object") return Array.isArray(value) ? this.#array(value) : this.#object(value);
    if (this.#plain) throw NOT_PLAIN;
    if (value === undefined) return this.#byte(0xc0);
    return typeof value === "bigint" ? this.#bigint(value) : this.#refuse(value);
  }

  /**
   * Writes the items of an array that this package created. The items are checked for being plain data, but
   * the array itself is not.
   */
  items(values: readonly unknown[]): void { // hot: per task
    this.#head(values.length, 0x90, 0xdc);
    for (let i = 0; i < values.length; i++) this.value(values[i]);
  }

  /** Writes a batch of messages, in compact form where possible. */
  messages(messages: readonly unknown[], forms: CompactForms): void { // hot: per message
    this.#head(messages.length, 0x90, 0xdc);
    this.#lastFields = [];
    for (let i = 0; i < messages.length; i++) {
      const message = messages[i];
      const number = forms.numberFor(message);
      if (number === undefined) this.value(message);
      else this.#compact(message, forms.at(number) as CompactForm, number);
    }
  }

  #compact(message: unknown, form: CompactForm, number: number): void { // hot: per message
    const length = this.#length;
    const values = this.#values;
    const payloads = this.#payloads.length;
    const nextFrame = this.#nextFrame;
    this.#reserve(4);
    this.#bytes[length] = COMPACT_FORM;
    this.#bytes[length + 1] = number;
    this.#length = length + 4;
    this.#values += form.size;
    this.#fields = this.#lastFields[number] ??= new Array<unknown>(REPEATED_FIELDS).fill(NOTHING);
    this.#field = 0;
    this.#same = 0;
    form.write(message as never, this);
    this.#bytes[length + 2] = this.#same >> 8;
    this.#bytes[length + 3] = this.#same;
    if (this.#values - values <= COMPACT_FORM_VALUES && this.#payloads.length === payloads) return;
    // Too many values (payload headers count too): the receiver would reject the compact form and close the
    // connection. Roll back, and write an ordinary map.
    this.#length = length;
    this.#values = values;
    this.#payloads.length = payloads;
    this.#nextFrame = nextFrame;
    this.#lastFields[number] = undefined;
    this.value(message);
  }

  /** For a compact form's `write`: writes a field, unless it had the same value in the previous message. */
  repeated(value: unknown): void { // hot: per value
    const field = this.#field++;
    if (Object.is(value, this.#fields[field])) this.#same |= 1 << field;
    else {
      this.#fields[field] = value;
      this.value(value);
    }
  }

  #object(value: object): void {
    if (!this.#plain && value instanceof Uint8Array) return this.#binary(value); // hot: per task
    const prototype: unknown = Object.getPrototypeOf(value);
    if (this.#plain) {
      // Objects of another realm (node:vm) are plain, too.
      const isPlain = prototype === Object.prototype ||
        (prototype !== null && isPlainPrototype(prototype as object));
      if (!isPlain || Object.getOwnPropertySymbols(value).length > 0) throw NOT_PLAIN;
      return this.#record(value);
    }
    if (prototype === Object.prototype || prototype === null) return this.#record(value);
    if (value instanceof Serialized) return this.#payload(value, "__Serialized__");
    if (value instanceof Pickled) return this.#payload(value, "__Pickled__");
    if (value instanceof Map) return this.#map(value);
    if (value instanceof Set) return this.#set(value);
    if (value instanceof Float) return this.#float(value.value);
    if (value instanceof Written) return this.#written(value);
    if (value instanceof EnumMember) {
      return this.#record({
        __Enum__: true,
        name: value.name,
        __module__: value.module,
        __name__: value.className,
      });
    }
    this.#refuse(value);
  }

  #written({ bytes, values }: Written): void {
    this.#reserve(bytes.byteLength);
    this.#bytes.set(bytes, this.#length);
    this.#length += bytes.byteLength;
    this.#values += values;
  }

  #array(value: readonly unknown[]): void {
    if (this.#plain && !isBareArray(value)) throw NOT_PLAIN; // holes are rejected later, as `undefined`
    if (this.#stopsAtTables && this.#length < BEFORE_TABLE_BYTES && isTable(value)) throw HAS_TABLE;
    this.#enter(value);
    const length = value.length;
    this.#head(length, 0x90, 0xdc);
    for (let i = mayBeFloatList(value) ? this.#floats(value, length) : 0; i < length; i++) {
      if (typeof value[i] === "number") i = this.numbers(value, i);
      if (i < length) this.value(value[i]);
    }
    this.#open.pop();
  }

  /**
   * Writes consecutive numbers, starting at `values[from]`. Returns the index of the first value not written.
   */
  numbers(values: readonly unknown[], from: number): number { // hot: per value
    const end = Math.min(values.length, from + NUMBERS_AT_ONCE);
    this.#reserve(NUMBER_BYTES * (end - from));
    const view = this.#view;
    let at = this.#length;
    let i = from;
    for (; i < end; i++) {
      const value = values[i];
      if (typeof value !== "number") break;
      at = writeNumber(view, at, value);
    }
    this.#length = at;
    return i;
  }

  /** Like {@linkcode Encoder.numbers} from index 0, but uses `at()`: see `internal/v8/float_arrays.ts`. */
  #floats(values: readonly unknown[], length: number): number { // hot: per value
    for (let i = 0; i < length; i++) {
      const value = values.at(i);
      if (typeof value !== "number") return i;
      if (i % NUMBERS_AT_ONCE === 0) this.#reserve(NUMBER_BYTES * Math.min(length - i, NUMBERS_AT_ONCE));
      this.#length = writeNumber(this.#view, this.#length, value);
    }
    return length;
  }

  #record(value: object): void {
    this.#enter(value);
    const record = value as Readonly<Record<string, unknown>>;
    const keys = Object.keys(record);
    let count = keys.length;
    if (this.#plain && hasHiddenNames(record, keys)) throw NOT_PLAIN;
    if (!this.#plain) { // undefined fields are left out
      for (let i = 0; i < keys.length; i++) if (record[keys[i] as string] === undefined) count--;
    }
    this.#head(count, 0x80, 0xde);
    const shape = this.#plain ? shapeCacheFor(count)?.named(keys) : undefined;
    if (shape === undefined) this.#entries(record, keys);
    else this.#entriesOfShape(record, shape);
    this.#open.pop();
  }

  #entries(record: Readonly<Record<string, unknown>>, keys: readonly string[]): void {
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i] as string;
      const field = record[key];
      if (field === undefined && !this.#plain) continue;
      if (this.#plain && isMarker(key)) throw NOT_PLAIN;
      this.#string(key);
      this.value(field);
    }
  }

  #entriesOfShape(record: object, { read, packed }: RecordShape): void { // hot: per record
    const values = read(record);
    for (let i = 0; i < packed.length; i++) {
      const name = packed[i] as PackedName;
      const value = values[i];
      this.#reserve(name.nbytes + NUMBER_BYTES);
      this.#length = name.write(this.#view, this.#length);
      if (typeof value === "number") this.#length = writeNumber(this.#view, this.#length, value);
      else this.value(value);
    }
  }

  #map(value: ReadonlyMap<unknown, unknown>): void {
    this.#enter(value);
    this.#head(value.size, 0x80, 0xde);
    for (const [key, entry] of value) {
      this.value(key);
      this.value(entry);
    }
    this.#open.pop();
  }

  /** Writes a set as Dask's marked map (`distributed/protocol/serialize.py`, `msgpack_encode_default`). */
  #set(value: ReadonlySet<unknown>): void {
    this.#head(2, 0x80, 0xde);
    this.#string("__Set__");
    this.#byte(0xc3);
    this.#string("as-list");
    this.#array([...value]);
  }

  #payload(payload: Payload, marker: string): void {
    this.#head(1, 0x80, 0xde);
    this.#string(marker);
    this.#number(this.#nextFrame);
    const prepared = this.#prepare === undefined ? payload : this.#prepare(payload);
    this.#payloads.push(prepared);
    this.#nextFrame += 1 + prepared.frames.length;
  }

  #enter(container: object): void {
    const open = this.#open;
    if (this.#plain) {
      if (open.length >= DEPTH_MAX || this.#isKnown(container)) throw NOT_PLAIN;
    } else {
      for (let i = 0; i < open.length; i++) {
        if (open[i] === container) {
          throw new MsgpackError("Cannot encode a message: an object contains itself");
        }
      }
      if (open.length >= DEPTH_MAX) {
        throw new MsgpackError(`Cannot encode a message: it is nested deeper than ${DEPTH_MAX} levels`);
      }
    }
    open.push(container);
  }

  /** Records a container of plain data, and returns whether it was seen before. */
  #isKnown(container: object): boolean { // hot: per container
    if (this.#first === undefined) {
      this.#first = container;
      return false;
    }
    const { size } = this.#others;
    return container === this.#first || this.#others.add(container).size === size;
  }

  #reset(): void {
    this.#first = undefined;
    this.#longStrings = undefined;
    if (this.#others.size > 0) this.#others.clear();
  }

  #refuse(value: unknown): never {
    if (this.#plain) throw NOT_PLAIN;
    const isObject = typeof value === "object" && value !== null;
    const what = isObject ? `an instance of "${classNameOf(value)}"` : `a ${typeof value}`;
    throw new MsgpackError(`Cannot encode a message: ${what} is not supported by MessagePack`);
  }

  #reserve(bytes: number): void {
    if (this.#length + bytes > this.#bytes.length) this.#grow(bytes);
  }

  #grow(bytes: number): void {
    const old = this.#bytes;
    this.#allocate(Math.max(old.length * 2, this.#length + bytes));
    this.#bytes.set(old.subarray(0, this.#length));
  }

  #allocate(bytes: number): void {
    this.#bytes = new Uint8Array(bytes);
    this.#view = new DataView(this.#bytes.buffer);
  }

  #byte(byte: number): void {
    this.#reserve(1);
    this.#bytes[this.#length++] = byte;
  }

  /** Writes an array or map header, with the tag `fix` below 16 entries, else `wide` or `wide + 1`. */
  #head(count: number, fix: number, wide: number): void {
    this.#values += fix === 0x80 ? 2 * count : count;
    this.#reserve(5);
    if (count < 16) this.#bytes[this.#length++] = fix | count;
    else if (count < 0x10000) {
      this.#bytes[this.#length] = wide;
      this.#view.setUint16(this.#length + 1, count);
      this.#length += 3;
    } else {
      this.#bytes[this.#length] = wide + 1;
      this.#view.setUint32(this.#length + 1, count);
      this.#length += 5;
    }
  }

  #number(value: number): void {
    this.#reserve(NUMBER_BYTES);
    this.#length = writeNumber(this.#view, this.#length, value);
  }

  #float(value: number): void {
    this.#reserve(NUMBER_BYTES);
    this.#length = writeFloat(this.#view, this.#length, value);
  }

  #bigint(value: bigint): void {
    if (value >= Number.MIN_SAFE_INTEGER && value <= Number.MAX_SAFE_INTEGER) {
      return this.#number(Number(value));
    }
    if (BigInt.asUintN(64, value) !== value && BigInt.asIntN(64, value) !== value) {
      throw new MsgpackError(`Cannot encode a message: integer ${value} needs more than 64 bit`);
    }
    this.#reserve(9);
    this.#bytes[this.#length] = value < 0n ? 0xd3 : 0xcf;
    this.#view.setBigUint64(this.#length + 1, BigInt.asUintN(64, value));
    this.#length += 9;
  }

  #binary(value: Uint8Array): void {
    const count = value.byteLength;
    this.#reserve(5 + count);
    const at = this.#length;
    let head = 2;
    if (count < 0x100) {
      this.#bytes[at] = 0xc4;
      this.#bytes[at + 1] = count;
    } else if (count < 0x10000) {
      this.#bytes[at] = 0xc5;
      this.#view.setUint16(at + 1, count);
      head = 3;
    } else {
      if (count > 0xffffffff) {
        throw new MsgpackError(
          `Cannot encode a message: a binary value has ${count} bytes, but must be below 4 GiB`,
        );
      }
      this.#bytes[at] = 0xc6;
      this.#view.setUint32(at + 1, count);
      head = 5;
    }
    this.#bytes.set(value, at + head);
    this.#length = at + head + count;
  }

  #string(value: string): void {
    if (this.#keys && value !== "" && codeAt(value, 0) === MARK_CODE) this.#rawKey(rawKey(value));
    else this.#plainString(value);
  }

  /** Writes a task key in its original Python form, such as a tuple. Strings in it are written verbatim. */
  #rawKey(key: unknown): void {
    if (typeof key === "string") this.#plainString(key);
    else if (Array.isArray(key)) {
      this.#head(key.length, 0x90, 0xdc);
      for (let i = 0; i < key.length; i++) this.#rawKey(key[i]);
    } else this.value(key);
  }

  #plainString(value: string): void {
    const length = value.length;
    this.#reserve(5 + 3 * length);
    const start = this.#length;
    const bytes = this.#bytes;
    const at = start + (length < 32 ? 1 : 2);
    if (length > LOOP_LENGTH || !writeAscii(value, length, bytes, at)) return this.#longString(value, start);
    bytes[start] = length < 32 ? 0xa0 | length : 0xd9;
    if (length >= 32) bytes[start + 1] = length;
    this.#length = at + length;
  }

  #longString(value: string, start: number): void {
    if (!value.isWellFormed()) {
      if (this.#plain) throw NOT_PLAIN;
      throw new MsgpackError("Cannot encode a message: a string contains a lone surrogate");
    }
    if (this.#plain && value.length >= LONG_STRING_LENGTH) {
      (this.#longStrings ??= new LongStrings()).note(value);
      // Give up if repeated strings exceed the limit and dominate the output. `start / 4` is a low estimate
      // of the characters written so far, since a character can take 3 bytes.
      if (this.#longStrings.repeated > Math.max(REPEATED_MAX, start / 4)) throw NOT_PLAIN;
    }
    const guess = stringHeadBytes(value.length);
    const written = value.length <= LOOP_LENGTH
      ? writeShortUtf8(value, this.#bytes, start + guess)
      : textEncoder.encodeInto(value, this.#bytes.subarray(start + guess)).written;
    const head = stringHeadBytes(written);
    if (head !== guess) this.#bytes.copyWithin(start + head, start + guess, start + guess + written);
    writeStringHead(this.#view, start, written);
    this.#length = start + head + written;
  }
}

const shared = new Encoder(false);

/**
 * Encodes one value that contains no payloads. `bytes` is the expected size, which is reserved up front.
 *
 * @throws {MsgpackError} If it can't be written as MessagePack.
 */
export function encodeMsgpack(value: unknown, bytes = 0): Uint8Array<ArrayBuffer> {
  shared.begin(undefined, bytes);
  shared.value(value);
  if (shared.takePayloads().length > 0) {
    throw new MsgpackError("Cannot encode: a payload is only allowed inside a message");
  }
  return shared.end();
}

/** Returns the header size of a string of `count` bytes. */
function stringHeadBytes(count: number): number {
  return count < 32 ? 1 : count < 0x100 ? 2 : count < 0x10000 ? 3 : 5;
}

/** Writes the header of a string of `count` bytes. */
function writeStringHead(view: DataView, at: number, count: number): void {
  if (count < 32) view.setUint8(at, 0xa0 | count);
  else if (count < 0x100) view.setUint16(at, 0xd900 | count);
  else if (count < 0x10000) {
    view.setUint8(at, 0xda);
    view.setUint16(at + 1, count);
  } else {
    view.setUint8(at, 0xdb);
    view.setUint32(at + 1, count);
  }
}
