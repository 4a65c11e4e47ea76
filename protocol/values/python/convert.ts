/**
 * Converts values that Python pickled to plain JavaScript values, and plain values to what can be pickled.
 */

import { nameOn } from "../../../internal/v8/non_index_properties.ts";
import { rawKey } from "../../msgpack/canonical_keys.ts";
import { putSpecialKey, type Rare } from "../../msgpack/containers.ts";
import { isBareArray, isPlainPrototype } from "../../msgpack/plain_data.ts";
import { ownBytes } from "../../framing/payload_shards.ts";
import { dtypeOf, numpyValue } from "./numpy.ts";
import { dateValue } from "./dates.ts";
import { KeyEquality } from "./key_equality.ts";
import { PyGlobal, PyObject, PyTuple } from "../../pickle/decode.ts";
import { SerializationError, shownPath } from "../../msgpack/serialized.ts";
import { isBuiltinView, isNodeBuffer, stepTo, viewName } from "../clone/encode.ts";
import { adviceFor, POOL } from "../clone/error_hints.ts";
import { isWide, wideRecords } from "../../msgpack/wide_records.ts";
import { spansPool } from "../../../internal/buffer_pool.ts";

const DEPTH_MAX = 500;

/**
 * Converts a decoded pickle: tuples become arrays; dicts become plain objects if all keys are strings.
 *
 * @param pickleBytes Size of the pickle and its buffers. At most this many items are converted, because
 * each item takes at least one byte of a pickle.
 * @param known Converts additional classes. Default: none.
 * @throws {SerializationError} If it contains anything but Python's simple builtins; the message names the
 * class.
 */
export function plainFromPython(value: unknown, pickleBytes = Infinity, known?: KnownObjects): unknown {
  return new Converter(pickleBytes, known).convert(value, 0);
}

/**
 * Converts a Python object, given the name of its class and its constructor arguments; returns undefined for
 * unknown classes.
 */
export type KnownObjects = (name: string, args: readonly unknown[]) => unknown;

/** Returns `module.name` of the class or function of `value`, for messages. */
export function pythonNameOf(value: unknown): string {
  let named = value;
  for (let depth = 0; named instanceof PyObject && depth < DEPTH_MAX; depth++) named = named.callable;
  return named instanceof PyGlobal ? named.path : "object";
}

class Converter {
  /** Results by converted object, because a pickle can refer to an object many times. */
  readonly #done = new Map<object, unknown>();
  /** Number of items that may still be converted. */
  #left: number;

  readonly #known: KnownObjects | undefined;

  constructor(most: number, known: KnownObjects | undefined) {
    this.#left = most;
    this.#known = known;
  }

  convert(value: unknown, depth: number): unknown {
    if (typeof value !== "object" || value === null) return value;
    if (depth > DEPTH_MAX) {
      throw new SerializationError(
        `Cannot read a pickle: the value is nested deeper than ${DEPTH_MAX} levels`,
      );
    }
    const known = this.#done.get(value);
    if (known !== undefined) return known;
    if (value instanceof Uint8Array) return this.#keep(value, ownBytes(value));
    if (Array.isArray(value)) return this.#list(value, value, depth);
    if (value instanceof PyTuple) return this.#list(value, value.items, depth);
    if (value instanceof Map) return this.#dict(value, depth);
    if (value instanceof Set) return this.#set(value, value, depth);
    const called = value instanceof PyObject ? this.#call(value, depth) : undefined;
    if (called !== undefined) return this.#keep(value, called);
    throw new SerializationError(
      `Cannot read a value of Python's class "${
        pythonNameOf(value)
      }": only None, bool, int, float, str, bytes, list, ` +
        `tuple, dict, set, dates and one-dimensional numpy arrays can be read here; convert it in the task that makes it`,
    );
  }

