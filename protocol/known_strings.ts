/**
 * Strings that were read before, found by their bytes: names of fields, keys, hashes of functions and
 * addresses occur again and again. A string that is found costs no new memory, and its hash is known.
 *
 * @module
 */

import { codeAt } from "../internal/code_at.ts";

/** Strings up to this length are kept. For longer ones `TextDecoder` is faster; see `msgpack_bench.ts`. */
export const KNOWN_BYTES = 64;

/** Bytes at the end of a string that count for its hash. Keys and addresses differ there. */
const HASHED_BYTES = 12;

const FIRST_SLOTS = 4096;
/** 16 MB, if all strings are of the maximum length. */
const MOST_SLOTS = 2 ** 17;

/** A table with one place for each hash: a new string takes the place of an older one. */
export class KnownStrings {
  #slots: string[] = emptySlots(FIRST_SLOTS);
  /** Strings that lost their place since the table has this size. */
  #replaced = 0;
  /** For each length an array for character codes, from which `fromCharCode` makes a string fastest. */
  readonly #codes: (number[] | undefined)[] = new Array<undefined>(KNOWN_BYTES + 1).fill(undefined);

  /** Returns the ASCII string in `bytes`; undefined if other characters are in it. */
  read(bytes: Uint8Array, at: number, count: number): string | undefined { // hot: per string
    let hash = count;
    for (let i = Math.max(count - HASHED_BYTES, 0); i < count; i++) {
      hash = (Math.imul(hash, 31) + (bytes[at + i] as number)) | 0;
    }
    const slots = this.#slots;
    const slot = (hash ^ (hash >>> 15)) & (slots.length - 1);
    const known = slots[slot] as string;
    if (known.length === count) {
      let i = 0;
      while (i < count && codeAt(known, i) === bytes[at + i]) i++;
      if (i === count) return known;
    }
    const text = this.#make(bytes, at, count);
    if (text === undefined) return undefined;
    slots[slot] = text;
    if (known !== "" && ++this.#replaced > slots.length) this.#grow();
    return text;
  }

  #make(bytes: Uint8Array, at: number, count: number): string | undefined { // hot: per new string
    const codes = this.#codes[count] ??= new Array<number>(count).fill(0);
    let bits = 0;
    for (let i = 0; i < count; i++) bits |= codes[i] = bytes[at + i] as number;
    return bits < 0x80 ? String.fromCharCode.apply(null, codes) : undefined;
  }

  /** Makes room for a peer with many keys. What was known is soon known again. */
  #grow(): void {
    this.#replaced = 0;
    if (this.#slots.length < MOST_SLOTS) this.#slots = emptySlots(this.#slots.length * 4);
  }
}

function emptySlots(count: number): string[] {
  return new Array<string>(count).fill("");
}
