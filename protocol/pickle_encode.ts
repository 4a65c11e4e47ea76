/**
 * Writes pickles of protocol 4, which all supported versions of Python read: names, plain values and
 * exceptions.
 *
 * @module
 */

import { joinBytes, ownBytes } from "./payload.ts";
import { PERSISTENT, PyGlobal, PyObject, PyTuple } from "./pickle.ts";
import { encodePythonText } from "./python_text.ts";
import { SerializationError } from "./serialized.ts";

const DEPTH_MAX = 100;

/**
 * Pickles null, booleans, numbers, bigints, strings, `Uint8Array`, arrays, plain objects and Maps (as dict),
 * and the descriptions of `pickle.ts`. An object that occurs again is written once, and is one object in
 * Python, too.
 *
 * @throws {SerializationError} If `value` contains another type.
 */
export function encodePickle(value: unknown): Uint8Array<ArrayBuffer> {
  const out = new ByteWriter();
  out.push(0x80, 4); // PROTO
  new Pickler(out).write(value, 0);
  out.push(0x2e); // STOP
  return out.finish();
}

/** Returns the parts of the pickle of a tuple of bytes objects. The items are among them, not copied. */
export function pickleBytesTuple(items: readonly Uint8Array[]): Uint8Array[] {
  const parts = items.flatMap((item) => {
    const head = new Uint8Array(9);
    head[0] = 0x8e; // BINBYTES8
    new DataView(head.buffer).setBigUint64(1, BigInt(item.byteLength), true);
    return [head, item];
  });
  return [Uint8Array.of(0x80, 4, 0x28), ...parts, Uint8Array.of(0x74, 0x2e)]; // PROTO, MARK; TUPLE, STOP
}

/** Writes the values of one pickle, and knows the objects that are in it already. */
class Pickler {
  readonly #out: ByteWriter;
  /** The objects that were written, and their places in the memo of the reader. */
  readonly #memo = new Map<object, number>();
  /** For each place, the levels that its object has below itself. */
  readonly #heights: number[] = [];
  /** The greatest depth so far in the object that is being written. */
  #deepest = 0;

  constructor(out: ByteWriter) {
    this.#out = out;
  }

  write(value: unknown, depth: number): void {
    const out = this.#out;
    this.#reach(depth);
    switch (typeof value) {
      case "boolean":
        out.push(value ? 0x88 : 0x89);
        return;
      case "number":
        return writeNumber(out, value);
      case "bigint":
        return writeLong(out, value);
      case "string":
        return writeString(out, value);
      case "undefined":
        out.push(0x4e);
        return;
      case "object":
        return value === null ? out.push(0x4e) : this.#once(value, depth);
      default:
        throw new SerializationError(`Cannot write a pickle: a ${typeof value} is no data`);
    }
  }

  /**
   * An object gets its place when it is complete, so one that contains itself is too deep. Its levels count
   * wherever it occurs: Dask walks through values by recursion, and pickles their items one by one.
   */
  #once(value: object, depth: number): void {
    const out = this.#out;
    const place = this.#memo.get(value);
    if (place === undefined) {
      const deepest = this.#deepest;
      this.#deepest = depth;
      this.#object(value, depth + 1);
      this.#memo.set(value, this.#memo.size);
      this.#heights.push(this.#deepest - depth);
      this.#reach(deepest);
      out.push(0x94); // MEMOIZE
    } else {
      this.#reach(depth + (this.#heights[place] ?? 0));
      out.push(0x6a); // LONG_BINGET
      writeUint32(out, place);
    }
  }

  #object(value: object, depth: number): void {
    const out = this.#out;
    if (value instanceof Uint8Array) {
      out.push(0x42); // BINBYTES
      writeUint32(out, value.byteLength);
      out.add(value);
    } else if (Array.isArray(value)) {
      out.push(0x5d, 0x28); // EMPTY_LIST, MARK
      for (const item of value) this.write(item, depth);
      out.push(0x65); // APPENDS
    } else if (value instanceof PyTuple) {
      out.push(0x28); // MARK
      for (const item of value.items) this.write(item, depth);
      out.push(0x74); // TUPLE
    } else if (value instanceof PyGlobal) {
      writeString(out, value.module);
      writeString(out, value.name);
      out.push(0x93); // STACK_GLOBAL
    } else if (value instanceof PyObject && value.callable === PERSISTENT) {
      this.write(value.args[0], depth);
      out.push(0x51); // BINPERSID
    } else if (value instanceof PyObject) {
      this.write(value.callable, depth);
      out.push(0x28); // MARK
      for (const arg of value.args) {
        // Calls copy or unpack their bytes. In the memo, those would stay until the whole pickle is read.
        if (arg instanceof Uint8Array) this.#object(arg, depth + 1);
        else this.write(arg, depth + 1);
      }
      out.push(0x74, 0x52); // TUPLE, REDUCE
      if (value.state !== undefined) {
        this.write(value.state, depth);
        out.push(0x62); // BUILD
      }
    } else {
      out.push(0x7d, 0x28); // EMPTY_DICT, MARK
      const entries = value instanceof Map ? value.entries() : Object.entries(value);
      for (const [key, entry] of entries) {
        this.write(key, depth);
        this.write(entry, depth);
      }
      out.push(0x75); // SETITEMS
    }
  }

  #reach(depth: number): void {
    if (depth > DEPTH_MAX) {
      throw new SerializationError(`Cannot write a pickle: nested deeper than ${DEPTH_MAX}`);
    }
    if (depth > this.#deepest) this.#deepest = depth;
  }
}

