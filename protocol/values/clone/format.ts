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
 * To add a value type, add a {@linkcode CloneKind}, write it in `encode.ts` and read it in
 * `decode.ts`. `protocol/values/python/convert.ts` converts values for Python.
 *
 * @module
 */

import { SerializationError } from "../../msgpack/serialized.ts";

/** The type tag of a slot. The kinds from `Array` on create an object; objects are numbered from 0. */
export const CloneKind = {
  Null: 0,
  Undefined: 1,
  /** A hole in an array, or the end of a `Map` or `Set`. */
  Nothing: 2,
  /** Details: the digits as a string; in hexadecimal, such as `-0xff`, if there are many. */
  BigInt: 3,
  /** A string with lone surrogates. Details: its bytes in UTF-16. */
  Utf16: 4,
  /**
   * A repeated long string. Details: its signature (`protocol/msgpack/long_strings.ts`), which refers to the
   * first long string in the value with that signature. Property names, keys of a `Map` or `Set`, and slots
   * within details are never written with this kind, and are never referred to by it.
   */
  SameString: 5,
  /** A repeated object. Details: the object's number. */
  SameObject: 6,
  /** Details: length. Contents: one slot per element, then properties. */
  Array: 7,
  /** An array with many holes. Details: length. Contents: properties, including the elements. */
  Sparse: 8,
  /** An array of numbers. Details: that array. */
  Numbers: 9,
  /**
   * Contents: nil and properties; or the object's *shape* and a slot for each name. A shape is written as an
   * array of names the first time, and afterwards as its number, counted from 0.
   */
  Object: 10,
  /** Like `Object`, with a null prototype. */
  Bare: 11,
  /** Contents: alternating slots of keys and values, then `Nothing`. */
  Map: 12,
  /** Contents: slots of keys, then `Nothing`. */
  Set: 13,
  /** Details: milliseconds since the epoch. */
  Date: 14,
  /** Details: slot of the source, flags, `lastIndex`. */
  RegExp: 15,
  /** Details: slots of the error's name and of its family, which may be undefined. Contents: properties. */
  Error: 16,
  /** Details: slot of the primitive. */
  Boxed: 17,
  /** An `ArrayBuffer`. Details: its index in the buffer table. */
  Buffer: 18,
  /** A typed array or `DataView`. Details: class name, buffer index, length. The table has its offset. */
  View: 19,
  /** An actor handle, only in arguments. Details: the actor's key, and the address of its worker. */
  Actor: 20,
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

/** Fields of an error that are encoded. */
export const ERROR_FIELDS: readonly string[] = ["message", "stack", "cause", "errors"];

/** Deno's error classes (`Deno.errors`); empty in other runtimes. */
export const DENO_ERRORS: Readonly<Record<string, new (message?: string) => Error>> =
  (globalThis as { readonly Deno?: { readonly errors: object } }).Deno?.errors as typeof DENO_ERRORS ?? {};

/**
 * Maximum number of digits of a bigint that is written in decimal. Longer bigints are written in hexadecimal,
 * because parsing decimal takes quadratic time.
 */
export const DECIMALS_MAX = 1000;

/** Returns the error for a body that can't be read. */
export function damaged(reason: string, cause?: unknown): SerializationError {
  return new SerializationError(
    `Cannot read a value of the family "javascript": ${reason}`,
    "",
    cause === undefined ? undefined : { cause },
  );
}
