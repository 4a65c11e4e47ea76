/**
 * Decodes the output of `encode.ts`. It creates only builtin objects, this package's errors and instances of
 * registered classes, and never runs code from the input.
 */

import { codeOf, messageOf, ownErrorClass } from "../../../internal/errors.ts";
import { isNumberList } from "../../../internal/v8/float_arrays.ts";
import {
  CloneKind,
  damaged,
  DECIMALS_MAX,
  type DecodeOptions,
  DENO_ERRORS,
  ERROR_FIELDS,
  NESTING_MAX,
} from "./format.ts";
import { classNamed, nameInProgram, platformType, type ValueType } from "./value_types.ts";
import { SerializationError } from "../../msgpack/serialized.ts";
import { markStored } from "./shared_result_views.ts";
import { LONG_STRING_LENGTH, LongStrings } from "../../msgpack/long_strings.ts";
import { expectElements } from "../../msgpack/containers.ts";
import { define, hide, isIndex, isShape } from "../../msgpack/plain_data.ts";
import { decodeSeries, type SeriesReader } from "../../msgpack/decode.ts";
import { ownBytes, sharedBytes } from "../../framing/payload_shards.ts";
import { type RecordShape, shapeCacheFor } from "../../msgpack/record_shapes.ts";
import { isWide, wideRecords } from "../../msgpack/wide_records.ts";

/** Returned for the type tag `Nothing`, which marks a hole in an array or the end of a `Map` or `Set`. */
const NOTHING = Symbol("nothing");
/** Maximum length of a sparse array. */
const LENGTH_MAX = 2 ** 32 - 1;
/** Maximum number of code units per `fromCharCode` call. */
const UNITS_AT_ONCE = 4096;

type ErrorClass = new (message?: string) => Error;

const ERRORS: Readonly<Record<string, ErrorClass>> = {
  EvalError,
  RangeError,
  ReferenceError,
  SyntaxError,
  TypeError,
  URIError,
};

/** A class of views of a buffer. */
export type ViewClass = new (buffer: ArrayBufferLike, byteOffset: number, length: number) => ArrayBufferView;

const VIEW_NAMES: readonly string[] = [
  "Int8Array",
  "Uint8Array",
  "Uint8ClampedArray",
  "Int16Array",
  "Uint16Array",
  "Int32Array",
  "Uint32Array",
  "BigInt64Array",
  "BigUint64Array",
  "Float16Array",
  "Float32Array",
  "Float64Array",
  "DataView",
];

/** Returns the builtin class of views with this name, if there is one. */
export function viewClass(name: string): ViewClass | undefined {
  return VIEW_NAMES.includes(name) ? Reflect.get(globalThis, name) as ViewClass | undefined : undefined;
}

/** Returns a view of a class by name; undefined if there is no such class here. */
function makeView(
  name: string,
  ...place: readonly [buffer: ArrayBufferLike, byteOffset: number, length: number]
): ArrayBufferView | undefined {
  const { Buffer } = globalThis as { readonly Buffer?: { from(...place: unknown[]): Uint8Array } };
  if (name === "Buffer") return Buffer?.from(...place); // Node's `Buffer` constructor is deprecated
  const View = viewClass(name);
  return View && new View(...place);
}

/**
 * Decodes a value. It shares memory with each of `buffers` that fills its whole `ArrayBuffer`.
 *
 * @throws {SerializationError} If the input is damaged.
 */
export function decodeClone(
  body: Uint8Array,
  buffers: readonly Uint8Array[],
  options: DecodeOptions = {},
): unknown {
  return decodeSeries(body, (input) => new CloneReader(input, body.length, options).read(buffers, ownBytes));
}

/**
 * Like {@linkcode decodeClone}, but typed arrays in shared memory are not copied. If the value would also
 * expose shared memory as an `ArrayBuffer`, a `Buffer` or a `DataView`, everything is copied.
 */
export function decodeCloneWithViews(body: Uint8Array, buffers: readonly Uint8Array[]): unknown {
  const decoded = decodeSeries(body, (input) => {
    const reader = new CloneReader(input, body.length, {});
    const value = reader.read(buffers, sharedBytes);
    return reader.exposesShared ? undefined : { value };
  });
  return decoded === undefined ? decodeClone(body, buffers) : decoded.value;
}

/** Returns the memory that the decoded value uses for a frame: the frame itself, or a copy. */
type Take = (bytes: Uint8Array) => Uint8Array;

