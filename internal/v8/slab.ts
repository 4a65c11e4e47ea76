/**
 * A slab allocator for small byte arrays. Deno allocates each `ArrayBuffer` separately, however small, and
 * the garbage collector has to free it. That takes fifteen times as long as creating a view.
 */

import { assert } from "../assert.ts";

/** An array larger than 1/8 of a block gets its own buffer, so that little of a block is wasted. */
const VIEWS_PER_BLOCK = 8;
/** Up to this length, a loop copies faster than `set`, which needs a view of the source. */
const LOOP_BYTES = 24;

/**
 * Allocates views of larger blocks. Memory is never reused.
 *
 * A view keeps its whole block alive, and its `buffer` exposes the bytes of other views. So it must not reach
 * user code, and its buffer must not be sent or transferred.
 */
export class Slab {
  readonly #blockBytes: number;
  #block: ArrayBuffer;
  #used = 0;

  /** @param blockBytes Size of a block, which is the most memory that one small view can keep alive. */
  constructor(blockBytes: number) {
    this.#blockBytes = blockBytes;
    this.#block = new ArrayBuffer(blockBytes);
  }

  /** Returns a zero-filled array of `length` bytes. */
  allocate(length: number): Uint8Array<ArrayBuffer> { // hot: per task
    assert(
      Number.isInteger(length) && length >= 0,
      "The length of a slab allocation must be a non-negative integer",
    );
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
