/**
 * Detects long strings that occur repeatedly in a value, such as the `input` of each match of a regular
 * expression. A `Map` keyed by the strings would be slow: V8 hashes every character, or from 16,384
 * characters on only the length. So strings are looked up by a *signature*, a hash of a few sampled
 * characters. A string whose signature collides with an earlier string is written in full each time.
 */

import { codeAt } from "../../internal/char_code_at.ts";

/** Minimum length of a string that is deduplicated. */
export const LONG_STRING_LENGTH = 1024;

/** Number of characters sampled at the start of a string, at its end, and spread evenly over it. */
const SAMPLES = 12;

/** Bits of a signature that hold the hash. The other bits of a safe integer hold the length. */
const HASH_BITS = 22;

/**
 * Returns the signature of a long string: equal for equal strings, and never equal for different lengths. It
 * is part of the wire format, so only a minor release may change it (`docs/internals/wire.md`).
 */
export function signatureOf(text: string): number {
  const { length } = text;
  const stride = Math.floor(length / (SAMPLES + 1));
  let hash = length;
  for (let i = 1; i <= SAMPLES; i++) {
    const sample = codeAt(text, i - 1) ^ codeAt(text, i * stride) << 8 ^ codeAt(text, length - i) << 16;
    hash = Math.imul(hash ^ hash >>> 15 ^ sample, 0x9e3779b1);
  }
  return length * 2 ** HASH_BITS + (hash >>> 32 - HASH_BITS);
}

/** The long strings seen in one value: the first one for each signature. */
export class LongStrings {
  readonly #bySignature = new Map<number, string>();
  /** Total characters of all repeated occurrences. */
  repeated = 0;

  /**
   * Records a long string. If the same string was recorded before, returns its signature (a sampled hash).
   */
  note(text: string): number | undefined {
    const signature = signatureOf(text);
    const first = this.#bySignature.get(signature);
    if (first === undefined) this.#bySignature.set(signature, text);
    if (first !== text) return undefined;
    this.repeated += text.length;
    return signature;
  }

  /** Returns the string recorded under a signature. */
  get(signature: number): string | undefined {
    return this.#bySignature.get(signature);
  }
}
