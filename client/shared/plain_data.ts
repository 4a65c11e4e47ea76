/** Validates and copies the plain data that clients share through the scheduler. */

import { MARK } from "../../protocol/msgpack/canonical_keys.ts";
import { STRING_BYTES_MAX } from "../../protocol/framing/message.ts";
import { hasHiddenNames, hiddenNames, isBareArray, isMarker } from "../../protocol/msgpack/plain_data.ts";
import { SerializationError, shownPath } from "../../protocol/msgpack/serialized.ts";
import { stepTo } from "../../protocol/values/clone/encode.ts";

/** Data that every client can read, including Python clients. */
export type PlainValue =
  | null
  | boolean
  | number
  | string
  | Uint8Array
  | readonly PlainValue[]
  | { readonly [name: string]: PlainValue };

/**
 * Maximum nesting depth of a shared value. A message may be nested 511 levels deep, and some of those levels
 * are taken by the message itself.
 */
const DEPTH_MAX = 500;

/** The path to a nested value: the root's name, then property names and indices. Only errors format it. */
type Path = (string | number | symbol)[];

/**
 * Validates a value and returns a deep copy. The copy is needed because user code could mutate the original
 * while the request waits for a connection.
 *
 * @param name Name of the value in errors.
 * @throws {SerializationError} If other clients could not read the value, or would read a different one.
 */
export function takePlain(value: unknown, name: string): PlainValue {
  return take(value, [name]);
}

function take(value: unknown, path: Path): PlainValue { // hot: per value
  if (path.length - 1 > DEPTH_MAX) {
    throw refused(path, `it is nested deeper than ${DEPTH_MAX}, or contains itself`);
  }
  if (typeof value === "number" || typeof value === "boolean" || value === null) return value;
  if (typeof value === "string") {
    checkText(value, path);
    return value;
  }
  if (value instanceof Uint8Array) return new Uint8Array(value); // copies only the view, not its whole buffer
  const prototype = typeof value === "object" ? Object.getPrototypeOf(value) as unknown : undefined;
  if (prototype !== Object.prototype && prototype !== Array.prototype) {
    throw refused(path, "other clients can only read plain data and Futures");
  }
  checkNames(value as object, path);
  if (Array.isArray(value)) return value.map((item, index) => takePart(item, path, index));
  const copy: Record<string, PlainValue> = { ...value };
  for (const name of Object.keys(copy)) copy[name] = takePart(copy[name], path, name);
  return copy;
}

function takePart(part: unknown, path: Path, step: string | number): PlainValue { // hot: per value
  path.push(step);
  const copy = take(part, path);
  path.pop();
  return copy;
}

function checkText(text: string, path: Path): void {
  if (!text.isWellFormed()) throw refused(path, "the string has half of a surrogate pair");
  if (text.startsWith(MARK)) {
    throw refused(path, "a string that starts with U+0001 would be mistaken for a key");
  }
  if (text.length <= STRING_BYTES_MAX / 3) return; // a UTF-16 code unit takes at most 3 bytes in UTF-8
  const bytes = new TextEncoder().encode(text).byteLength;
  if (bytes > STRING_BYTES_MAX) {
    throw refused(path, `the string has ${bytes} bytes, and the limit is ${STRING_BYTES_MAX}`);
  }
}

function checkNames(object: object, path: Path): void {
  const [symbol] = Object.getOwnPropertySymbols(object);
  if (symbol !== undefined) throw refused([...path, symbol], "properties with symbol keys would be lost");
  // Fast path: listing the keys of a long array would take longer than everything else.
  if (Array.isArray(object) && isBareArray(object) && !object.includes(undefined)) return;
  const names = Object.keys(object);
  const marker = names.find(isMarker);
  if (marker !== undefined) {
    throw refused([...path, marker], "Dask reserves this property name as a type marker");
  }
  if (!Array.isArray(object)) {
    if (!hasHiddenNames(object, names)) return names.forEach((name) => checkText(name, path));
    throw refused([...path, ...hiddenNames(object).slice(0, 1)], "it is not enumerable, and would be lost");
  }
  const last = names.at(-1); // named properties are listed after the elements
  if (last !== undefined && stepTo(last) !== `[${last}]`) {
    throw refused([...path, last], "named properties of an array would be lost");
  }
  if (names.length < object.length) throw refused(path, "an array with holes would be filled with null");
}

function refused([name, ...steps]: Path, why: string): SerializationError {
  const path = String(name) +
    steps.map((step) => typeof step === "string" ? stepTo(step) : `[${String(step)}]`).join("");
  return new SerializationError(
    `Cannot share ${shownPath(path)}: ${why}. Share a Future of it: client.scatter(value)`,
    path,
  );
}
