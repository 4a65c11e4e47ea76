/**
 * Memory for small lists of bytes. Deno asks the system for the memory of each `ArrayBuffer`, however small,
 * and the garbage collector has to give it back. That takes fifteen times as long as to make a view.
 *
 * @module
 */

import { assert } from "../assert.ts";

/** Larger views get a buffer of their own, so that little of a block is left unused. */
const VIEWS_PER_BLOCK = 8;
/** Up to this length, a loop copies faster than `set`, which needs a view of the source. */
const LOOP_BYTES = 24;

/**
 * Hands out parts of larger blocks. No byte is handed out twice.
 *
 * A view keeps its whole block in memory, and its `buffer` has the bytes of others. So it must not be given
 * to code of users, and its buffer must not be sent or moved.
 */
export class Slab {
  readonly #blockBytes: number;
  #block: ArrayBuffer;
  #used = 0;

  /** @param blockBytes Size of a block: what one small view keeps in memory at worst. */
  constructor(blockBytes: number) {
    this.#blockBytes = blockBytes;
    this.#block = new ArrayBuffer(blockBytes);
  }

  /** Returns `length` bytes that are zero. */
  allocate(length: number): Uint8Array<ArrayBuffer> { // hot: per task
    assert(Number.isInteger(length) && length >= 0, "A view has a length that is none");
    if (length * VIEWS_PER_BLOCK > this.#blockBytes) return new Uint8Array(length);
    if (this.#used + length > this.#blockBytes) {
      this.#block = new ArrayBuffer(this.#blockBytes);
      this.#used = 0;
    }
    const bytes = new Uint8Array(this.#block, this.#used, length);
    this.#used += length;
    return bytes;
  }

  /** Returns a copy of the first `length` bytes of `source`. */
  copy(source: Uint8Array, length: number): Uint8Array<ArrayBuffer> { // hot: per task
    const bytes = this.allocate(length);
    if (length > LOOP_BYTES) bytes.set(source.subarray(0, length));
    else for (let i = 0; i < length; i++) bytes[i] = source[i] as number;
    return bytes;
  }
}
