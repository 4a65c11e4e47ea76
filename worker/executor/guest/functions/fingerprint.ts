/** Describes the contents of captured data, so that a change by a task can be detected. */

import { crc32 } from "node:zlib";
import { isBareArray, isPlainPrototype } from "../../../../protocol/msgpack/plain_data.ts";
import { classWithPrototype } from "../../../../protocol/values/clone/value_types.ts";

/** Precedes the number of an object, and ends the contents of one. No data has these. */
const [OBJECT, END] = [Symbol("object"), Symbol("end")];

/**
 * Returns a list of primitives that is the same for all copies of a value, and changes when the value does. A
 * regular expression's `lastIndex` is not part of it.
 *
 * @param links The functions, packages and inputs that the value may refer to. They are not looked into.
 */
export function fingerprintOf(value: unknown, links: readonly unknown[]): unknown[] {
  const numbers = new Map(links.map((link, index) => [link, index]));
  const objects: object[] = [];
  const print: unknown[] = [];
  const add = (part: unknown): void => { // hot: per value
    if (typeof part !== "function" && (typeof part !== "object" || part === null)) {
      return void print.push(part);
    }
    if (!numbers.has(part)) numbers.set(part, links.length + objects.push(part));
    print.push(OBJECT, numbers.get(part));
  };
  add(value);
  for (const object of objects) { // also visits the objects that are added meanwhile
    addContents(object, add);
    print.push(END);
  }
  return print;
}

function addContents(object: object, add: (part: unknown) => void): void { // hot: per object
  const isPlain = isPlainPrototype(Object.getPrototypeOf(object));
  if (Array.isArray(object)) {
    if (isBareArray(object)) return object.forEach((element) => add(element));
    add(object.length);
  } else if (!isPlain) {
    const codec = classWithPrototype(Object.getPrototypeOf(object))?.codec;
    if (codec !== undefined) return add(codec.encode(object as never));
    if (ArrayBuffer.isView(object) || object instanceof ArrayBuffer) return add(checksumOf(object));
    if (object instanceof Map) object.forEach((entry, key) => (add(key), add(entry)));
    else if (object instanceof Set) object.forEach((member) => add(member));
    else if (object instanceof Date) add(object.getTime());
    else if (object instanceof URL) add(object.href);
    else if (object instanceof Error) add(object.message), add(object.cause);
    else if (object instanceof RegExp) add(String(object));
  }
  for (const key of isPlain ? Object.getOwnPropertyNames(object) : Object.keys(object)) {
    add(key);
    add((object as Readonly<Record<string, unknown>>)[key]);
  }
}

function checksumOf(data: ArrayBufferView | ArrayBuffer): number {
  if (data.byteLength === 0) return 0; // also if it was transferred
  return crc32(
    data instanceof ArrayBuffer
      ? new Uint8Array(data)
      : new Uint8Array(data.buffer, data.byteOffset, data.byteLength),
  );
}

/** Whether two fingerprints are of equal values. */
export function isSamePrint(one: readonly unknown[], other: readonly unknown[]): boolean {
  return one.length === other.length && one.every((part, i) => Object.is(part, other[i]));
}
