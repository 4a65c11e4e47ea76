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
 * | extension | refused: Dask writes none |
 */

import { canonicalKey } from "./canonical_keys.ts";
import { type DecodeLimits, NO_LIMITS } from "./decode_limits.ts";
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
  putSpecialKey,
  type Rare,
  unmark,
} from "./containers.ts";
import { MsgpackError } from "./error.ts";
import { bytesAfterTag, endOfNumbers, NUMBER_BYTES, readNumber, readNumbers } from "./numbers.ts";
import { type PackedName, type RecordShape, type RecordShapeCache, shapeCacheFor } from "./record_shapes.ts";
import { COMPACT_FORM, COMPACT_FORM_VALUES, REPEATED_FIELDS, type ValueReader } from "./compact_forms.ts";
import { Float } from "./serialized.ts";
import { decodeUtf8, readShortAscii, readShortUtf8 } from "./utf8.ts";
import { isWide, wideRecords } from "./wide_records.ts";

/** Returns the payloads for placeholders in the body of a message. */
export interface PayloadSource {
  /** Returns the encoded header of the payload at `index`. */
  header(index: number): Uint8Array;
  /** Returns the payload for `{"__Serialized__": index}` or `{"__Pickled__": index}`. */
  payload(index: number, header: unknown, pickled: boolean): unknown;
}

/** Reads consecutive top-level values; see {@linkcode Decoder.decodeSeries}. */
export type SeriesReader = Pick<Decoder, "next" | "floats">;

/**
 * Maximum number of array entries that are allocated in advance. Longer arrays grow as they are read, because
 * a peer can claim any length.
 */
const PREALLOCATED_ENTRIES = 4096;
/** Minimum length of an array for which the all-numbers fast path is tried. */
const NUMBER_ENTRIES = 8;
/**
 * Minimum input bytes for decoding records with code specialized for their field names (`record_shapes.ts`).
 */
const ROWS_BYTES_MIN = 256;

/** Work between two yields of {@linkcode Decoder.decodeInSlices}, counted as bytes read plus 64 per value. */
const SLICE_WORK = 2 ** 20;
const VALUE_WORK = 64;
/** Bytes read in one step, after which the decoder checks whether to yield. */
export const STEP_BYTES = 4096;
/** Entries preallocated for an array in a large message. */
const FIRST_ENTRIES = 32;
/** Returned instead of a value when incremental decoding pauses in the middle of an array or map. */
const OPENED = Symbol("opened");

const NO_BYTES = new Uint8Array(0);

