/** LZ4 compression in the format of Python's `lz4.block`: a 32-bit little-endian size, then one block. */

import { SerializationError } from "../msgpack/serialized.ts";

const MIN_MATCH = 4;
/**
 * A match must not begin within the last 12 bytes, and the last 5 bytes are literals (LZ4 block format, end
 * of block).
 */
const LAST_MATCH = 12;
const LAST_LITERALS = 5;
const OFFSET_MAX = 0xffff;
const HASH_BITS = 14;
/** Maximum compression ratio of LZ4: one byte of a match length expands to at most 255 bytes. */
const RATIO_MAX = 255;

/** For copying fewer bytes than this, a loop is faster than `set` or `copyWithin`. */
const FEW_BYTES = 32;
/** Maximum bytes of a scratch buffer that is kept for the next block. */
const SCRATCH_MAX = 2 ** 21;

const table = new Int32Array(1 << HASH_BITS);
let scratch = new Uint8Array(0);

/** Compresses `plain`, which must be shorter than 2 GiB. The next call may overwrite the result. */
export function lz4CompressToScratch(plain: Uint8Array): Uint8Array<ArrayBuffer> {
  const size = plain.length;
  const most = 4 + size + Math.ceil(size / RATIO_MAX) + 16;
  const out = most <= scratch.length ? scratch : new Uint8Array(most);
  if (most <= SCRATCH_MAX) scratch = out;
  const words = new DataView(plain.buffer, plain.byteOffset, size);
  new DataView(out.buffer).setUint32(0, size, true);
  table.fill(-1);
  let at = 4;
  let anchor = 0;
  const searchEnd = size - LAST_MATCH;
  const matchEnd = size - LAST_LITERALS;
  let misses = 0;
  for (let i = 0; i < searchEnd;) {
    const word = words.getInt32(i, true);
    const slot = Math.imul(word, 0x9e3779b1) >>> (32 - HASH_BITS);
    const candidate = table[slot] as number;
    table[slot] = i;
    if (candidate < 0 || i - candidate > OFFSET_MAX || words.getInt32(candidate, true) !== word) {
      i += 1 + (misses++ >> 6); // larger steps through incompressible data
      continue;
    }
    misses = 0;
    let length = MIN_MATCH;
    while (
      i + length + 4 <= matchEnd &&
      words.getInt32(candidate + length, true) === words.getInt32(i + length, true)
    ) length += 4;
    while (i + length < matchEnd && plain[candidate + length] === plain[i + length]) length++;
    at = writeSequence(out, at, plain, anchor, i, i - candidate, length);
    i += length;
    anchor = i;
  }
  at = writeSequence(out, at, plain, anchor, size, 0, 0);
  return out.subarray(0, at);
}

/** Returns the number of sequences (literals and a match) that {@linkcode lz4CompressToScratch} wrote. */
export function lz4Sequences(packed: Uint8Array): number {
  let at = 4;
  /**
   * Reads the length of a literal run or a match. `half` is the 4-bit start of that length, from the
   * sequence's token byte.
   */
  const lengthFrom = (half: number): number => {
    let length = half;
    for (let byte = half === 15 ? 255 : 0; byte === 255; length += byte) byte = packed[at++] ?? 0;
    return length;
  };
  let count = 0;
  for (; at < packed.length; count++) {
    const token = packed[at++] as number;
    const literals = lengthFrom(token >> 4);
    at += literals + 2; // the literals and the 2-byte offset
    lengthFrom(token & 15);
  }
  return count;
}

function copy(source: Uint8Array, from: number, target: Uint8Array, to: number, count: number): void {
  if (count >= FEW_BYTES) target.set(source.subarray(from, from + count), to);
  else for (let i = 0; i < count; i++) target[to + i] = source[from + i] as number;
}

/** Copies a match: writes `length` bytes at `to`, repeating the `offset` bytes before `to`. */
function repeat(bytes: Uint8Array, to: number, offset: number, length: number): void {
  const from = to - offset;
  if (length < FEW_BYTES) return copy(bytes, from, bytes, to, length);
  for (let done = 0; done < length;) { // each round doubles the bytes that can be copied
    const count = Math.min(offset + done, length - done);
    bytes.copyWithin(to + done, from, from + count);
    done += count;
  }
}

