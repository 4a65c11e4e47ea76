/**
 * The binary format of *clones*: values encoded with the semantics of structured clone. `encode.ts`
 * writes it, and `decode.ts` reads it. The serializer family `javascript` has one other
 * format, `protocol/values/columns/format.ts`.
 *
 * A body is a series of MessagePack values:
 *
 * 1. The {@linkcode BufferTable}, or nil if there are no buffers.
 * 2. The *slot* of the root value.
 * 3. The *contents* of each object, in the order in which slots created them. This avoids recursion.
 *
 * A boolean, number or string is its own slot. Any other slot is nil, then a {@linkcode CloneKind}, then the
 * *details* of that kind. *Properties* are written as their count, then two slots for each: name and value.
 *
 * To add a value type, add a row to the table in `value_types.ts`. `protocol/values/python/convert.ts`
 * converts values for Python.
 */

import { SerializationError } from "../../msgpack/serialized.ts";

/**
 * The type tag of an encoded value. In the comments below, *details* are the data that directly follow the
 * tag, and *contents* are written later. The kinds from `Array` on create an object; objects are numbered
 * from 0.
 */
export const CloneKind = {
  Null: 0,
  Undefined: 1,
  /** A hole in an array, or the end of a `Map` or `Set`. */
  Nothing: 2,
  /**
   * A bigint. The tag is followed by its digits as a string; in hexadecimal, such as `-0xff`, if there are
   * many.
   */
  BigInt: 3,
  /** A string with lone surrogates. Details: its bytes in UTF-16. */
  Utf16: 4,
  /**
   * A repeated long string. The tag is followed by its signature (a sampled hash, see
   * `protocol/msgpack/long_strings.ts`), and stands for the first long string in the value with that
   * signature. Property names, keys of a `Map` or `Set`, and strings in the data after a tag never take part
   * in this deduplication.
   */
  SameString: 5,
  /** A repeated object. Details: the object's number. */
  SameObject: 6,
  /**
   * An array. The tag is followed by its length. Its contents are the elements, then any named properties.
   */
  Array: 7,
  /** An array with many holes. The tag is followed by its length. Its elements are written as properties. */
  Sparse: 8,
  /** An array of only numbers. The tag is followed by a MessagePack array of them. */
  Numbers: 9,
  /**
   * A plain object. Its contents are either nil and then its properties, or its *shape* (list of field names)
   * and then one value per name. A shape is written as an array of names the first time, and afterwards as
   * its number, counted from 0.
   */
  Object: 10,
  /** Like `Object`, with a null prototype. */
  Bare: 11,
  /** A `Map`. Its contents are alternating keys and values, ended by `Nothing`. */
  Map: 12,
  /** A `Set`. Its contents are the members, ended by `Nothing`. */
  Set: 13,
  /** A `Date`. The tag is followed by its milliseconds since the epoch. */
  Date: 14,
  /** A regular expression. The tag is followed by its source, its flags and its `lastIndex`. */
  RegExp: 15,
  /**
   * An error. The tag is followed by its name, then by `"DOMException"` or `"Deno.errors"` if its class is
   * one of those, else by undefined. Its contents are {@linkcode ERROR_FIELDS} and its enumerable properties.
   */
  Error: 16,
  /** A boxed primitive, such as `new Number(1)`. The tag is followed by the primitive. */
  Boxed: 17,
  /** An `ArrayBuffer`. Details: its index in the buffer table. */
  Buffer: 18,
  /**
   * A typed array or `DataView`. The tag is followed by its class name, buffer index and length. Its byte
   * offset is in the buffer table.
   */
  View: 19,
  /** An actor handle, only in arguments. Details: the actor's key, and the address of its worker. */
  Actor: 20,
  /**
   * A function, Future or actor among the values of a closure, and only there. Details: its index in the
   * closure's list of links. Its contents are one slot: the variables that it captures, or undefined.
   */
  Link: 21,
  /**
   * An instance of one of the platform's classes in `value_types.ts`. Details: the name of the class, then
   * its *data*: a string, or a list with the body and the buffers of another clone.
   */
  Platform: 22,
  /** An instance of a registered class. Details: the name of the class. Its contents are its properties. */
  Instance: 23,
  /** An instance of a registered class with a codec. Details: as for `Platform`. */
  Encoded: 24,
  /**
   * A plain object with properties that are not enumerable. Details: whether its prototype is null. Its
   * contents are the enumerable properties, then the others.
   */
  Hidden: 25,
  /** Like `Error`, followed by a second list: its other properties, which are not enumerable. */
  HiddenError: 26,
} as const;

