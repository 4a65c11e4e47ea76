/**
 * Texts that a batch has more than once, such as a task's key, which a graph names three times or more.
 * Between peers that know short forms, the first gets a number, and the others are written as that number.
 * Their reader makes one string for all (`docs/decisions/0161-texts-have-numbers.md`).
 *
 * @module
 */

import { codeAt } from "../../internal/code_at.ts";
import { MsgpackError } from "./msgpack_error.ts";
import { writeAscii } from "./short_utf8.ts";

/** Begins a text that gets the next number: a byte for its length follows, then ASCII. */
export const NUMBERED_TEXT = 0xc7;
/** Begins a repeated text: its number follows in four bytes. */
export const TEXT_NUMBER = 0xd6;
/** Shorter texts get no number: they are quick to write, and their reader knows most of them. */
const NUMBERED_LENGTH_MIN = 32;
/** Nor do longer ones, so that few bytes can't stand for very many. */
export const NUMBERED_LENGTH_MAX = 64;

/** Slots for a small batch. They fit into the processor's cache. */
const FEW_SLOTS = 1024;
/** Slots for each text, at least. The fewer there are, the more texts are written again. */
const SLOTS_PER_TEXT = 4;
/** Number of characters at the end of a text that make its hash. Keys end with a token. */
const HASHED = 6;

/**
 * The numbers of the texts in the batch that is being written. A text can lose its slot to another, and is
 * then written again. So a look-up takes one step, whatever the texts are.
 */
export class TextNumbers {
  readonly #fewSlots = new Int32Array(FEW_SLOTS);
  /** By hash, the number of the last text with it. Stale entries are harmless, as texts are compared. */
  #slots = this.#fewSlots;
  /** By number. */
  #texts: string[] = [];
  #repeatedBytes = 0;

  /** Number of texts. */
  get size(): number {
    return this.#texts.length;
  }

  /** Bytes of the texts that were written as numbers. */
  get repeatedBytes(): number {
    return this.#repeatedBytes;
  }

  /**
   * Writes a text that gets a number, or the number that it has. Returns the position behind that; `at` for
   * a text that gets no number. There must be room for the text and two bytes.
   */
  write(text: string, bytes: Uint8Array, at: number): number { // hot: per string
    const { length } = text;
    if (length < NUMBERED_LENGTH_MIN || length > NUMBERED_LENGTH_MAX) return at;
    const texts = this.#texts;
    const slot = hashOf(text) & this.#slots.length - 1;
    const number = this.#slots[slot] as number;
    if (number < texts.length && texts[number] === text) {
      bytes[at] = TEXT_NUMBER;
      for (let i = 1; i <= 4; i++) bytes[at + i] = number >> 32 - 8 * i;
      this.#repeatedBytes += length;
      return at + 5;
    }
    if (!writeAscii(text, length, bytes, at + 2)) return at;
    bytes[at] = NUMBERED_TEXT;
    bytes[at + 1] = length;
    this.#slots[slot] = texts.push(text) - 1;
    if (SLOTS_PER_TEXT * texts.length > this.#slots.length) this.#grow();
    return at + 2 + length;
  }

  /** Forgets all but the first `size` texts. */
  truncate(size: number): void {
    this.#texts.length = size;
  }

  /** Forgets all texts. */
  clear(): void { // hot: per batch
    this.#texts = [];
    this.#repeatedBytes = 0;
    this.#slots = this.#fewSlots;
  }

  #grow(): void {
    const slots = this.#slots = new Int32Array(8 * this.#slots.length);
    this.#texts.forEach((text, number) => slots[hashOf(text) & slots.length - 1] = number);
  }
}

function hashOf(text: string): number { // hot: per key
  const { length } = text;
  let hash = 0;
  for (let i = length - HASHED; i < length; i++) hash = Math.imul(hash ^ codeAt(text, i), 0x2c1b3c6d);
  return hash ^ hash >>> 15;
}

/** The numbered texts of the batch that is being read. */
export class NumberedTexts {
  #texts: string[] = [];
  #repeatedBytes = 0;

  /** Gives the next number to a text that took `nbytes`, and returns the text. */
  add(text: string, nbytes: number): string { // hot: per key
    if (nbytes > NUMBERED_LENGTH_MAX || nbytes !== text.length) {
      throw new MsgpackError(
        `Cannot decode: a numbered text must be ASCII of at most ${NUMBERED_LENGTH_MAX} bytes`,
      );
    }
    this.#texts.push(text);
    return text;
  }

  /** Returns a text once more. All that are repeated may have `most` bytes together. */
  repeat(number: number, most: number): string { // hot: per key
    const text = this.#texts.at(number);
    if (text === undefined) throw new MsgpackError(`Cannot decode: no text has the number ${number}`);
    this.#repeatedBytes += text.length;
    if (this.#repeatedBytes <= most) return text;
    throw new MsgpackError(`Cannot decode: repeated texts have more than ${most} bytes`);
  }

  /** Forgets all texts. */
  clear(): void { // hot: per message
    if (this.#texts.length > 0) this.#texts = [];
    this.#repeatedBytes = 0;
  }
}