/** Writes the literals of `plain` from `anchor` to `end`, then a match; no match if `length` is 0. */
function writeSequence(
  out: Uint8Array,
  start: number,
  plain: Uint8Array,
  anchor: number,
  end: number,
  offset: number,
  length: number,
): number {
  const literals = end - anchor;
  const extra = length === 0 ? 0 : length - MIN_MATCH;
  let at = start;
  out[at++] = (Math.min(literals, 15) << 4) | Math.min(extra, 15);
  if (literals >= 15) at = writeLength(out, at, literals - 15);
  copy(plain, anchor, out, at, literals);
  at += literals;
  if (length === 0) return at;
  out[at++] = offset & 0xff;
  out[at++] = offset >> 8;
  return extra >= 15 ? writeLength(out, at, extra - 15) : at;
}

function writeLength(out: Uint8Array, start: number, value: number): number {
  let at = start;
  let rest = value;
  for (; rest >= 255; rest -= 255) out[at++] = 255;
  out[at++] = rest;
  return at;
}

/**
 * Decompresses the output of {@linkcode lz4CompressToScratch}, or of Python's `lz4.block.compress`.
 *
 * @param most Maximum bytes of the result.
 * @throws {SerializationError} If `packed` is damaged, or the result is too large.
 */
export function lz4Decompress(packed: Uint8Array, most = Infinity): Uint8Array<ArrayBuffer> {
  const size = sizeOf(packed);
  if (size > packed.length * RATIO_MAX) {
    throw damaged(
      `its header declares ${size} bytes, which is more than ${packed.length} bytes can expand to`,
    );
  }
  if (size > most) throw damaged(`the block expands to ${size} bytes, but the limit is ${most}`);
  const out = new Uint8Array(size);
  lz4DecompressInto(packed, out);
  return out;
}

function sizeOf(packed: Uint8Array): number {
  if (packed.length < 5) throw damaged("the block is too short to have a header and data");
  return new DataView(packed.buffer, packed.byteOffset, 4).getUint32(0, true);
}

/**
 * Like {@linkcode lz4Decompress}, but writes into `out`, which must have the size of the result.
 *
 * @throws {SerializationError} If `packed` is damaged, or decompresses to a different size.
 */
export function lz4DecompressInto(packed: Uint8Array, out: Uint8Array): void {
  const size = sizeOf(packed);
  if (size !== out.length) {
    throw damaged(`the block expands to ${size} bytes, but ${out.length} were expected`);
  }
  let from = 4;
  let to = 0;
  while (from < packed.length) {
    const token = packed[from++] as number;
    let literals = token >> 4;
    if (literals === 15) {
      for (let byte = 255; byte === 255; literals += byte) {
        if (from >= packed.length) throw damaged("the block ends in the middle of a length field");
        byte = packed[from++] as number;
      }
    }
    if (to + literals > size || from + literals > packed.length) {
      throw damaged("a run of literals extends past the end of the input or output");
    }
    copy(packed, from, out, to, literals);
    from += literals;
    to += literals;
    if (from >= packed.length) break;
    const offset = (packed[from] as number) | ((packed[from + 1] ?? 0) << 8);
    from += 2;
    if (offset === 0 || offset > to) {
      throw damaged("a match has an offset outside the data decompressed so far");
    }
    let length = (token & 15) + MIN_MATCH;
    if ((token & 15) === 15) {
      for (let byte = 255; byte === 255; length += byte) {
        if (from >= packed.length) throw damaged("the block ends in the middle of a length field");
        byte = packed[from++] as number;
      }
    }
    if (to + length > size) throw damaged("a match extends past the end of the output");
    repeat(out, to, offset, length);
    to += length;
  }
  if (to !== size) throw damaged(`the block expands to ${to} bytes, but its header declares ${size}`);
}

function damaged(reason: string): SerializationError {
  return new SerializationError(`Cannot decompress an LZ4 block: ${reason}`);
}