/** One of {@linkcode CloneKind}. */
export type CloneKind = typeof CloneKind[keyof typeof CloneKind];

/**
 * The buffer table of a clone. `buffers` has each buffer of the value, either as its bytes or as the index of
 * a frame after the body. `offsets` has the byte offset of each view.
 */
export type BufferTable = readonly [buffers: readonly (Uint8Array | number)[], offsets: readonly number[]];

/** Where an actor lives. */
export interface ActorAddress {
  /** Key of the task that created the actor. */
  readonly key: string;
  /** Address of the worker that hosts the actor. */
  readonly worker: string;
}

/** Returns the actor's address if an object being serialized is an actor handle. */
export type AddressOf = (object: object) => ActorAddress | undefined;

/** Creates the handle for an actor in a decoded value. */
export type ActorAt = (address: ActorAddress) => object;

/** An object that a closure sends outside of its data, with the variables that it captures. */
export interface Link {
  readonly index: number;
  readonly captures?: object | undefined;
}

/** Why an object must not be among the values of a closure, and what to do instead. */
export interface Rejection {
  readonly why: string;
  readonly whatToDo: string;
}

/** What an encoder may write. Without its option, an actor or a link is rejected. */
export interface EncodeOptions {
  /** Whether the types of `value_types.ts` are rejected, which not every reader knows. Default: false. */
  readonly isBasic?: boolean;
  /** Recognizes actor handles. */
  readonly addressOf?: AddressOf | undefined;
  /** Recognizes the functions and objects that a closure sends outside of its data. Called once for each. */
  readonly linkOf?: (object: object) => Link | Rejection | undefined;
  /** Receives all objects of the value, by their numbers. */
  readonly onObjects?: (objects: readonly object[]) => void;
}

/** What a decoder may read besides data. Default for each: such objects are rejected. */
export interface DecodeOptions {
  /** Creates actor handles. */
  readonly actorAt?: ActorAt | undefined;
  /** Receives all objects of the value, by their numbers. */
  readonly onObjects?: (objects: readonly object[]) => void;
  /** Resolves the links of a closure. */
  readonly links?: {
    /** Returns the function or object with this index. */
    at(index: number): object;
    /** Receives the variables that a function captures. They are complete once decoding has finished. */
    capture(fn: object, variables: unknown): void;
  };
}

/** The standard fields of an error, apart from `name`. They are decoded as not enumerable. */
export const ERROR_FIELDS: readonly string[] = ["message", "stack", "cause", "errors"];

/** Deno's error classes (`Deno.errors`); empty in other runtimes. */
export const DENO_ERRORS: Readonly<Record<string, new (message?: string) => Error>> =
  (globalThis as { readonly Deno?: { readonly errors: object } }).Deno?.errors as typeof DENO_ERRORS ?? {};

/**
 * Maximum number of digits of a bigint that is written in decimal. Longer bigints are written in hexadecimal,
 * because parsing decimal takes quadratic time.
 */
export const DECIMALS_MAX = 1000;

/** Maximum number of clones that are nested in each other, as the data of codecs. */
export const NESTING_MAX = 100;

/** Returns the error for a body that can't be read. */
export function damaged(reason: string, cause?: unknown): SerializationError {
  return new SerializationError(
    `Cannot read a value of the family "javascript": ${reason}`,
    "",
    cause === undefined ? undefined : { cause },
  );
}
