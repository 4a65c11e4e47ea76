/**
 * Strings that were read before, found by their bytes: names of fields, short addresses and hashes of
 * functions occur again and again. A string that is found costs no new memory, and its hash is known.
 * Keys with tokens are too many for that: to find one takes longer than to make it again.
 *
 * @module
 */

import { codeAt } from "../internal/code_at.ts";

/** Strings up to this length are read here. For longer ones `TextDecoder` is faster (`msgpack_bench.ts`). */
export const READ_BYTES = 64;

/** Strings up to this length are kept. A key with a token is longer. */
const NAME_BYTES = 32;
/** Those of this length are kept, too: a SHA-256 in hexadecimal digits. */
const SHA256_DIGITS = 64;

/** Bytes at the end of a string that count for its hash. Addresses differ there. */
const HASHED_BYTES = 12;

const SLOTS = 4096;

/** A table with one place for each hash: a new string takes the place of an older one. */
export class KnownStrings {
  readonly #slots: string[] = new Array<string>(SLOTS).fill("");
  /** For each length an array for character codes, from which `fromCharCode` makes a string fastest. */
  readonly #codes: (number[] | undefined)[] = new Array<undefined>(READ_BYTES + 1).fill(undefined);

  /** Returns the ASCII string in `bytes`; undefined if other characters are in it. */
  read(bytes: Uint8Array, at: number, count: number): string | undefined { // hot: per string
    if (count > NAME_BYTES && count !== SHA256_DIGITS) return this.#make(bytes, at, count);
    let hash = count;
    for (let i = Math.max(count - HASHED_BYTES, 0); i < count; i++) {
      hash = (Math.imul(hash, 31) + (bytes[at + i] as number)) | 0;
    }
    const slots = this.#slots;
    const slot = (hash ^ (hash >>> 15)) & (SLOTS - 1);
    const known = slots[slot] as string;
    if (known.length === count) {
      let i = 0;
      while (i < count && codeAt(known, i) === bytes[at + i]) i++;
      if (i === count) return known;
    }
    const text = this.#make(bytes, at, count);
    if (text !== undefined) slots[slot] = text;
    return text;
  }

  #make(bytes: Uint8Array, at: number, count: number): string | undefined { // hot: per new string
    const codes = this.#codes[count] ??= new Array<number>(count).fill(0);
    let bits = 0;
    for (let i = 0; i < count; i++) bits |= codes[i] = bytes[at + i] as number;
    return bits < 0x80 ? String.fromCharCode.apply(null, codes) : undefined;
  }
}