/** For all floats: a new buffer takes ten times as long as the rest. */
const floatBytes = new Uint8Array(8);
const floatView = new DataView(floatBytes.buffer);

function writeNumber(out: ByteWriter, value: number): void {
  if (Number.isSafeInteger(value) && !Object.is(value, -0)) {
    if (value >= 0 && value < 0x100) out.push(0x4b, value); // BININT1
    else if (value === (value | 0)) {
      out.push(0x4a); // BININT
      writeUint32(out, value >>> 0);
    } else writeLong(out, BigInt(value));
    return;
  }
  floatView.setFloat64(0, value);
  out.push(0x47); // BINFLOAT
  out.add(floatBytes);
}

function writeLong(out: ByteWriter, value: bigint): void {
  let count = 1;
  while (count < 0xff && BigInt.asIntN(8 * count, value) !== value) count++;
  if (BigInt.asIntN(8 * count, value) !== value) {
    throw new SerializationError("Cannot write a pickle: integer too large");
  }
  out.push(0x8a, count); // LONG1
  for (let i = 0; i < count; i++) out.push(Number((value >> BigInt(8 * i)) & 0xffn));
}

/** Most names are so. `TextEncoder` takes a microsecond for each. */
const SHORT_ASCII = /^[ -~]{0,255}$/;

function writeString(out: ByteWriter, value: string): void {
  if (SHORT_ASCII.test(value)) {
    out.push(0x8c, value.length); // SHORT_BINUNICODE
    for (let i = 0; i < value.length; i++) out.push(value.charCodeAt(i));
    return;
  }
  const bytes = encodePythonText(value);
  if (bytes.length < 0x100) out.push(0x8c, bytes.length); // SHORT_BINUNICODE
  else {
    out.push(0x58); // BINUNICODE
    writeUint32(out, bytes.length);
  }
  out.add(bytes);
}

function writeUint32(out: ByteWriter, value: number): void {
  out.push(value & 0xff, (value >>> 8) & 0xff, (value >>> 16) & 0xff, value >>> 24);
}

/** From this size on, bytes are not collected one by one. */
const CHUNK_BYTES = 1024;
/** So many are collected at most: as numbers they take eight times the room, and arrays have a limit. */
const COLLECTED_MAX = 2 ** 16;

/** The bytes of a pickle, which grow at their end. */
class ByteWriter {
  #chunks: Uint8Array[] = [];
  #last: number[] = [];

  push(...bytes: number[]): void {
    for (const byte of bytes) this.#last.push(byte);
    if (this.#last.length < COLLECTED_MAX) return;
    this.#chunks.push(new Uint8Array(this.#last));
    this.#last = [];
  }

  add(bytes: Uint8Array): void {
    if (bytes.byteLength < CHUNK_BYTES) {
      for (let i = 0; i < bytes.length; i++) this.#last.push(bytes[i] as number);
      return;
    }
    this.#chunks.push(Uint8Array.from(this.#last), bytes);
    this.#last = [];
  }

  finish(): Uint8Array<ArrayBuffer> {
    return ownBytes(joinBytes([...this.#chunks, Uint8Array.from(this.#last)]));
  }
}