/** Reads one value at a time. Not re-entrant. */
export class Decoder implements ValueReader {
  #bytes: Uint8Array = NO_BYTES;
  /** Created lazily, because creating a `DataView` takes longer than reading a small value. */
  #numbers: DataView | undefined = undefined;
  #at = 0;
  #depth = 0;
  #values = 0;
  #valuesMax = Infinity;
  #limits = NO_LIMITS;
  #payloads: PayloadSource | undefined = undefined;
  readonly #longKeys = new LongKeys();
  /** Position at which {@linkcode Decoder.decodeInSlices} next checks whether to yield. */
  #stepEnd = 0;
  /**
   * For each compact form (a message encoding without field names), the field values of its previous message,
   * which the next message may reuse.
   */
  #lastFields: (unknown[] | undefined)[] = [];
  /** The entry of `#lastFields` for the compact form that is being read. */
  #fields: unknown[] = [];
  /** Index of the next field in `#fields`. */
  #field = 0;
  /** Bit mask of the fields that the sender omitted because they equal those of the previous message. */
  #same = 0;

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
      this.#checkAtEnd();
      return value;
    } finally {
      this.#reset();
    }
  }

  /** Decodes consecutive values. The callback `read` must consume all values in `bytes`. */
  decodeSeries<T>(bytes: Uint8Array, read: (input: SeriesReader) => T): T {
    this.#begin(bytes, undefined, NO_LIMITS);
    try {
      const value = read(this);
      this.#checkAtEnd();
      return value;
    } finally {
      this.#reset();
    }
  }

  /**
   * Like {@linkcode Decoder.decode}, for large values: yields every few milliseconds. This decoder can't be
   * used for anything else until the generator has returned or thrown.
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
        // Clamp the bytes read to 0: when the decoder has switched to a payload's header, `#at` is an offset
        // into that header, so the difference can be negative.
        work += Math.max(this.#at - at, 0) + VALUE_WORK * (1 + this.#values - values);
        while (value !== OPENED) {
          const container = open[open.length - 1];
          if (container === undefined) {
            this.#checkAtEnd();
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
      this.#reset();
    }
  }

  #begin(bytes: Uint8Array, payloads: PayloadSource | undefined, limits: DecodeLimits): void {
    this.#read(bytes);
    this.#depth = 0;
    this.#values = 0;
    this.#valuesMax = limits.values;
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

  /**
   * Drops all references to the decoded message. This frees its memory, and keeps the next message, which may
   * be from another peer, from referring to its fields.
   */
  #reset(): void {
    this.#bytes = NO_BYTES;
    this.#numbers = undefined;
    this.#payloads = undefined;
    if (this.#lastFields.length > 0) this.#lastFields = this.#fields = [];
  }

  #checkAtEnd(): void {
    const rest = this.#bytes.byteLength - this.#at;
    if (rest > 0) throw new MsgpackError(`Cannot decode: ${rest} unexpected bytes follow the value`);
  }

  /**
   * Reads a value, stopping at `#stepEnd`. Arrays and maps that are still incomplete then are added to
   * `begun`, innermost first.
   */
  #valueOrContainer(begun: Container[]): unknown { // hot: per value of a large message
    const tag = this.#bytes[this.#at] ?? 0;
    if (!isContainer(tag)) return this.#limits.isLossless ? this.#losslessScalar(tag) : this.#value();
    this.#at++;
    const count = tag < 0xa0 ? tag & 0x0f : tag & 1 ? this.#uint32() : this.#uint16();
    const isMap = tag < 0x90 || tag > 0xdd;
    return isMap ? this.#mapOrPart(count, begun) : this.#arrayOrPart(count, begun);
  }

  #losslessScalar(tag: number): unknown {
    const value = this.#value();
    if (tag === 0xcb && Number.isInteger(value)) return new Float(value as number);
    // The encoder converts canonical forms only in a message's body, not in the headers of its payloads.
    return typeof value === "string" && this.#payloads !== undefined ? canonicalKey(value) : value;
  }

  #arrayOrPart(count: number, begun: Container[]): unknown {
    this.#enter(count);
    // Preallocate, because V8 would grow an empty array to 17 entries at the first write.
    const array = new Array<unknown>(Math.min(count, FIRST_ENTRIES));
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
    const map = new MapInProgress(count, this.#limits, this.#longKeys);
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

  /** Reads the next entry of an array or map. Returns `OPENED` instead if it is time to check for a yield. */
  #entry(begun: Container[]): unknown { // hot: per value of a large message
    return this.#at < this.#stepEnd ? this.#valueOrContainer(begun) : OPENED;
  }

  /**
   * Returns the value of a complete array or map. If the map is a placeholder for a payload, starts reading
   * the payload's header instead.
   */
  #finished(container: Container, open: Container[]): unknown {
    if (container instanceof HeaderInProgress) return container.leave();
    this.#depth--;
    const { value, count, isMarked } = container as MapInProgress; // `isMarked` is undefined for an array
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
      case COMPACT_FORM:
        return this.#compact();
      default:
        return this.#number(tag);
    }
  }

  /** Reads the next value. Only for the `read` callback of a compact form or a series. */
  next(): unknown { // hot: per value
    return this.#value();
  }

  /** Reads float64 values into `values[i]` onwards, until `end` or another type. Returns the next index. */
  floats(values: unknown[], i: number, end: number): number { // hot: per value
    while (i < end && this.#bytes[this.#at] === 0xcb) {
      values[i++] = this.#view().getFloat64(this.#take(NUMBER_BYTES) + 1);
    }
    return i;
  }

  /**
   * For a compact form's `read`: reads the next field, or returns its value in the previous message if the
   * sender omitted it as unchanged.
   */
  repeated(): unknown { // hot: per value
    const field = this.#field++;
    return (this.#same >> field & 1) === 1 ? this.#fields[field] : this.#fields[field] = this.#value();
  }

  /**
   * Reads a message in compact form. It has few values, so this does not yield. A compact form must not
   * contain another one: nested repeated fields would let a few bytes expand to billions of values.
   */
  #compact(): unknown { // hot: per message
    const { forms } = this.#limits;
    if (forms === undefined) return this.#number(COMPACT_FORM); // throws, because the tag is not a number's
    if (this.#depth !== 1) {
      throw new MsgpackError("Cannot decode: a compact form is only allowed as a message of a batch");
    }
    const number = this.#uint8();
    const form = forms.at(number);
    if (form === undefined) throw new MsgpackError(`Cannot decode: there is no compact form ${number}`);
    const most = this.#valuesMax;
    this.#valuesMax = Math.min(most, this.#values + COMPACT_FORM_VALUES);
    this.#descend(form.size); // repeated fields take no bytes, so skip the length check
    this.#same = this.#uint16();
    this.#fields = this.#lastFields[number] ??= new Array<unknown>(REPEATED_FIELDS).fill(undefined);
    this.#field = 0;
    const message = form.read(this);
    this.#depth--;
    this.#valuesMax = most;
    return message;
  }

  #number(tag: number): number | bigint {
    if (tag === 0xcc) return this.#uint8(); // these tags need no `DataView`
    if (tag === 0xcd) return this.#uint16();
    if (tag === 0xce) return this.#uint32();
    return this.#rareNumber(tag);
  }

  #rareNumber(tag: number): number | bigint {
    if (bytesAfterTag(tag) < 0) {
      throw new MsgpackError(
        `Cannot decode: byte 0x${tag.toString(16)} at ${this.#at - 1} ` +
          (tag === 0xc1 ? "is not a MessagePack tag" : "begins an extension type, which Dask does not use"),
      );
    }
    const at = this.#take(bytesAfterTag(tag));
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
    const shape = this.#shapeCacheFor(count)?.beginningAt(this.#view(), this.#at, this.#bytes.length);
    return shape === undefined ? this.#entries({}, 0, count) : this.#entriesOfShape(shape);
  }

  /**
   * Returns the cache of shapes (field-name lists with specialized decoders) for records with `count` fields;
   * undefined if shapes should not be used. They are used only by the decoder `shared`, which reads user
   * values, and pay off only if the input has at least `ROWS_BYTES_MIN` bytes.
   */
  #shapeCacheFor(count: number): RecordShapeCache | undefined {
    return this === shared && this.#bytes.length >= ROWS_BYTES_MIN ? shapeCacheFor(count) : undefined;
  }

  /**
   * Reads a map whose keys probably are `names`, in that order. At the first key that differs, continues with
   * the general code.
   */
  #entriesOfShape({ names, packed, fill }: RecordShape): unknown { // hot: per record
    const view = this.#view();
    const end = this.#bytes.length;
    const record: Record<string, unknown> = {};
    // Copying `names` is the fastest way to get an array that V8 has not specialized for numbers.
    const values: unknown[] = names.slice();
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

  /** Reads the remaining entries of a map into `record`, which already has the first `done`. */
  #entries(record: Record<string, unknown>, done: number, count: number): unknown {
    let rare: Rare = 0;
    for (let i = done; i < count; i++) {
      const key = this.#value();
      if (typeof key !== "string") return this.#mapFrom(record, i, count, key);
      this.#longKeys.add(key);
      const value = this.#value();
      if (key.charCodeAt(0) > 0x5f) record[key] = value; // most keys start with a lowercase letter
      else rare = putSpecialKey(record, key, value, rare);
    }
    this.#depth--;
    this.#shapeCacheFor(count)?.noteMiss(record, count);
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
   * Switches the input to the header of a payload. The header is read as part of the message, so it counts
   * towards the same limits.
   */
  #openHeader({ index, pickled }: Placeholder): HeaderInProgress {
    const payloads = this.#payloads as PayloadSource;
    const [bytes, at] = [this.#bytes, this.#at];
    this.#read(payloads.header(index));
    this.#payloads = undefined; // a header can't contain payloads
    return new HeaderInProgress((header) => {
      this.#checkAtEnd();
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
      throw new MsgpackError(`Cannot decode: the value is nested deeper than ${limits.depth} levels`);
    }
    if ((this.#values += values) > this.#valuesMax) {
      const isCompact = this.#valuesMax < limits.values;
      const most = isCompact ? `${COMPACT_FORM_VALUES} values in a compact form` : `${limits.values} values`;
      throw new MsgpackError(`Cannot decode: the message has more than ${most}`);
    }
  }

  #binary(count: number): Uint8Array {
    const at = this.#take(count);
    return this.#bytes.subarray(at, at + count);
  }

  #string(count: number): string { // hot: per string
    const at = this.#take(count);
    if (count === 0) return "";
    return readShortAscii(this.#bytes, at, count) ?? this.#plainString(at, count);
  }

  #plainString(at: number, count: number): string {
    if (count > this.#limits.stringBytes) {
      throw new MsgpackError(
        `Cannot decode: a string has ${count} bytes, and at most ${this.#limits.stringBytes} are allowed`,
      );
    }
    try {
      return readShortUtf8(this.#bytes, at, at + count) ?? decodeUtf8(this.#bytes.subarray(at, at + count));
    } catch (cause) {
      throw new MsgpackError(`Cannot decode: the string at byte ${at} is not UTF-8`, { cause });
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
    throw new MsgpackError(
      `Cannot decode: the input of ${this.#bytes.length} bytes ends in the middle of a value`,
    );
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

/** See {@linkcode Decoder.decodeSeries}. `read` must not start another decode. */
export function decodeSeries<T>(bytes: Uint8Array, read: (input: SeriesReader) => T): T {
  const decoder = idleInSeries.pop() ?? new Decoder();
  try {
    return decoder.decodeSeries(bytes, read);
  } finally {
    idleInSeries.push(decoder);
  }
}

/** Decoders for {@linkcode decodeSeries} that are not in use. Its callback may decode something else. */
const idleInSeries: Decoder[] = [];