/** A list of field names that several objects of a value share. */
interface Shape {
  readonly names: readonly string[];
  readonly hasIndex: boolean;
  /** Whether one of the names is a property of `Object.prototype`. */
  readonly hasInherited: boolean;
  recordShape: RecordShape | undefined;
}

class CloneReader {
  /** Whether the value has shared memory other than in typed arrays. */
  exposesShared = false;
  readonly #input: SeriesReader;
  readonly #options: DecodeOptions;
  readonly #objects: object[] = [];
  readonly #kinds: unknown[] = [];
  readonly #shapes: Shape[] = [];
  readonly #scratch: unknown[] = [null];
  #strings: LongStrings | undefined = undefined;
  #buffers: readonly ArrayBufferLike[] = [];
  #offsets: readonly unknown[] = [];
  #views = 0;
  /**
   * Number of array elements that may still be allocated. Each element takes at least one byte of input, so
   * this starts at the input's size. That keeps a false array length from exhausting memory.
   */
  #elementsLeft: number;

  constructor(input: SeriesReader, bodyBytes: number, options: DecodeOptions) {
    this.#input = input;
    this.#options = options;
    this.#elementsLeft = bodyBytes;
  }

  read(frames: readonly Uint8Array[], take: Take): unknown {
    const table = this.#input.next();
    if (table !== null) {
      const [buffers, offsets] = listOf(table);
      this.#buffers = buffersOf(listOf(buffers), frames, take);
      this.#offsets = listOf(offsets);
    }
    const root = this.#value();
    for (let id = 0; id < this.#objects.length; id++) this.#contents(id);
    this.#options.onObjects?.(this.#objects);
    return root;
  }

  #value(): unknown { // hot: per value
    const value = this.#slot(false);
    if (value === NOTHING) throw damaged("a required value is missing");
    return value;
  }

  /**
   * Reads a slot (one encoded value, with its type tag if it has one), and returns the value.
   *
   * @param isKey Whether the slot is a key of a `Map` or `Set`. A key must not be a reference to a long
   * string, because a small input could then cause hours of string comparisons.
   */
  #slot(isKey: boolean): unknown { // hot: per value
    let value = this.#input.next();
    if (typeof value === "number") return value;
    if (value === null) {
      const kind = indexOf(this.#input.next());
      if (kind >= CloneKind.Array) return this.#add(kind, this.#newObject(kind));
      if (kind === CloneKind.Nothing) return NOTHING;
      if (kind === CloneKind.SameObject) return this.#sameObject();
      if (kind === CloneKind.SameString && !isKey) return this.#sameString();
      value = this.#primitiveOf(kind);
    } else if (typeof value === "object") {
      throw damaged("an array, map or binary value appears without a type tag");
    }
    if (typeof value === "string" && value.length >= LONG_STRING_LENGTH && !isKey) {
      (this.#strings ??= new LongStrings()).note(value);
    }
    return value;
  }

  /** Reads a primitive value. A reference to an earlier string or object is rejected. */
  #primitive(): unknown {
    const value = this.#input.next();
    if (value === null) return this.#primitiveOf(indexOf(this.#input.next()));
    if (typeof value === "object") throw damaged("an array, map or binary value appears without a type tag");
    return value;
  }

