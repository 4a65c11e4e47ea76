/**
 * Finds long texts that occur again in a value, such as the `input` of each match of a regular expression.
 * A `Map` with texts as keys would be slow: V8 hashes each character, or from 16,384 on none at all. So a
 * text is found by a *signature* of a few. If another text has taken its signature, it is written each time.
 *
 * @module
 */

import { codeAt } from "../../internal/code_at.ts";

/** Shorter texts are written wherever they occur. */
export const LONG_TEXT_LENGTH = 1024;

/** Characters that count: so many at each end of a text, and so many spread over it. */
const SAMPLES = 12;

/** Bits that the length of a text leaves in a safe integer. */
const HASH_BITS = 22;

/**
 * Returns a number that is the same for equal long texts, and never for those of different lengths. A change
 * of it needs a feature (`docs/wire.md`).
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

/** The long texts of one value: the first for each signature. */
export class LongTexts {
  readonly #bySignature = new Map<number, string>();
  /** Characters of all that occurred again. */
  repeated = 0;

  /** Notes a long text. Returns its signature if that stands for it already. */
  note(text: string): number | undefined {
    const signature = signatureOf(text);
    const first = this.#bySignature.get(signature);
    if (first === undefined) this.#bySignature.set(signature, text);
    if (first !== text) return undefined;
    this.repeated += text.length;
    return signature;
  }

  /** Returns the text that a signature stands for. */
  get(signature: number): string | undefined {
    return this.#bySignature.get(signature);
  }
}
