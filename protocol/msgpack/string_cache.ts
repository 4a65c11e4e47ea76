/**
 * A cache that interns decoded strings, looked up by their bytes. Field names, short addresses and function
 * hashes recur constantly; a cache hit allocates nothing, and V8 already knows the string's hash. Task keys
 * are not cached: there are so many that a lookup costs more than creating the string.
 */

import { codeAt } from "../../internal/char_code_at.ts";

/** Maximum bytes of a string decoded here. For longer ones `TextDecoder` is faster (`msgpack_bench.ts`). */
export const READ_BYTES = 64;

/** Maximum bytes of a cached string. Task keys, which contain a token, are longer. */
const NAME_BYTES = 32;
/** Strings of exactly this length are cached too: SHA-256 hashes in hexadecimal. */
const SHA256_DIGITS = 64;

/** A string is hashed by its *tail*, the last three 32-bit words, because addresses differ at the end. */
const TAIL_WORDS = 3;
const TAIL_BYTES = 4 * TAIL_WORDS;

const SLOT_BITS = 12;
const SLOTS = 1 << SLOT_BITS;
/** 2^32 divided by the golden ratio. */
const MIXER = 0x9e3779b1;

/** A direct-mapped string cache: a new string evicts the older one in its slot. */
export class StringCache {
  readonly #slots: string[] = new Array<string>(SLOTS).fill("");
  /** The tail of each cached string. Comparing three words is faster than reading a string's characters. */
  readonly #tails = new Int32Array(TAIL_WORDS * SLOTS);
  /** A reusable array of character codes per length, the fastest input for `fromCharCode`. */
  readonly #codes: (number[] | undefined)[] = new Array<undefined>(READ_BYTES + 1).fill(undefined);

  /** Returns the string of `count` bytes at `at`; undefined if it is not ASCII. */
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

/** Packs a string of one to three bytes into a word. */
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
