/**
 * Reads MessagePack as Dask writes it.
 *
 * | MessagePack | here |
 * |---|---|
 * | integer | number; bigint beyond 2^53 |
 * | bin | `Uint8Array` that shares the input's memory |
 * | array | array |
 * | map with string keys alone | plain object |
 * | other map | `Map` |
 * | Dask's `__Set__`, `__Enum__` | `Set`, {@linkcode EnumMember} |
 * | extension | refused: Dask writes none. `numbered_texts.ts` uses two of their tags |
 *
 * @module
 */

import { type DecodeLimits, NO_LIMITS } from "./decode_limits.ts";
import { KnownStrings, READ_BYTES } from "./known_strings.ts";
import {
  checkEntries,
  type Container,
  HeaderInProgress,
  isContainer,
  ListInProgress,
  LongKeys,
  MapInProgress,
  mapOf,
  MARKED,
  NumericKeys,
  type Placeholder,
  placeholderIn,
  putRare,
  type Rare,
  unmark,
} from "./msgpack_containers.ts";
import { MsgpackError } from "./msgpack_error.ts";
import { bytesBehind, endOfNumbers, NUMBER_BYTES, readNumber, readNumbers } from "./msgpack_numbers.ts";
import { NUMBERED_TEXT, NumberedTexts, TEXT_NUMBER } from "./numbered_texts.ts";
import { kindsWith, type PackedName, type RecordKind, type RecordKinds } from "./record_kinds.ts";
import {
  REPEATED_FIELDS,
  SHORT_FORM,
  SHORT_FORM_VALUES,
  type ShortForms,
  type ValueReader,
} from "./short_forms.ts";
import { readShortUtf8 } from "./short_utf8.ts";
import { decodeUtf8 } from "./utf8.ts";
import { isWide, wideRecords } from "./wide_records.ts";

/** Returns the payloads for placeholders in the body of a message. */
export interface PayloadSource {
  /** Returns the encoded header of the payload at `index`. */
  header(index: number): Uint8Array;
  /** Returns the payload for `{"__Serialized__": index}` or `{"__Pickled__": index}`. */
  payload(index: number, header: unknown, pickled: boolean): unknown;
}

/** Reads the values of a series. */
export type SeriesReader = Pick<Decoder, "next" | "floats">;

/** Larger arrays grow while their entries are read, because a length alone costs a peer nothing. */
const PREALLOCATED_ENTRIES = 4096;
/** Shorter arrays of numbers are read as all others. */
const NUMBER_ENTRIES = 8;
/** Minimum bytes of a value whose records are read by their kinds. */
const ROWS_BYTES_MIN = 256;

/**
 * Work between two pauses of {@linkcode Decoder.decodeInSlices}: bytes that were read, and 64 for each value.
 */
const SLICE_WORK = 2 ** 20;
const VALUE_WORK = 64;
/** Bytes that are read before it checks whether to pause. */
export const STEP_BYTES = 4096;
/** Entries for which an array of a large message has room at first. */
const FIRST_ENTRIES = 32;
/** The step has ended within a container, whose next entry is not read yet. */
const OPENED = Symbol("opened");

const NO_BYTES = new Uint8Array(0);

/** Reads one value at a time. Not re-entrant. */
export class Decoder implements ValueReader {
  #bytes: Uint8Array = NO_BYTES;
  /** A view of the bytes, once it was needed: to make one takes longer than to read a small value. */
  #numbers: DataView | undefined = undefined;
  #at = 0;
  #depth = 0;
  #values = 0;
  #valuesMost = Infinity;
  #limits = NO_LIMITS;
  #payloads: PayloadSource | undefined = undefined;
  readonly #strings: KnownStrings;
  readonly #longKeys = new LongKeys();
  readonly #numbered = new NumberedTexts();
  /** Where {@linkcode Decoder.decodeInSlices} next checks whether to pause. */
  #stepEnd = 0;
  /** Fields of the last message in each short form, those that can repeat. */
  #lastFields: (unknown[] | undefined)[] = [];
  /** Those of the form that is being read. */
  #fields: unknown[] = [];
  /** Position of the next one. */
  #field = 0;
  /** A bit for each one that is the same as before. */
  #same = 0;

  /** @param strings Those that were read before, also by other decoders. */
  constructor(strings: KnownStrings = new KnownStrings()) {
    this.#strings = strings;
  }

