/**
 * Writes pickles of protocol 4, which all supported versions of Python read: names, plain values and
 * exceptions.
 */

import { SHAPE_NAME_LENGTH_MAX, SHAPE_NAMES_MAX } from "../msgpack/plain_data.ts";
import { LONG_STRING_LENGTH, signatureOf } from "../msgpack/long_strings.ts";
import { PERSISTENT, PyGlobal, PyObject, PyTuple } from "./decode.ts";
import { ByteWriter } from "./byte_writer.ts";
import { SerializationError } from "../msgpack/serialized.ts";

const DEPTH_MAX = 100;
/**
 * Field names longer than this are written once and then referred to. This applies only to names that a peer
 * can repeat in very few bytes in the structured-clone format, which would otherwise inflate the pickle.
 */
const SHORT_NAME = 12;

/** A reusable writer; undefined while in use, because a getter could start another pickle. */
let spare: ByteWriter | undefined;

/**
 * Pickles null, booleans, numbers, bigints, strings, `Uint8Array`, arrays, plain objects and Maps (as dict),
 * and the descriptions of `decode.ts`. An object that occurs again is written once, and is one object in
 * Python, too.
 *
 * @throws {SerializationError} If `value` contains another type.
 */
export function encodePickle(value: unknown): Uint8Array<ArrayBuffer> {
  const out = spare ?? new ByteWriter();
  spare = undefined;
  out.byte(0x80); // PROTO
  out.byte(4);
  new Pickler(out).write(value, 0);
  out.byte(0x2e); // STOP
  const pickle = out.finish();
  spare = out;
  return pickle;
}

/** Pickles a tuple of bytes objects as a list of chunks. The items are among the chunks, not copied. */
export function pickleBytesTuple(items: readonly Uint8Array[]): Uint8Array[] {
  const parts = items.flatMap((item) => {
    const head = new Uint8Array(9);
    head[0] = 0x8e; // BINBYTES8
    new DataView(head.buffer).setBigUint64(1, BigInt(item.byteLength), true);
    return [head, item];
  });
  return [Uint8Array.of(0x80, 4, 0x28), ...parts, Uint8Array.of(0x74, 0x2e)]; // PROTO, MARK; TUPLE, STOP
}

