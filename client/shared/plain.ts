/**
 * Plain data, which programs share by the scheduler.
 *
 * @module
 */

import { MARK } from "../../protocol/keys.ts";
import { TEXT_BYTES } from "../../protocol/message.ts";
import { isMarker } from "../../protocol/plain_data.ts";
import { SerializationError, shownPath } from "../../protocol/serialized.ts";
import { stepTo } from "../../protocol/structured_clone.ts";

/** What every program can read, in Python, too. */
export type PlainValue =
  | null
  | boolean
  | number
  | string
  | Uint8Array
  | readonly PlainValue[]
  | { readonly [name: string]: PlainValue };

/** Maximum nesting: a message can have 511, of which its own fields need some. */
const DEPTH_MAX = 500;

/**
 * Throws if others could not read a value, or would read another one.
 *
 * @param path Name of the value in errors.
 */
export function checkPlain(value: unknown, path: string, depth = 0): void {
  if (depth > DEPTH_MAX) throw refused(path, `it is nested deeper than ${DEPTH_MAX}, or contains itself`);
  if (value === null || value instanceof Uint8Array) return;
  if (typeof value === "string") return checkText(value, path);
  if (typeof value === "boolean" || typeof value === "number") return;
  const prototype = typeof value === "object" ? Object.getPrototypeOf(value) as unknown : undefined;
  if (prototype !== Object.prototype && prototype !== Array.prototype) {
    throw refused(path, "others can read plain values and Futures alone");
  }
  checkNames(value as object, path);
  for (const [name, item] of Object.entries(value as object)) {
    checkPlain(item, path + stepTo(name), depth + 1);
  }
}

/**
 * Checks a value, and returns a copy: a request may wait for a link, and the program goes on meanwhile.
 *
 * @param path Name of the value in errors.
 */
export function takePlain(value: unknown, path: string): PlainValue {
  checkPlain(value, path);
  return copyOf(value as PlainValue);
}

/** Not `structuredClone`, which copies the whole buffer of which some bytes are a part. */
function copyOf(value: PlainValue): PlainValue {
  if (typeof value !== "object" || value === null) return value;
  if (value instanceof Uint8Array) return new Uint8Array(value);
  if (Array.isArray(value)) return value.map(copyOf);
  return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, copyOf(item)]));
}

function checkText(text: string, path: string): void {
  if (!text.isWellFormed()) throw refused(path, "the text has half of a surrogate pair");
  if (text.startsWith(MARK)) throw refused(path, "a text that begins with U+0001 would be taken for a key");
  if (text.length <= TEXT_BYTES / 3) return; // no character has more bytes in UTF-8
  const bytes = new TextEncoder().encode(text).byteLength;
  if (bytes > TEXT_BYTES) {
    throw refused(path, `the text has ${bytes} bytes, and at most ${TEXT_BYTES} are taken`);
  }
}

function checkNames(object: object, path: string): void {
  const [symbol] = Object.getOwnPropertySymbols(object);
  if (symbol !== undefined) throw refused(`${path}[${String(symbol)}]`, "names that are symbols get lost");
  const names = Object.keys(object);
  const marker = names.find(isMarker);
  if (marker !== undefined) throw refused(path + stepTo(marker), "by this name Dask marks what is no object");
  if (!Array.isArray(object)) return names.forEach((name) => checkText(name, path));
  const last = names.at(-1); // properties stand behind the elements
  if (last !== undefined && stepTo(last) !== `[${last}]`) {
    throw refused(path + stepTo(last), "properties of an array that are no elements get lost");
  }
  if (names.length < object.length) throw refused(path, "an array with holes would be filled with null");
}

function refused(path: string, why: string): SerializationError {
  return new SerializationError(
    `Cannot share ${shownPath(path)}: ${why}. Share a Future of it: client.scatter(value)`,
    path,
  );
}