  /**
   * Reads the single value in `bytes`.
   *
   * @throws {MsgpackError} If `bytes` is not MessagePack, contains more than one value, or exceeds the
   * limits.
   */
  decode(bytes: Uint8Array, payloads?: PayloadSource, limits: DecodeLimits = NO_LIMITS): unknown {
    this.#begin(bytes, payloads, limits);
    try {
      const value = this.#value();
      this.#checkOver();
      return value;
    } finally {
      this.#forget();
    }
  }

  /** Has `read` take all values in `bytes`, one after the other. */
  decodeSeries<T>(bytes: Uint8Array, read: (input: SeriesReader) => T): T {
    this.#begin(bytes, undefined, NO_LIMITS);
    try {
      const value = read(this);
      this.#checkOver();
      return value;
    } finally {
      this.#forget();
    }
  }

  /**
   * As {@linkcode Decoder.decode}, for large values: yields after each few milliseconds of work. Nothing else
   * can be read with this decoder until it has returned or thrown.
   */
  *decodeInSlices(
    bytes: Uint8Array,
    payloads?: PayloadSource,
    limits: DecodeLimits = NO_LIMITS,
  ): Generator<undefined, unknown> {
    this.#begin(bytes, payloads, limits);
    const open: Container[] = [];
    const begun: Container[] = [];
    let work = 0;
    try {
      for (;;) {
        const at = this.#at;
        const values = this.#values;
        this.#stepEnd = at + STEP_BYTES;
        let value = this.#valueOrContainer(begun);
        while (begun.length > 0) open.push(begun.pop() as Container);
        // After a placeholder the position is one in the payload's header.
        work += Math.max(this.#at - at, 0) + VALUE_WORK * (1 + this.#values - values);
        while (value !== OPENED) {
          const container = open[open.length - 1];
          if (container === undefined) {
            this.#checkOver();
            return value;
          }
          if (container.add(value)) break; // it has more entries
          open.pop();
          value = this.#finished(container, open);
        }
        if (work < SLICE_WORK) continue;
        work = 0;
        yield;
      }
    } finally {
      this.#forget();
    }
  }

  #begin(bytes: Uint8Array, payloads: PayloadSource | undefined, limits: DecodeLimits): void {
    this.#read(bytes);
    this.#depth = 0;
    this.#values = 0;
    this.#valuesMost = limits.values;
    this.#limits = limits;
    this.#longKeys.begin(limits.longKeys);
    this.#payloads = payloads;
  }