  #keep<T>(value: object, converted: T): T {
    this.#done.set(value, converted);
    return converted;
  }

  #count(items: number): void {
    if ((this.#left -= items) < 0) {
      throw new SerializationError("Cannot read a pickle: repeated references expand beyond the size limit");
    }
  }

  #list(value: object, items: readonly unknown[], depth: number): unknown[] {
    this.#count(items.length);
    const list = this.#keep<unknown[]>(value, []);
    for (const item of items) list.push(this.convert(item, depth + 1));
    return list;
  }

  #set(value: object, items: Iterable<unknown> & { readonly size: number }, depth: number): Set<unknown> {
    this.#count(items.size);
    const set = this.#keep(value, new Set<unknown>());
    for (const item of items) set.add(this.convert(item, depth + 1));
    return set;
  }

  #dict(value: ReadonlyMap<unknown, unknown>, depth: number): unknown {
    this.#count(value.size);
    let isRecord = true;
    for (const key of value.keys()) if (typeof key !== "string") isRecord = false;
    if (!isRecord) {
      const map = this.#keep(value, new Map<unknown, unknown>());
      for (const [key, entry] of value) {
        map.set(this.convert(key, depth + 1), this.convert(entry, depth + 1));
      }
      return map;
    }
    if (isWide(value.size)) wideRecords.expect([...value.keys()] as string[]);
    const record: Record<string, unknown> = this.#keep(value, {});
    let rare: Rare = 0;
    for (const [key, entry] of value) {
      rare = putSpecialKey(record, String(key), this.convert(entry, depth + 1), rare);
    }
    return record;
  }

  /** Converts builtins that older protocols write as calls. */
  #call(object: PyObject, depth: number): unknown {
    const [first] = object.args;
    switch (pythonNameOf(object)) {
      case "builtins.bytearray":
      case "builtins.bytes":
      case "__builtin__.bytearray":
        return object.args.length === 0 ? new Uint8Array(0) : this.convert(first, depth + 1);
      case "_codecs.encode":
        if (typeof first !== "string") return undefined;
        this.#count(first.length);
        return Uint8Array.from(first, (c) => c.charCodeAt(0));
      case "builtins.set":
      case "builtins.frozenset":
      case "__builtin__.set":
      case "__builtin__.frozenset":
        return Array.isArray(first) ? this.#set(object, new Set(first), depth + 1) : undefined;
      default:
        return this.#known?.(pythonNameOf(object), object.args) ??
          this.#numpy(object) ??
          dateValue(pythonNameOf(object), object.args);
    }
  }

  #numpy(object: PyObject): unknown {
    const value = numpyValue(pythonNameOf(object), object);
    if (ArrayBuffer.isView(value)) this.#count(value.byteLength); // many arrays could copy the same bytes
    return value;
  }
}

/**
 * Maximum number of array holes in a value, in addition to one hole per real element. A hole takes no memory
 * in JavaScript, but becomes a `None` in the pickle.
 */
const HOLES_MAX = 2 ** 20;
/**
 * Maximum number of tuple items that Python must hash repeatedly, because the same tuple occurs in several
 * dict keys or set members. Python hashes this many in under a second.
 */
const REPEATED_ITEMS_MAX = 2 ** 25;

const SET = new PyGlobal("builtins", "set");
const DATETIME = new PyGlobal("datetime", "datetime.fromisoformat");
const BYTEARRAY = new PyGlobal("builtins", "bytearray");
const FROM_BUFFER = new PyGlobal("numpy", "frombuffer");

/** All that the pickle of a converted value calls. None of them runs code, whatever its arguments. */
export const PLAIN_CONSTRUCTORS: readonly PyGlobal[] = [SET, DATETIME, BYTEARRAY, FROM_BUFFER];

/**
 * Converts `value` to what `encodePickle` accepts: plain data, `Uint8Array` as bytes, other typed arrays as
 * numpy arrays, `Map` as dict, `Set` as set, `Date` as a UTC datetime. Descriptions of Python objects are
 * left unchanged. An object that occurs repeatedly is converted once.
 *
 * @param path Name of the value in errors.
 * @throws {SerializationError} If Python has no equivalent of a part; the error has its path.
 */