/** Writes the values of one pickle, memoizing objects so that each is written once. */
class Pickler {
  readonly #out: ByteWriter;
  /** The memo index of each object written so far. */
  readonly #memo = new Map<object, number>();
  /** Memo indexes of long strings, by their signatures (hashes of a few sampled characters). */
  #strings: Map<number, { readonly text: string; readonly place: number }> | undefined = undefined;
  /** Memo indexes of long field names. */
  #names: Map<string, number> | undefined = undefined;
  /** For each memo index, the number of levels of nesting inside the memoized object. */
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
        out.byte(value ? 0x88 : 0x89);
        return;
      case "number":
        return out.number(value);
      case "bigint":
        return out.long(value);
      case "string":
        return value.length < LONG_STRING_LENGTH ? out.text(value) : this.#longString(value);
      case "undefined":
        out.byte(0x4e);
        return;
      case "object":
        return value === null ? out.byte(0x4e) : this.#once(value, depth);
      default:
        throw new SerializationError(`Cannot write a pickle: a ${typeof value} is not serializable`);
    }
  }

  /**
   * Writes an object, or a reference to it if it was written before. An object is memoized only once it is
   * complete, so a cyclic value fails with the error for too deep nesting. A reference counts with the full
   * depth of its object, because Dask traverses values recursively and pickles their items separately.
   */
  #once(value: object, depth: number): void {
    const out = this.#out;
    const place = this.#memo.get(value);
    if (place === undefined) {
      const deepest = this.#deepest;
      this.#deepest = depth;
      this.#object(value, depth + 1);
      this.#memo.set(value, this.#heights.length);
      this.#heights.push(this.#deepest - depth);
      this.#reach(deepest);
      out.byte(0x94); // MEMOIZE
    } else {
      this.#reach(depth + (this.#heights[place] ?? 0));
      out.wide(0x6a, place); // LONG_BINGET
    }
  }

  /**
   * Writes a long string, or a reference to it if it was written before.
   *
   * A peer can repeat a long string many times in very few bytes, so repeats must be cheap to recognize. For
   * each signature (a sampled hash), this method remembers the latest string instance, even if it equals the
   * previous one. Comparing an instance with itself is instant. To force another full write or comparison,
   * the peer has to send another string of the same length.
   */
  #longString(text: string): void {
    const signature = signatureOf(text);
    this.#strings ??= new Map();
    const known = this.#strings.get(signature);
    this.#strings.set(signature, {
      text,
      place: this.#stringOnce(text, known?.text === text ? known.place : undefined),
    });
  }

  /** Writes a string, or a reference if it has the memo index `place`. Returns its memo index. */
  #stringOnce(text: string, place: number | undefined): number {
    if (place !== undefined) {
      this.#out.wide(0x6a, place); // LONG_BINGET
      return place;
    }
    this.#out.text(text);
    this.#out.byte(0x94); // MEMOIZE
    return this.#heights.push(0) - 1;
  }

  #object(value: object, depth: number): void {
    const out = this.#out;
    if (value instanceof Uint8Array) {
      out.binary(value);
    } else if (Array.isArray(value)) {
      out.byte(0x5d); // EMPTY_LIST
      out.byte(0x28); // MARK
      for (let i = 0; i < value.length; i++) this.write(value[i], depth);
      out.byte(0x65); // APPENDS
    } else if (value instanceof PyTuple) {
      out.byte(0x28); // MARK
      for (const item of value.items) this.write(item, depth);
      out.byte(0x74); // TUPLE
    } else if (value instanceof PyGlobal) {
      out.text(value.module);
      out.text(value.name);
      out.byte(0x93); // STACK_GLOBAL
    } else if (value instanceof PyObject && value.callable === PERSISTENT) {
      this.write(value.args[0], depth);
      out.byte(0x51); // BINPERSID
    } else if (value instanceof PyObject) {
      this.write(value.callable, depth);
      out.byte(0x28); // MARK
      for (const arg of value.args) {
        // Don't memoize bytes that are arguments of a call. The call copies or unpacks them, but Python's
        // memo would keep them in memory until the whole pickle is read.
        if (arg instanceof Uint8Array) this.#object(arg, depth + 1);
        else this.write(arg, depth + 1);
      }
      out.byte(0x74); // TUPLE
      out.byte(0x52); // REDUCE
      if (value.state !== undefined) {
        this.write(value.state, depth);
        out.byte(0x62); // BUILD
      }
    } else {
      out.byte(0x7d); // EMPTY_DICT
      out.byte(0x28); // MARK
      this.#entries(value, depth);
      out.byte(0x75); // SETITEMS
    }
  }

  #entries(value: object, depth: number): void {
    if (value instanceof Map) {
      for (const [key, entry] of value) {
        this.write(key, depth);
        this.write(entry, depth);
      }
      return;
    }
    const names = Object.keys(value);
    const mayBeShape = names.length <= SHAPE_NAMES_MAX;
    for (const name of names) {
      const isKept = mayBeShape && name.length > SHORT_NAME && name.length <= SHAPE_NAME_LENGTH_MAX;
      if (!isKept) this.#out.text(name);
      else (this.#names ??= new Map()).set(name, this.#stringOnce(name, this.#names.get(name)));
      this.write((value as Record<string, unknown>)[name], depth);
    }
  }

  #reach(depth: number): void {
    if (depth > DEPTH_MAX) {
      throw new SerializationError(
        `Cannot write a pickle: the value is nested deeper than ${DEPTH_MAX} levels`,
      );
    }
    if (depth > this.#deepest) this.#deepest = depth;
  }
}
