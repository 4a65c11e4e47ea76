/**
 * SHA-256 (FIPS 180-4) of few bytes: of a short function, and of a function's hash with a few bytes behind
 * it. Each pure task needs one for its key.
 *
 * `node:crypto` makes an object outside of V8's heap for each hash, which took a sixth of a client's time.
 * Here the function's hash, which is one block, is worked in once for all of its tasks.
 *
 * @module
 */

import { assert } from "../../internal/assert.ts";

const BLOCK_BYTES = 64;
/** The end of the last block: a byte that ends the input, and eight for its length. */
const PADDING_BYTES = 9;

/** Maximum number of bytes behind the first block. For more, `node:crypto` is faster. */
export const SHORT_BYTES: number = 4 * BLOCK_BYTES - PADDING_BYTES;

/** Returns the first 32 bits of the fractions of roots of the first primes, as the standard defines them. */
function fractions(count: number, root: (prime: number) => number): Int32Array {
  const primes: number[] = [];
  for (let n = 2; primes.length < count; n++) if (primes.every((prime) => n % prime !== 0)) primes.push(n);
  return Int32Array.from(primes, (prime) => root(prime) % 1 * 2 ** 32);
}

const INITIAL = fractions(8, Math.sqrt);
const ROUND_CONSTANTS = fractions(64, Math.cbrt);
const HEX_CODES = Array.from("0123456789abcdef", (digit) => digit.charCodeAt(0));

const input = new Uint8Array(SHORT_BYTES + PADDING_BYTES);
const words = new DataView(input.buffer);
const schedule = new Int32Array(64);
const state = new Int32Array(8);
const [halfDigits, allDigits] = [new Array<number>(32).fill(0), new Array<number>(64).fill(0)];
/** The first block of the last call, and the state after it. */
let lastHead = "";
const afterHead = new Int32Array(8);

/**
 * Returns the first half of the SHA-256 of three parts, in hexadecimal; undefined if `bytes` and `text` are
 * longer than {@linkcode SHORT_BYTES}, or `text` is not ASCII.
 *
 * @param head 64 characters of ASCII.
 */
// hot: per task
export function shortHash(head: string, bytes: Uint8Array, text: string): string | undefined {
  const length = bytes.length + text.length;
  if (length > SHORT_BYTES || head.length !== BLOCK_BYTES) return undefined;
  if (head !== lastHead) begin(head);
  input.set(bytes);
  if (!writeAscii(text, bytes.length)) return undefined;
  state.set(afterHead);
  return finish(length, BLOCK_BYTES, halfDigits);
}

/** Returns the SHA-256 of `bytes` in hexadecimal; undefined if they are more than {@linkcode SHORT_BYTES}. */
export function shortBodyHash(bytes: Uint8Array): string | undefined {
  if (bytes.length > SHORT_BYTES) return undefined;
  input.set(bytes);
  state.set(INITIAL);
  return finish(bytes.length, 0, allDigits);
}

/**
 * Works the input into the state, and returns as many digits of the hash as `digits` has room for.
 *
 * @param before Number of bytes that are in the state already.
 */
function finish(length: number, before: number, digits: number[]): string { // hot: per task
  const end = Math.ceil((length + PADDING_BYTES) / BLOCK_BYTES) * BLOCK_BYTES;
  input[length] = 0x80;
  for (let i = length + 1; i < end; i++) input[i] = 0;
  words.setUint32(end - 4, 8 * (before + length));
  for (let at = 0; at < end; at += BLOCK_BYTES) compress(at);
  for (let i = 0; i < digits.length; i++) {
    digits[i] = HEX_CODES[(state[i >> 3] as number) >>> (28 - 4 * (i & 7)) & 15] as number;
  }
  return String.fromCharCode.apply(null, digits);
}

function begin(head: string): void {
  assert(writeAscii(head, 0), "The hash of a function is not ASCII");
  state.set(INITIAL);
  compress(0);
  afterHead.set(state);
  lastHead = head;
}

/** Writes a text into the input. Returns whether it is ASCII. */
function writeAscii(text: string, at: number): boolean {
  let bits = 0;
  for (let i = 0; i < text.length; i++) bits |= input[at + i] = text.charCodeAt(i);
  return bits < 0x80;
}

function rotated(word: number, bits: number): number {
  return word >>> bits | word << 32 - bits;
}

/** Works the block that begins at `at` into the state. The letters are those of the standard. */
function compress(at: number): void { // hot: per task
  for (let t = 0; t < 16; t++) schedule[t] = words.getInt32(at + 4 * t);
  for (let t = 16; t < 64; t++) {
    const x = schedule[t - 15] as number, y = schedule[t - 2] as number;
    schedule[t] = (schedule[t - 16] as number) + (rotated(x, 7) ^ rotated(x, 18) ^ x >>> 3) +
      (schedule[t - 7] as number) + (rotated(y, 17) ^ rotated(y, 19) ^ y >>> 10);
  }
  let a = state[0] as number, b = state[1] as number, c = state[2] as number, d = state[3] as number;
  let e = state[4] as number, f = state[5] as number, g = state[6] as number, h = state[7] as number;
  for (let t = 0; t < 64; t++) {
    const first = h + (rotated(e, 6) ^ rotated(e, 11) ^ rotated(e, 25)) + (e & f ^ ~e & g) +
        (ROUND_CONSTANTS[t] as number) + (schedule[t] as number) | 0;
    const second = (rotated(a, 2) ^ rotated(a, 13) ^ rotated(a, 22)) + (a & b ^ a & c ^ b & c) | 0;
    h = g;
    g = f;
    f = e;
    e = d + first | 0;
    d = c;
    c = b;
    b = a;
    a = first + second | 0;
  }
  add(0, a, b, c, d);
  add(4, e, f, g, h);
}

/** Adds four words to the state. */
function add(at: number, first: number, second: number, third: number, fourth: number): void {
  state[at] = (state[at] as number) + first;
  state[at + 1] = (state[at + 1] as number) + second;
  state[at + 2] = (state[at + 2] as number) + third;
  state[at + 3] = (state[at + 3] as number) + fourth;
}