export function valueForPython(value: unknown, path: string): unknown {
  return new ForPython(path).convert(value);
}

class ForPython {
  /** Results by converted object; null while its conversion is in progress. */
  readonly #done = new Map<object, unknown>();
  /**
   * For each array that was converted to a tuple: the tuple and its total number of items, including nested
   * ones; null while the conversion is in progress.
   */
  #tuples: Map<object, { readonly tuple: PyTuple; readonly items: number } | null> | undefined = undefined;
  /** Number of tuple items that Python will hash: in total, and only in tuples that occurred before. */
  #items = 0;
  #repeatedItems = 0;
  #holes = 0;
  #equality: KeyEquality | undefined = undefined;
  readonly #name: string;
  /** The indexes and names that lead to the current part. They are formatted as a path only for an error. */
  readonly #steps: (number | string)[] = [];

  constructor(name: string) {
    this.#name = name;
  }

  convert(value: unknown): unknown { // hot: per value
    if (this.#steps.length > DEPTH_MAX) {
      throw this.#refusal(`is nested deeper than ${DEPTH_MAX}`);
    }
    if (typeof value === "function" || typeof value === "symbol") throw this.#refusal(`is a ${typeof value}`);
    if (typeof value !== "object" || value === null || value instanceof PyObject) return value;
    let converted = this.#done.get(value);
    if (converted === null) throw this.#refusal("contains itself");
    if (converted === undefined) {
      this.#done.set(value, null);
      this.#done.set(value, converted = this.#object(value));
    }
    return converted;
  }

