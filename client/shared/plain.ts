/**
 * Plain data, which programs share by the scheduler.
 *
 * @module
 */

import { MARK } from "../../protocol/msgpack/keys.ts";
import { TEXT_BYTES } from "../../protocol/framing/message.ts";
import { isBareArray, isMarker } from "../../protocol/msgpack/plain_data.ts";
import { SerializationError, shownPath } from "../../protocol/msgpack/serialized.ts";
import { stepTo } from "../../protocol/values/structured_clone.ts";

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

/** The way to a part: the name of the whole value, then names and indices. Only an error needs its text. */
type Path = (string | number | symbol)[];

/**
 * Checks a value, and returns a copy: a request may wait for a link, and the program goes on meanwhile.
 *
 * @param name Name of the value in errors.
 * @throws {SerializationError} If others could not read it, or would read another one.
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
  if (value instanceof Uint8Array) return new Uint8Array(value); // only these bytes of its buffer
  const prototype = typeof value === "object" ? Object.getPrototypeOf(value) as unknown : undefined;
  if (prototype !== Object.prototype && prototype !== Array.prototype) {
    throw refused(path, "others can read plain values and Futures alone");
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
  if (!text.isWellFormed()) throw refused(path, "the text has half of a surrogate pair");
  if (text.startsWith(MARK)) throw refused(path, "a text that begins with U+0001 would be taken for a key");
  if (text.length <= TEXT_BYTES / 3) return; // no character has more bytes in UTF-8
  const bytes = new TextEncoder().encode(text).byteLength;
  if (bytes > TEXT_BYTES) {
    throw refused(path, `the text has ${bytes} bytes, and at most ${TEXT_BYTES} are taken`);
  }
}

function checkNames(object: object, path: Path): void {
  const [symbol] = Object.getOwnPropertySymbols(object);
  if (symbol !== undefined) throw refused([...path, symbol], "names that are symbols get lost");
  // To list the keys of a long array takes longer than all else.
  if (Array.isArray(object) && isBareArray(object) && !object.includes(undefined)) return;
  const names = Object.keys(object);
  const marker = names.find(isMarker);
  if (marker !== undefined) throw refused([...path, marker], "by this name Dask marks what is no object");
  if (!Array.isArray(object)) return names.forEach((name) => checkText(name, path));
  const last = names.at(-1); // properties stand behind the elements
  if (last !== undefined && stepTo(last) !== `[${last}]`) {
    throw refused([...path, last], "properties of an array that are no elements get lost");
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
