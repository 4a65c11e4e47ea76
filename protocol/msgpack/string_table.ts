/**
 * A per-batch string table for repeated strings, such as task keys, which occur three or more times in a
 * graph. Between peers that support compact forms, the first occurrence gets a number, and later ones are
 * written as that number. The receiver then allocates the string only once.
 */

import { codeAt } from "../../internal/char_code_at.ts";
import { MsgpackError } from "./error.ts";
import { writeAscii } from "./short_utf8.ts";

/** Tag of a string that gets the next number in the table. A length byte follows, then ASCII. */
export const TABLE_STRING = 0xc7;
/** Tag of a reference to a string in the table. Its number follows in four bytes. */
export const TABLE_REFERENCE = 0xd6;
/**
 * Minimum length of a string in the table. Shorter strings are cheap to write in full, and the decoder
 * usually finds them in its string cache.
 */
const TABLE_LENGTH_MIN = 32;
/** Maximum length of a string in the table, which bounds how far references can expand a message. */
export const TABLE_LENGTH_MAX = 64;

/** Initial number of hash slots, small enough for the CPU cache. */
const FEW_SLOTS = 1024;
/**
 * Minimum number of hash slots per string. With fewer slots, more strings would be evicted by collisions and
 * have to be written in full again.
 */
const SLOTS_PER_STRING = 4;
/** Number of trailing characters that are hashed. Task keys differ in the token at their end. */
const HASHED = 6;

/**
 * The encoder's string table for the current batch. It is direct-mapped, so a lookup always takes one step; a
 * string that is evicted from its slot is written in full again.
 */
export class StringTableWriter {
  readonly #fewSlots = new Int32Array(FEW_SLOTS);
  /**
   * For each hash slot, the number of the latest string with that hash. Stale entries are harmless, because a
   * lookup also compares the string.
   */
  #slots = this.#fewSlots;
  /** The strings, indexed by their number. */
  #strings: string[] = [];
  #repeatedBytes = 0;

  /** Number of strings in the table. */
  get size(): number {
    return this.#strings.length;
  }

  /** Total bytes of the strings that were replaced by references. */
  get repeatedBytes(): number {
    return this.#repeatedBytes;
  }

  /**
   * Writes a reference to `text`, or writes `text` and adds it to the table. Returns the position after it,
   * or `at` if the string is not eligible. `bytes` must have space for the string plus two bytes.
   */
  write(text: string, bytes: Uint8Array, at: number): number { // hot: per string
    const { length } = text;
    if (length < TABLE_LENGTH_MIN || length > TABLE_LENGTH_MAX) return at;
    const strings = this.#strings;
    const slot = hashOf(text) & this.#slots.length - 1;
    const number = this.#slots[slot] as number;
    if (number < strings.length && strings[number] === text) {
      bytes[at] = TABLE_REFERENCE;
      for (let i = 1; i <= 4; i++) bytes[at + i] = number >> 32 - 8 * i;
      this.#repeatedBytes += length;
      return at + 5;
    }
    if (!writeAscii(text, length, bytes, at + 2)) return at;
    bytes[at] = TABLE_STRING;
    bytes[at + 1] = length;
    this.#slots[slot] = strings.push(text) - 1;
    if (SLOTS_PER_STRING * strings.length > this.#slots.length) this.#grow();
    return at + 2 + length;
  }

  /** Drops all but the first `size` strings. */
  truncate(size: number): void {
    this.#strings.length = size;
  }

  /** Empties the table. */
  clear(): void { // hot: per batch
    this.#strings = [];
    this.#repeatedBytes = 0;
    this.#slots = this.#fewSlots;
  }

  #grow(): void {
    const slots = this.#slots = new Int32Array(8 * this.#slots.length);
    this.#strings.forEach((text, number) => slots[hashOf(text) & slots.length - 1] = number);
  }
}

function hashOf(text: string): number { // hot: per key
  const { length } = text;
  let hash = 0;
  for (let i = length - HASHED; i < length; i++) hash = Math.imul(hash ^ codeAt(text, i), 0x2c1b3c6d);
  return hash ^ hash >>> 15;
}

/** The decoder's string table for the current batch. */
export class StringTableReader {
  #strings: string[] = [];
  #repeatedBytes = 0;

  /** Adds a string that was `nbytes` long on the wire to the table, and returns it. */
  add(text: string, nbytes: number): string { // hot: per key
    if (nbytes > TABLE_LENGTH_MAX || nbytes !== text.length) {
      throw new MsgpackError(
        `Cannot decode: a string-table entry must be ASCII of at most ${TABLE_LENGTH_MAX} bytes`,
      );
    }
    this.#strings.push(text);
    return text;
  }

  /** Resolves a reference. All references together may expand to at most `most` bytes. */
  repeat(number: number, most: number): string { // hot: per key
    const text = this.#strings.at(number);
    if (text === undefined) throw new MsgpackError(`Cannot decode: the string table has no entry ${number}`);
    this.#repeatedBytes += text.length;
    if (this.#repeatedBytes <= most) return text;
    throw new MsgpackError(
      `Cannot decode: the references to the string table expand to more than ${most} bytes`,
    );
  }

  /** Empties the table. */
  clear(): void { // hot: per message
    if (this.#strings.length > 0) this.#strings = [];
    this.#repeatedBytes = 0;
  }
}
