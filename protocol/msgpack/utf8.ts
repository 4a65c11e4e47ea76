/**
 * Fast UTF-8. Short strings are encoded and decoded in a loop, which is faster than a call of `TextEncoder`
 * or `TextDecoder`.
 */

import { codeAt } from "../../internal/char_code_at.ts";

/** Maximum bytes of a string decoded here. Longer ones are left to `TextDecoder`. */
const BYTES_MAX = 48;
/** The same limit for ASCII, whose loop is faster (`msgpack_bench.ts`). */
const ASCII_BYTES_MAX = 64;

/** The smallest valid code point for each number of continuation bytes, to reject overlong encodings. */
const LEAST = [0, 0x80, 0x800, 0x10000];

/** A reusable array of UTF-16 code units per length, the fastest input for `fromCharCode`. */
const unitsByLength = new Array<number[] | undefined>(2 * BYTES_MAX + 1).fill(undefined);

const lenient = new TextDecoder("utf-8", { ignoreBOM: true });
const strict = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** The character that a lenient decoder substitutes for invalid UTF-8. */
const REPLACEMENT = "\ufffd";

/**
 * A string in shared memory is copied into this buffer before it is decoded, to avoid an allocation. Longer
 * strings are not copied, because for them the allocation is negligible.
 */
const scratch = new Uint8Array(16 * 1024);

/** Decodes `count` bytes at `at`; undefined if they are too long or not ASCII. */
// hot: per string
export function readShortAscii(bytes: Uint8Array, at: number, count: number): string | undefined {
  if (count > ASCII_BYTES_MAX) return undefined;
  const units = unitsByLength[count] ??= new Array<number>(count).fill(0);
  let bits = 0;
  for (let i = 0; i < count; i++) bits |= units[i] = bytes[at + i] as number;
  return bits < 0x80 ? String.fromCharCode.apply(null, units) : undefined;
}

/** Decodes the bytes from `start` to `end`; undefined if they are too long or not UTF-8. */
// hot: per string
export function readShortUtf8(bytes: Uint8Array, start: number, end: number): string | undefined {
  if (end - start > BYTES_MAX) return undefined;
  let length = end - start;
  for (let at = start; at < end; at++) {
    const byte = bytes[at] as number;
    if (byte >= 0x80) length += byte < 0xc0 ? -1 : byte >= 0xf0 ? 1 : 0;
  }
  const units = unitsByLength[length] ??= new Array<number>(length).fill(0);
  for (let at = start, i = 0; at < end;) {
    let code = bytes[at++] as number;
    if (code >= 0x80) {
      const more = code < 0xe0 ? 1 : code < 0xf0 ? 2 : 3;
      code = at + more > end ? -1 : codePoint(bytes, at - 1, more);
      if (code < 0) return undefined;
      at += more;
      if (more === 3) {
        units[i++] = 0xd7c0 + (code >> 10);
        code = 0xdc00 | code & 0x3ff;
      }
    }
    units[i++] = code;
  }
  return String.fromCharCode.apply(null, units);
}

/** Decodes the lead byte at `at` and `more` continuation bytes to a code point; -1 if they are invalid. */
function codePoint(bytes: Uint8Array, at: number, more: number): number { // hot: per character
  const first = bytes[at] as number;
  if (first < 0xc0 || first > 0xf4) return -1;
  let code = first & 0x3f >> more;
  for (let i = 1; i <= more; i++) {
    const byte = bytes[at + i] as number;
    if (byte >> 6 !== 0b10) return -1;
    code = code << 6 | byte & 0x3f;
  }
  const isSurrogate = code >= 0xd800 && code <= 0xdfff;
  return isSurrogate || code < (LEAST[more] as number) || code > 0x10ffff ? -1 : code;
}

/** Writes a well-formed string, for which `bytes` must have 3 bytes per character. Returns the bytes used. */
export function writeShortUtf8(text: string, bytes: Uint8Array, start: number): number { // hot: per string
  const { length } = text;
  let at = start;
  for (let i = 0; i < length; i++) {
    let code = codeAt(text, i);
    if (code < 0x80) {
      bytes[at++] = code;
      continue;
    }
    if (code >= 0xd800 && code < 0xdc00) code = (code - 0xd7c0) << 10 | codeAt(text, ++i) & 0x3ff;
    const more = code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
    bytes[at++] = 0xff80 >> more | code >> 6 * more;
    for (let shift = 6 * more - 6; shift >= 0; shift -= 6) bytes[at++] = 0x80 | code >> shift & 0x3f;
  }
  return at - start;
}

/** Writes one byte for each of the `length` characters of a string. Returns whether all are ASCII. */
// hot: per string
export function writeAscii(text: string, length: number, bytes: Uint8Array, at: number): boolean {
  let bits = 0;
  for (let i = 0; i < length; i++) {
    const unit = codeAt(text, i);
    bits |= unit;
    bytes[at + i] = unit;
  }
  return bits < 0x80;
}

/**
 * Decodes `bytes`, keeping a byte order mark if there is one. Deno's `TextDecoder` is up to 10 times slower
 * with `fatal: true`, and allocates a buffer for each string in shared memory, where task inputs are.
 *
 * @throws {TypeError} If the bytes are not UTF-8.
 */
export function decodeUtf8(bytes: Uint8Array): string { // hot: per string
  let own = bytes;
  if (bytes.length <= scratch.length && bytes.buffer instanceof SharedArrayBuffer) {
    scratch.set(bytes);
    own = scratch.subarray(0, bytes.length);
  }
  const text = lenient.decode(own);
  return text.includes(REPLACEMENT) ? strict.decode(own) : text;
}
