/**
 * The format of clones (`docs/decisions/0137-clones-are-streams.md`). `structured_clone.ts` writes it, and
 * `structured_clone_decode.ts` reads it. The family `javascript` has one more: `columns_format.ts`.
 *
 * A body is a series of MessagePack values:
 *
 * 1. The {@linkcode BufferTable}, or nil if there are no buffers.
 * 2. The *slot* of the root.
 * 3. The *contents* of each object, in the order in which slots have made them. So there is no recursion.
 *
 * A boolean, a number or a text is its own slot. Any other slot is nil, a {@linkcode CloneKind}, and its
 * *details*. *Properties* are their number, and two slots for each: name and value.
 *
 * @module
 */

import { SerializationError } from "../msgpack/serialized.ts";

/** What a slot stands for. From `Array` on it makes an object; objects are numbered from 0. */
export const CloneKind = {
  Null: 0,
  Undefined: 1,
  /** A hole in an array, or the end of a `Map` or `Set`. */
  Nothing: 2,
  /** Details: its digits; in hexadecimal, such as `-0xff`, if they are many. */
  BigInt: 3,
  /** A text that is not well-formed. Details: its bytes in UTF-16. */
  Utf16: 4,
  /**
   * Details: a signature (`long_texts.ts`). Stands for the first long text that had it. Names, keys and slots
   * among details neither are of this kind, nor count as that first text.
   */
  SameText: 5,
  /** Details: the number of an object. */
  SameObject: 6,
  /** Details: length. Contents: so many slots, then properties. */
  Array: 7,
  /** An array with many holes. Details: length. Contents: properties, with the elements. */
  Sparse: 8,
  /** An array of numbers. Details: that array. */
  Numbers: 9,
  /**
   * Contents: nil and properties; or its *shape* and a slot for each name. A shape is an array of names where
   * it first occurs, and later its number, from 0.
   */
  Object: 10,
  /** As `Object`, without a prototype. */
  Bare: 11,
  /** Contents: slots of keys and values in turn, then `Nothing`. */
  Map: 12,
  /** Contents: slots of keys, then `Nothing`. */
  Set: 13,
  /** Details: milliseconds. */
  Date: 14,
  /** Details: slot of the source, flags, `lastIndex`. */
  RegExp: 15,
  /** Details: slots of its name and of its family, which may be undefined. Contents: properties. */
  Error: 16,
  /** Details: slot of the primitive. */
  Boxed: 17,
  /** Details: its place among the buffers of the table. */
  Buffer: 18,
  /** Details: name of its class, place of its buffer, length. Its offset is the next one of the table. */
  View: 19,
  /** Only in arguments. Details: its key, and the address of its worker. */
  Actor: 20,
} as const;

/** One of {@linkcode CloneKind}. */
export type CloneKind = typeof CloneKind[keyof typeof CloneKind];

/** Buffers, each as its bytes or as the number of a frame behind the body; and the offset of each view. */
export type BufferTable = readonly [buffers: readonly (Uint8Array | number)[], offsets: readonly number[]];

/** Where an actor lives. */
export interface ActorAddress {
  /** Task that made it. */
  readonly key: string;
  /** Worker that has it. */
  readonly worker: string;
}

/** Returns the address of an object that is about to be sent, if it stands for an actor. */
export type AddressOf = (object: object) => ActorAddress | undefined;

/** Returns the object that stands for an actor in a decoded value. */
export type ActorAt = (address: ActorAddress) => object;

/** Fields of an error that are encoded. */
export const ERROR_FIELDS: readonly string[] = ["message", "stack", "cause", "errors"];

/** Classes of errors that Deno has; other runtimes have none of them. */
export const DENO_ERRORS: Readonly<Record<string, new (message?: string) => Error>> =
  (globalThis as { readonly Deno?: { readonly errors: object } }).Deno?.errors as typeof DENO_ERRORS ?? {};

/** A longer bigint is written in hexadecimal: to read it takes the time of its length, not of its square. */
export const DECIMALS_MAX = 1000;

/** Names of a shape, at most. A few bytes repeat it, and they must not stand for much. */
export const SHAPE_NAMES_MAX = 256;
/** Characters of each, at most. */
export const SHAPE_NAME_LENGTH_MAX = 64;

/** Whether these names can be a shape. */
export function isShape(names: readonly unknown[]): names is readonly string[] {
  return names.length <= SHAPE_NAMES_MAX &&
    names.every((name) =>
      typeof name === "string" && name.length <= SHAPE_NAME_LENGTH_MAX && name.isWellFormed()
    );
}

/** Returns the error for a body that can't be read. */
export function damaged(reason: string, cause?: unknown): SerializationError {
  return new SerializationError(
    `Cannot read a value of the family "javascript": ${reason}`,
    "",
    cause === undefined ? undefined : { cause },
  );
}