  #primitiveOf(kind: number): unknown {
    if (kind === CloneKind.Null) return null;
    if (kind === CloneKind.Undefined) return undefined;
    if (kind === CloneKind.BigInt) return bigintOf(textOf(this.#input.next()));
    if (kind === CloneKind.Utf16) return fromUtf16(this.#input.next());
    throw damaged(`the type tag ${kind} is not allowed at this position`);
  }

  #sameObject(): object {
    const id = indexOf(this.#input.next());
    return this.#objects[id] ?? missing(`object ${id}`);
  }

  #sameString(): string {
    const signature = indexOf(this.#input.next());
    return this.#strings?.get(signature) ?? missing(`string ${signature}`);
  }

  #add(kind: number, object: object): object {
    this.#kinds.push(kind);
    this.#objects.push(object);
    return object;
  }

  /** Creates an object of the given kind from the data after its type tag. Its contents are read later. */
  #newObject(kind: number): object { // hot: per object
    switch (kind) {
      case CloneKind.Object:
        return {};
      case CloneKind.Date:
        return new Date(numberOf(this.#input.next()));
      case CloneKind.Array:
        return this.#newArray(indexOf(this.#input.next()));
      case CloneKind.Numbers:
        return numbersOf(this.#input.next());
      case CloneKind.Sparse:
        return sparseArray(indexOf(this.#input.next()));
      case CloneKind.Bare:
        return Object.create(null) as object;
      case CloneKind.Hidden:
        return this.#input.next() === true ? Object.create(null) as object : {};
      case CloneKind.Map:
        return new Map<unknown, unknown>();
      case CloneKind.Set:
        return new Set<unknown>();
      case CloneKind.RegExp:
        return makeRegExp(textOf(this.#primitive()), textOf(this.#input.next()), indexOf(this.#input.next()));
      case CloneKind.Error:
      case CloneKind.HiddenError:
        return makeError(textOf(this.#primitive()), this.#primitive());
      case CloneKind.Boxed:
        return Object(this.#primitive()) as object;
      case CloneKind.Buffer: {
        const buffer = this.#buffer();
        this.exposesShared ||= !(buffer instanceof ArrayBuffer);
        return buffer;
      }
      case CloneKind.View:
        return this.#newView(textOf(this.#input.next()), this.#buffer(), indexOf(this.#input.next()));
      case CloneKind.Actor:
        if (this.#options.actorAt === undefined) {
          throw damaged("an actor handle is only allowed in the arguments of a task");
        }
        return this.#options.actorAt({ key: textOf(this.#primitive()), worker: textOf(this.#primitive()) });
      case CloneKind.Link:
        if (this.#options.links === undefined) throw damaged("a function is only allowed in a closure");
        return this.#options.links.at(indexOf(this.#input.next()));
      case CloneKind.Platform:
        return decodeWith(platformTypeNamed(textOf(this.#primitive())), this.#input.next());
      case CloneKind.Instance:
        return Object.create(registeredClass(textOf(this.#primitive()), false).Class.prototype as object);
      case CloneKind.Encoded:
        return decodeWith(registeredClass(textOf(this.#primitive()), true), this.#input.next());
      default:
        return missing(`type tag ${kind}`);
    }
  }

  #newArray(length: number): unknown[] {
    if ((this.#elementsLeft -= length) < 0) throw damaged("the declared length of an array is too large");
    return new Array<unknown>(length);
  }

  #buffer(): ArrayBufferLike {
    const place = indexOf(this.#input.next());
    return this.#buffers[place] ?? missing(`buffer ${place}`);
  }

  #newView(name: string, buffer: ArrayBufferLike, length: number): object {
    const offset = indexOf(this.#offsets[this.#views++]);
    let view: ArrayBufferView | undefined;
    try {
      view = makeView(name, buffer, offset, length);
    } catch (cause) {
      throw damaged("a typed array or DataView does not fit in its buffer", cause);
    }
    if (view === undefined) throw damaged(`"${name}" is not a known class of typed array`);
    if (buffer instanceof ArrayBuffer) return view;
    if (name !== "Buffer" && name !== "DataView") return markStored(view);
    this.exposesShared = true;
    return view;
  }

  #contents(id: number): void { // hot: per object
    const object = this.#objects[id] as object;
    const kind = this.#kinds[id];
    if (kind === CloneKind.Object || kind === CloneKind.Bare) this.#fields(object as Record<string, unknown>);
    else if (kind === CloneKind.Array) this.#elements(object as unknown[]);
    else if (kind === CloneKind.Sparse) this.#arrayProperties(object, true);
    else if (kind === CloneKind.Map) this.#entries(object as Map<unknown, unknown>);
    else if (kind === CloneKind.Set) this.#members(object as Set<unknown>);
    else if (kind === CloneKind.HiddenError) this.#errorFields(object as Error, [define, hide]);
    else if (kind === CloneKind.Error) this.#errorFields(object as Error, [define]);
    else if (kind === CloneKind.Instance) this.#properties(object);
    else if (kind === CloneKind.Hidden) this.#properties(object), this.#properties(object, hide);
    else if (kind === CloneKind.Link) this.#options.links?.capture(object, this.#value());
  }

  #elements(array: unknown[]): void {
    for (let i = 0; i < array.length; i++) {
      const element = this.#slot(false);
      if (element !== NOTHING) array[i] = element;
    }
    this.#arrayProperties(array, false);
  }

  #arrayProperties(array: object, isSparse: boolean): void {
    for (let left = indexOf(this.#input.next()); left > 0; left--) {
      const name = textOf(this.#primitive());
      if (name === "length") throw damaged('an array has an extra property named "length"');
      if (!isSparse && isIndex(name)) throw damaged("an element of a dense array is encoded as a property");
      put(array, name, this.#value());
    }
  }

  #fields(object: Record<string, unknown>): void { // hot: per object
    const given = this.#input.next();
    if (given === null) return this.#properties(object);
    const shape = typeof given === "number"
      ? this.#shapes[given] ?? missing(`shape ${given}`)
      : this.#newShape(listOf(given));
    const { names, hasIndex, hasInherited } = shape;
    if (!hasInherited) shape.recordShape ??= shapeCacheFor(names.length)?.named(names);
    if (shape.recordShape !== undefined) return shape.recordShape.fill(object, this.#values(names.length));
    if (hasIndex) expectElements(object);
    else if (isWide(names.length)) wideRecords.expect(names);
    for (let i = 0; i < names.length; i++) {
      if (hasInherited) put(object, names[i] as string, this.#value());
      else object[names[i] as string] = this.#value();
    }
  }

  /** Reads `count` values into a scratch array that the next call overwrites. */
  #values(count: number): readonly unknown[] { // hot: per object
    const values = this.#scratch;
    for (let i = 0; i < count; i++) {
      // Read consecutive floats directly, which is possible because a float has no type tag.
      i = this.#input.floats(values, i, count);
      if (i < count) values[i] = this.#value();
    }
    return values;
  }

  #newShape(names: readonly unknown[]): Shape {
    if (!isShape(names)) throw damaged("an object has an invalid list of field names");
    const hasInherited = names.some((name) => name in Object.prototype);
    const shape = { names, hasIndex: names.some(isIndex), hasInherited, recordShape: undefined };
    this.#shapes.push(shape);
    return shape;
  }

  #properties(object: object, set = put): void {
    const count = indexOf(this.#input.next());
    let hasElements = false;
    for (let i = 0; i < count; i++) {
      const name = textOf(this.#primitive());
      if (!hasElements && isIndex(name)) {
        expectElements(object);
        hasElements = true;
      }
      set(object, name, this.#value());
    }
  }

  #entries(map: Map<unknown, unknown>): void {
    for (let key = this.#slot(true); key !== NOTHING; key = this.#slot(true)) map.set(key, this.#value());
  }

  #members(set: Set<unknown>): void {
    for (let key = this.#slot(true); key !== NOTHING; key = this.#slot(true)) set.add(key);
  }

  /** Reads one list of properties with each of `setters`. */
  #errorFields(error: Error, setters: readonly (typeof hide)[]): void {
    for (const set of setters) {
      for (let left = indexOf(this.#input.next()); left > 0; left--) {
        const name = this.#primitive();
        if (typeof name !== "string" || name === "name") {
          throw damaged("an error has a field with an invalid name");
        }
        (ERROR_FIELDS.includes(name) ? hide : set)(error, name, this.#value());
      }
    }
    restoreClass(error);
  }
}

function platformTypeNamed(name: string): ValueType {
  const type = platformType(name);
  if (type !== undefined) return type;
  throw new SerializationError(`Cannot read an instance of "${name}": this runtime has no such class`);
}

function registeredClass(name: string, hasCodec: boolean): ValueType {
  const type = classNamed(name);
  if (type !== undefined && (type.codec !== undefined) === hasCodec) return type;
  throw new SerializationError(
    `Cannot read an instance of "${nameInProgram(name)}": ` +
      (type === undefined
        ? `call registerClass(${
          nameInProgram(name)
        }) in the program, before it submits or reads the task. Python can't read it`
        : `it was written ${
          hasCodec ? "with" : "without"
        } "encode", but the class is registered differently here`),
  );
}

/** Number of codecs whose data is being decoded. */
let nesting = 0;

/** Creates an object from the data of its codec. */
function decodeWith({ name, Class, codec }: ValueType, written: unknown): object {
  if (nesting === NESTING_MAX) throw damaged("its instances of classes are nested too deeply");
  let data = written;
  if (typeof written !== "string") {
    const [body, ...buffers] = listOf(written);
    if (!isBytes(body) || !buffers.every(isBytes)) throw damaged(`the data of "${name}" is not binary`);
    nesting++;
    try {
      data = decodeClone(body, buffers);
    } finally {
      nesting--;
    }
  }
  try {
    const object = codec?.decode(data as never, Class as never);
    if (typeof object === "object" && object !== null) return object;
    throw new TypeError('"decode" returned no object');
  } catch (cause) {
    throw new SerializationError(`Cannot read an instance of "${name}": ${messageOf(cause)}`, "", { cause });
  }
}

function isBytes(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array;
}

/** Resolves the entries of the buffer table, which are inline bytes or frame indexes, to buffers. */
function buffersOf(
  entries: readonly unknown[],
  frames: readonly Uint8Array[],
  take: Take,
): ArrayBufferLike[] {
  let taken = 0;
  return entries.map((entry) => {
    if (entry instanceof Uint8Array) return ownBytes(entry).buffer;
    const index = indexOf(entry);
    // Each frame may be used only once, because every use could cost a copy.
    if (index < taken) throw damaged("the buffer table refers to a frame twice, or out of order");
    taken = index + 1;
    return take(frames[index] ?? missing(`frame ${index}`)).buffer;
  });
}

/** Sets a property. Assignment is much faster than `define`, but would call the setter of `__proto__`. */
function put(object: object, name: string, value: unknown): void {
  if (name in object) define(object, name, value);
  else (object as Record<string, unknown>)[name] = value;
}

function sparseArray(length: number): unknown[] {
  if (length > LENGTH_MAX) throw damaged("the declared length of an array is too large");
  const array: unknown[] = [];
  expectElements(array); // so that setting the length allocates nothing
  array.length = length;
  return array;
}

function makeRegExp(source: string, flags: string, lastIndex: number): RegExp {
  try {
    return Object.assign(new RegExp(source, flags), { lastIndex });
  } catch (cause) {
    throw damaged("a RegExp is not valid in this runtime", cause);
  }
}

function bigintOf(text: string): bigint {
  const digits = text.startsWith("-") ? text.slice(1) : text;
  const isDecimal = digits.length <= DECIMALS_MAX && /^\d+$/.test(digits);
  if (!isDecimal && !/^0x[0-9a-f]+$/.test(digits)) throw damaged("a bigint has invalid digits");
  const value = BigInt(digits);
  return digits === text ? value : -value;
}

/** Creates an empty error. `family` is `"DOMException"` or `"Deno.errors"` if its class is one of those. */
function makeError(name: string, family: unknown): Error {
  if (family === "DOMException") return new DOMException("", name);
  const classes = family === "Deno.errors" ? DENO_ERRORS : ERRORS;
  const Known = Object.hasOwn(classes, name) ? classes[name] : undefined;
  const error = Known === undefined
    ? name === "AggregateError" ? new AggregateError([]) : new Error()
    : new Known();
  if (error.name !== name) hide(error, "name", name);
  return error;
}

/**
 * Restores the class of one of this package's errors from its name and `code`, without a constructor call.
 */
function restoreClass(error: Error): void {
  const own = ownErrorClass(error.name, codeOf(error));
  if (own !== undefined) Object.setPrototypeOf(error, own.prototype);
}

function fromUtf16(bytes: unknown): string {
  if (!(bytes instanceof Uint8Array)) throw damaged("the data of a UTF-16 string is not binary");
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const parts: string[] = [];
  for (let at = 0; at + 1 < bytes.byteLength;) {
    const units: number[] = [];
    for (; at + 1 < bytes.byteLength && units.length < UNITS_AT_ONCE; at += 2) {
      units.push(view.getUint16(at, true));
    }
    parts.push(String.fromCharCode(...units));
  }
  return parts.join("");
}

/** Asserts that a value is a string. It is never coerced: nested arrays can stringify to a huge size. */
function textOf(value: unknown): string {
  if (typeof value !== "string") throw damaged("a string was expected, but another type was found");
  return value;
}

function listOf(value: unknown): readonly unknown[] {
  if (!Array.isArray(value)) throw damaged("a list was expected, but another type was found");
  return value;
}

function numbersOf(value: unknown): readonly unknown[] {
  if (Array.isArray(value) && isNumberList(value)) return value;
  throw damaged("a list of numbers was expected, but another type was found");
}

function numberOf(value: unknown): number {
  if (typeof value !== "number") throw damaged("the time of a Date is not a number");
  return value;
}

function indexOf(value: unknown): number {
  if (typeof value === "number" && Number.isSafeInteger(value) && value >= 0) return value;
  throw damaged("an index or length is not a non-negative integer");
}

function missing(what: string): never {
  throw damaged(`it refers to ${what}, which does not exist`);
}