  #read(bytes: Uint8Array): void {
    this.#bytes = bytes;
    this.#numbers = undefined;
    this.#at = 0;
  }

  #view(): DataView {
    const bytes = this.#bytes;
    return this.#numbers ??= new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  }

  /** Keeps no large message in memory, and nothing that the next one, from another peer, could repeat. */
  #forget(): void {
    this.#bytes = NO_BYTES;
    this.#numbers = undefined;
    this.#payloads = undefined;
    this.#numbered.clear();
    if (this.#lastFields.length > 0) this.#lastFields = this.#fields = [];
  }

  #checkOver(): void {
    const rest = this.#bytes.byteLength - this.#at;
    if (rest > 0) throw new MsgpackError(`Cannot decode: ${rest} bytes follow the value`);
  }

  /**
   * Reads a value. Arrays and maps that go on behind this step are added to `begun`, the innermost first.
   */
  #valueOrContainer(begun: Container[]): unknown { // hot: per value of a large message
    const tag = this.#bytes[this.#at] ?? 0;
    if (!isContainer(tag)) return this.#value();
    this.#at++;
    const count = tag < 0xa0 ? tag & 0x0f : tag & 1 ? this.#uint32() : this.#uint16();
    const isMap = tag < 0x90 || tag > 0xdd;
    return isMap ? this.#mapOrPart(count, begun) : this.#arrayOrPart(count, begun);
  }

  #arrayOrPart(count: number, begun: Container[]): unknown {
    this.#enter(count);
    const array = new Array<unknown>(Math.min(count, FIRST_ENTRIES)); // an empty one would grow to 17
    for (let read = 0; read < count; read++) {
      const value = this.#entry(begun);
      if (value === OPENED) {
        begun.push(new ListInProgress(array, read, count));
        return OPENED;
      }
      array[read] = value;
    }
    this.#depth--;
    return array;
  }

  #mapOrPart(count: number, begun: Container[]): unknown {
    this.#enterMap(count);
    const map = new MapInProgress(count, this.#limits.numericKeys, this.#longKeys);
    for (let read = 0; read < 2 * count; read++) {
      const value = this.#entry(begun);
      if (value === OPENED) {
        begun.push(map);
        return OPENED;
      }
      map.add(value);
    }
    return this.#finished(map, begun);
  }

  /** Reads the next entry of a container, unless this step is over. */
  #entry(begun: Container[]): unknown { // hot: per value of a large message
    return this.#at < this.#stepEnd ? this.#valueOrContainer(begun) : OPENED;
  }

  /** Returns the value of a container that is complete. The header of a payload is opened in its place. */
  #finished(container: Container, open: Container[]): unknown {
    if (container instanceof HeaderInProgress) return container.leave();
    this.#depth--;
    const { value, count, isMarked } = container as MapInProgress; // an array has no marks
    if (!isMarked) return value;
    const record = value as Record<string, unknown>;
    const placeholder = this.#payloads && placeholderIn(record, count);
    if (placeholder === undefined) return unmark(record, count, this.#limits, this.#longKeys);
    open.push(this.#openHeader(placeholder));
    return OPENED;
  }

  #value(): unknown { // hot: per value
    const at = this.#at;
    if (at >= this.#bytes.length) return this.#truncated();
    const tag = this.#bytes[at] as number;
    this.#at = at + 1;
    if (tag < 0x80) return tag;
    if (tag >= 0xe0) return tag - 0x100;
    if (tag >= 0xa0 && tag < 0xc0) return this.#string(tag & 0x1f);
    if (tag < 0x90) return this.#map(tag & 0x0f);
    if (tag < 0xa0) return this.#array(tag & 0x0f);
    switch (tag) {
      case 0xc0:
        return null;
      case 0xc2:
        return false;
      case 0xc3:
        return true;
      case 0xc4:
        return this.#binary(this.#uint8());
      case 0xc5:
        return this.#binary(this.#uint16());
      case 0xc6:
        return this.#binary(this.#uint32());
      case 0xcb:
        return this.#view().getFloat64(this.#take(8));
      case 0xd9:
        return this.#string(this.#uint8());
      case 0xda:
        return this.#string(this.#uint16());
      case 0xdb:
        return this.#string(this.#uint32());
      case 0xdc:
        return this.#array(this.#uint16());
      case 0xdd:
        return this.#array(this.#uint32());
      case 0xde:
        return this.#map(this.#uint16());
      case 0xdf:
        return this.#map(this.#uint32());
      case SHORT_FORM:
      case NUMBERED_TEXT:
      case TEXT_NUMBER:
        return this.#shortened(tag);
      default:
        return this.#number(tag);
    }
  }

  /** Reads what only roles of this package write. */
  #shortened(tag: number): unknown { // hot: per message
    const { forms, repeatedBytes } = this.#limits;
    if (forms === undefined) return this.#number(tag); // throws
    if (tag === SHORT_FORM) return this.#short(forms);
    if (tag === TEXT_NUMBER) return this.#numbered.repeat(this.#uint32(), repeatedBytes);
    const count = this.#uint8();
    return this.#numbered.add(this.#string(count), count);
  }

  /** Returns the next value of a short form or a series. Only for its `read`. */
  next(): unknown { // hot: per value
    return this.#value();
  }

  /** Reads into `values` from `i` on, until `end` or a value that is no float64. Returns the next index. */
  floats(values: unknown[], i: number, end: number): number { // hot: per value
    while (i < end && this.#bytes[this.#at] === 0xcb) {
      values[i++] = this.#view().getFloat64(this.#take(NUMBER_BYTES) + 1);
    }
    return i;
  }

  /** Returns the next field of a short form, or what it was before. Only for its `read`. */
  repeated(): unknown { // hot: per value
    const field = this.#field++;
    return (this.#same >> field & 1) === 1 ? this.#fields[field] : this.#fields[field] = this.#value();
  }

  /**
   * Reads a message in its short form, in one go: it has few values. There is none within another: if one
   * could repeat a value twice that itself repeats another twice, few bytes would become billions of values.
   */
  #short(forms: ShortForms): unknown { // hot: per message
    if (this.#depth !== 1) throw new MsgpackError("Cannot decode: a short form is no message of a list");
    const number = this.#uint8();
    const form = forms.at(number);
    if (form === undefined) throw new MsgpackError(`Cannot decode: there is no short form ${number}`);
    const most = this.#valuesMost;
    this.#valuesMost = Math.min(most, this.#values + SHORT_FORM_VALUES);
    this.#descend(form.size); // those that repeat take no bytes
    this.#same = this.#uint16();
    this.#fields = this.#lastFields[number] ??= new Array<unknown>(REPEATED_FIELDS).fill(undefined);
    this.#field = 0;
    const message = form.read(this);
    this.#depth--;
    this.#valuesMost = most;
    return message;
  }

  #number(tag: number): number | bigint {
    if (tag === 0xcc) return this.#uint8(); // these need no view
    if (tag === 0xcd) return this.#uint16();
    if (tag === 0xce) return this.#uint32();
    return this.#rareNumber(tag);
  }

  #rareNumber(tag: number): number | bigint {
    if (bytesBehind(tag) < 0) {
      throw new MsgpackError(
        `Cannot decode: byte 0x${tag.toString(16)} at ${this.#at - 1} ` +
          (tag === 0xc1 ? "begins no value" : "begins an extension type, which Dask does not use"),
      );
    }
    const at = this.#take(bytesBehind(tag));
    const value = readNumber(this.#view(), at, tag);
    if (tag === 0xca || Number.isSafeInteger(value)) return value;
    return tag === 0xd3 ? this.#view().getBigInt64(at) : this.#view().getBigUint64(at);
  }

  #array(count: number): unknown[] {
    this.#enter(count);
    const end = count >= NUMBER_ENTRIES ? endOfNumbers(this.#bytes, this.#at, count) : undefined;
    let array: unknown[];
    if (end !== undefined) array = readNumbers(this.#view(), this.#take(end - this.#at), count);
    else if (count <= PREALLOCATED_ENTRIES) {
      array = new Array<unknown>(count);
      for (let i = 0; i < count; i++) array[i] = this.#value();
    } else {
      array = [];
      while (array.length < count) array.push(this.#value());
    }
    this.#depth--;
    return array;
  }

  #map(count: number): unknown {
    this.#enterMap(count);
    const kind = this.#kindsWith(count)?.beginningAt(this.#view(), this.#at, this.#bytes.length);
    return kind === undefined ? this.#entries({}, 0, count) : this.#entriesOfKind(kind);
  }

  /** Only values have rows, and `shared` decodes those. For few bytes, a view costs more than kinds save. */
  #kindsWith(count: number): RecordKinds | undefined {
    return this === shared && this.#bytes.length >= ROWS_BYTES_MIN ? kindsWith(count) : undefined;
  }

  /** Reads a map that may be of a kind, as far as it is. */
  #entriesOfKind({ names, packed, fill }: RecordKind): unknown { // hot: per record
    const view = this.#view();
    const end = this.#bytes.length;
    const record: Record<string, unknown> = {};
    const values: unknown[] = names.slice(); // the quickest way to an array that takes any value
    for (let i = 0; i < packed.length; i++) {
      const name = packed[i] as PackedName;
      if (!name.isAt(view, this.#at, end)) {
        for (let done = 0; done < i; done++) record[names[done] as string] = values[done];
        return this.#entries(record, i, packed.length);
      }
      this.#at += name.nbytes;
      values[i] = this.#value();
    }
    this.#depth--;
    fill(record, values);
    return record;
  }

  /** Reads the entries of a map after the first `done`, which `record` has. */
  #entries(record: Record<string, unknown>, done: number, count: number): unknown {
    let rare: Rare = 0;
    for (let i = done; i < count; i++) {
      const key = this.#value();
      if (typeof key !== "string") return this.#mapFrom(record, i, count, key);
      this.#longKeys.add(key);
      const value = this.#value();
      if (key.charCodeAt(0) > 0x5f) record[key] = value; // nearly all begin with a small letter
      else rare = putRare(record, key, value, rare);
    }
    this.#depth--;
    this.#kindsWith(count)?.noteMiss(record, count);
    if (isWide(count) && this === shared) return wideRecords.adopt(record);
    if ((rare & MARKED) === 0) return record;
    const placeholder = this.#payloads && placeholderIn(record, count);
    if (placeholder !== undefined) return this.#payload(placeholder);
    return unmark(record, count, this.#limits, this.#longKeys);
  }

  /** Continues with a `Map` at the first key that is not a string. */
  #mapFrom(record: Record<string, unknown>, done: number, count: number, first: unknown): unknown {
    const map = mapOf(record);
    const numbers = new NumericKeys(this.#limits.numericKeys);
    for (let i = done, key = first;; key = this.#value()) {
      numbers.add(key);
      this.#longKeys.add(key);
      map.set(key, this.#value());
      if (++i === count) break;
    }
    this.#depth--;
    return map;
  }

  #payload(placeholder: Placeholder): unknown {
    const header = this.#openHeader(placeholder);
    header.add(this.#value());
    return header.leave();
  }

  /**
   * Goes to the header of a payload. It is read as a part of the message, so it counts towards the same
   * limits.
   */
  #openHeader({ index, pickled }: Placeholder): HeaderInProgress {
    const payloads = this.#payloads as PayloadSource;
    const [bytes, at] = [this.#bytes, this.#at];
    this.#read(payloads.header(index));
    this.#payloads = undefined; // a header has none
    return new HeaderInProgress((header) => {
      this.#checkOver();
      this.#read(bytes);
      this.#at = at;
      this.#payloads = payloads;
      return payloads.payload(index, header, pickled);
    });
  }

  #enterMap(count: number): void {
    checkEntries(count, this.#limits);
    this.#enter(2 * count);
  }

  #enter(values: number): void {
    if (values > this.#bytes.length - this.#at) this.#truncated();
    this.#descend(values);
  }

  #descend(values: number): void {
    const limits = this.#limits;
    if (++this.#depth > limits.depth) {
      throw new MsgpackError(`Cannot decode: nested deeper than ${limits.depth}`);
    }
    if ((this.#values += values) > this.#valuesMost) {
      const isShort = this.#valuesMost < limits.values;
      const most = isShort ? `${SHORT_FORM_VALUES} values in a short form` : `${limits.values} values`;
      throw new MsgpackError(`Cannot decode: more than ${most}`);
    }
  }

  #binary(count: number): Uint8Array {
    const at = this.#take(count);
    return this.#bytes.subarray(at, at + count);
  }

  #string(count: number): string { // hot: per string
    const at = this.#take(count);
    if (count === 0) return "";
    const known = count > READ_BYTES ? undefined : this.#strings.read(this.#bytes, at, count);
    return known ?? this.#text(at, count);
  }

  #text(at: number, count: number): string {
    if (count > this.#limits.textBytes) {
      throw new MsgpackError(
        `Cannot decode: a string has ${count} bytes, and at most ${this.#limits.textBytes} are allowed`,
      );
    }
    try {
      return readShortUtf8(this.#bytes, at, at + count) ?? decodeUtf8(this.#bytes.subarray(at, at + count));
    } catch (cause) {
      throw new MsgpackError(`Cannot decode: the string at ${at} is not UTF-8`, { cause });
    }
  }

  #take(count: number): number {
    const at = this.#at;
    if (count > this.#bytes.length - at) this.#truncated();
    this.#at = at + count;
    return at;
  }

  #uint8(): number {
    return this.#bytes[this.#take(1)] as number;
  }

  #uint16(): number {
    const at = this.#take(2);
    return (this.#bytes[at] as number) << 8 | this.#bytes[at + 1] as number;
  }

  #uint32(): number {
    return this.#uint16() * 0x10000 + this.#uint16();
  }

  #truncated(): never {
    throw new MsgpackError(`Cannot decode: a value is longer than the ${this.#bytes.length} bytes given`);
  }
}

const shared = new Decoder();

/**
 * Reads one value without payloads. Binary values share memory with `bytes`.
 *
 * @throws {MsgpackError} If it is not MessagePack as Dask writes it.
 */
export function decodeMsgpack(bytes: Uint8Array): unknown { // hot: per task
  return shared.decode(bytes);
}

/** See {@linkcode Decoder.decodeSeries}. `read` must decode nothing else. */
export function decodeSeries<T>(bytes: Uint8Array, read: (input: SeriesReader) => T): T {
  return shared.decodeSeries(bytes, read);
}
