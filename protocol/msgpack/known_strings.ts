/**
 * Strings that were read before, found by their bytes: names of fields, short addresses and hashes of
 * functions occur again and again. A string that is found costs no new memory, and its hash is known.
 * Keys with tokens are too many for that: to find one takes longer than to make it again.
 *
 * @module
 */

import { codeAt } from "../../internal/code_at.ts";

/** Strings up to this length are read here. For longer ones `TextDecoder` is faster (`msgpack_bench.ts`). */
export const READ_BYTES = 64;

/** Strings up to this length are kept. A key with a token is longer. */
const NAME_BYTES = 32;
/** Those of this length are kept, too: a SHA-256 in hexadecimal digits. */
const SHA256_DIGITS = 64;

/** The *tail* of a string makes its hash: its last bytes, as three words. Addresses differ there. */
const TAIL_WORDS = 3;
const TAIL_BYTES = 4 * TAIL_WORDS;

const SLOT_BITS = 12;
const SLOTS = 1 << SLOT_BITS;
/** 2^32 divided by the golden ratio. */
const MIXER = 0x9e3779b1;

/** A table with one place for each hash: a new string takes the place of an older one. */
export class KnownStrings {
  readonly #slots: string[] = new Array<string>(SLOTS).fill("");
  /** Their tails. To compare three words is faster than to read the characters of a string. */
  readonly #tails = new Int32Array(TAIL_WORDS * SLOTS);
  /** For each length an array for character codes, from which `fromCharCode` makes a string fastest. */
  readonly #codes: (number[] | undefined)[] = new Array<undefined>(READ_BYTES + 1).fill(undefined);

  /** Returns the ASCII string in `bytes`; undefined if other characters are in it. */
  read(bytes: Uint8Array, at: number, count: number): string | undefined { // hot: per string
    if (count > NAME_BYTES && count !== SHA256_DIGITS) return this.#make(bytes, at, count);
    const end = at + count;
    // In a short string the words overlap.
    const last = count < 4 ? shortWordAt(bytes, at, count) : wordAt(bytes, end - 4);
    const middle = count <= 4 ? 0 : wordAt(bytes, Math.max(at, end - 8));
    const first = count <= 8 ? 0 : wordAt(bytes, Math.max(at, end - TAIL_BYTES));
    const slot = mix(mix(mix(count, first), middle), last) >>> 32 - SLOT_BITS;
    const tails = this.#tails;
    const tail = TAIL_WORDS * slot;
    if (tails[tail] === last && tails[tail + 1] === middle && tails[tail + 2] === first) {
      const known = this.#slots[slot] as string;
      if (known.length === count && beginsWith(known, bytes, at, count - TAIL_BYTES)) return known;
    }
    const text = this.#make(bytes, at, count);
    if (text === undefined) return undefined;
    tails[tail] = last;
    tails[tail + 1] = middle;
    tails[tail + 2] = first;
    return this.#slots[slot] = text;
  }

  #make(bytes: Uint8Array, at: number, count: number): string | undefined { // hot: per new string
    const codes = this.#codes[count] ??= new Array<number>(count).fill(0);
    let bits = 0;
    for (let i = 0; i < count; i++) bits |= codes[i] = bytes[at + i] as number;
    return bits < 0x80 ? String.fromCharCode.apply(null, codes) : undefined;
  }
}

function wordAt(bytes: Uint8Array, at: number): number {
  return (bytes[at] as number) << 24 | (bytes[at + 1] as number) << 16 | (bytes[at + 2] as number) << 8 |
    bytes[at + 3] as number;
}

/** For one to three bytes. */
function shortWordAt(bytes: Uint8Array, at: number, count: number): number {
  return (bytes[at] as number) << 16 | (bytes[at + (count >> 1)] as number) << 8 |
    bytes[at + count - 1] as number;
}

function mix(hash: number, word: number): number {
  return Math.imul(hash ^ hash >>> 15 ^ word, MIXER);
}

function beginsWith(text: string, bytes: Uint8Array, at: number, count: number): boolean {
  for (let i = 0; i < count; i++) if (codeAt(text, i) !== bytes[at + i]) return false;
  return true;
}