  #inside(part: unknown, step: number | string): unknown {
    this.#steps.push(step);
    const converted = this.convert(part);
    this.#steps.pop();
    return converted;
  }

  #object(value: object): unknown {
    if (ArrayBuffer.isView(value)) return this.#view(value);
    if (hasExtraProperties(value)) {
      throw this.#refusal("has properties besides its elements, or has symbols as property names");
    }
    const prototype = Object.getPrototypeOf(value) as object | null;
    if (Array.isArray(value)) {
      if (!Array.isArray(prototype)) throw this.#refusal("is an instance of a class");
      this.#countHoles(value);
      const list = new Array<unknown>(value.length);
      for (let i = 0; i < list.length; i++) list[i] = this.#inside(value[i], i);
      return list;
    }
    if (value instanceof Map) {
      const keys = this.#keys([...value.keys()]);
      return new Map(Array.from(value.values(), (entry, i) => [keys[i], this.#inside(entry, i)]));
    }
    if (value instanceof Set) return new PyObject(SET, [this.#keys([...value])]);
    if (value instanceof Date && !Number.isNaN(value.getTime())) {
      const year = value.getUTCFullYear();
      if (year < 1 || year > 9999) throw this.#refusal("is a Date outside of the years 1 to 9999");
      return new PyObject(DATETIME, [value.toISOString().replace("Z", "+00:00")]);
    }
    if (!isPlainPrototype(prototype)) {
      const advice = adviceFor(value);
      throw this.#refusal(`is an instance of a class${advice === undefined ? "" : ` (${advice})`}`);
    }
    const record: Record<string, unknown> = { ...value }; // spread, so that `__proto__` is an ordinary name
    for (const name of Object.keys(record)) record[name] = this.#inside(record[name], name);
    return record;
  }

  /** Converts the keys of a `Map` or the members of a `Set`, unless Python would lose one of them. */
  #keys(keys: readonly unknown[]): unknown[] {
    const converted = keys.map((key, i) => this.#hashable(key, i));
    const duplicate = (this.#equality ??= new KeyEquality()).firstDuplicate(keys);
    if (duplicate === -1) return converted;
    this.#steps.push(duplicate);
    throw this.#refusal(
      "and an earlier Map key or Set member are equal in Python, which would keep only one",
    );
  }

  /** Converts a dict key or set member. Python needs hashable values there, so arrays become tuples. */
  #hashable(value: unknown, index: number): unknown {
    this.#steps.push(index);
    let converted: unknown;
    if (Array.isArray(value) && this.#steps.length <= DEPTH_MAX) {
      converted = this.#tuple(value);
    } else if (value instanceof Date || value instanceof Uint8Array) converted = this.convert(value);
    else if (typeof value !== "object" || value === null) converted = this.convert(value);
    else throw this.#refusal("is an object that Python can't hash, so it can't be a Set member or a Map key");
    this.#steps.pop();
    return converted;
  }

  #tuple(array: readonly unknown[]): PyTuple {
    this.#tuples ??= new Map();
    const known = this.#tuples.get(array);
    if (known === null) throw this.#refusal("contains itself");
    if (known !== undefined) {
      this.#items += known.items;
      if ((this.#repeatedItems += known.items) > REPEATED_ITEMS_MAX) {
        throw this.#refusal("is repeated too often in Map keys or Set members");
      }
      return known.tuple;
    }
    this.#countHoles(array);
    this.#tuples.set(array, null);
    const before = this.#items;
    const tuple = new PyTuple(Array.from(array, (item, i) => this.#hashable(item, i)));
    this.#items += array.length;
    this.#tuples.set(array, { tuple, items: this.#items - before });
    return tuple;
  }

  #countHoles(array: readonly unknown[]): void {
    if (!array.includes(undefined)) return;
    const elements = Object.values(array).length;
    this.#holes += Math.max(0, array.length - 2 * elements);
    if (this.#holes > HOLES_MAX) throw this.#refusal("has too many holes, each of which would be a None");
  }

  #view(view: ArrayBufferView): unknown {
    if (nameOn(view) !== undefined) throw this.#refusal("has properties besides its elements");
    if (spansPool(view)) throw this.#refusal(POOL.why, POOL.whatToDo);
    const name = isBuiltinView(view) || isNodeBuffer(view) ? viewName(view) : "";
    const bytes = new Uint8Array(view.buffer, view.byteOffset, view.byteLength);
    if (name === "Uint8Array") return bytes;
    const dtype = dtypeOf(name);
    if (dtype === undefined) {
      throw this.#refusal("is a DataView or a kind of typed array that numpy has no type for");
    }
    // Use a `bytearray`, because a numpy array that is created from `bytes` is read-only.
    return new PyObject(FROM_BUFFER, [new PyObject(BYTEARRAY, [bytes]), dtype]);
  }

  #refusal(
    why: string,
    advice = "plain data, Date, Map, Set and typed arrays can be passed",
  ): SerializationError {
    const path = this.#name +
      this.#steps.map((step) => typeof step === "number" ? `[${step}]` : `.${step}`).join("");
    return new SerializationError(
      `Cannot pass "${shownPath(path)}" to Python: it ${why}; ${advice}`,
      path,
    );
  }
}

/**
 * Whether an object has properties that Python would lose: symbols, or names on an array, Map, Set or Date.
 */
function hasExtraProperties(value: object): boolean {
  const isContainer = value instanceof Map || value instanceof Set || value instanceof Date;
  if (isContainer && Object.keys(value).length > 0) return true;
  if (Array.isArray(value)) {
    // Listing the keys of a long array is slow, so skip it if the array has only its elements. That quick
    // check is unreliable for arrays with holes, so their keys are always listed.
    const isDense = isBareArray(value) && !value.includes(undefined);
    const last = isDense ? undefined : Object.keys(value).at(-1); // names are listed after indexes
    if (last !== undefined && stepTo(last) !== `[${last}]`) return true;
  } else if (!isContainer && !isPlainPrototype(Object.getPrototypeOf(value) as object | null)) return false;
  return Object.getOwnPropertySymbols(value).length > 0;
}

/** Converts a canonical key to its Python form, which may be a tuple. */
export function pythonKey(key: string): unknown {
  return tupled(rawKey(key));
}

function tupled(raw: unknown): unknown {
  return Array.isArray(raw) ? new PyTuple(raw.map(tupled)) : raw;
}
