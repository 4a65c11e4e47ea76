/**
 * Buffers the chunks that a TLS socket receives until they are read.
 *
 * A dialled socket writes into this queue's buffers (the `onread` option), which are reused once the reader
 * is done with them. An accepted socket has no such option, and allocates its own chunks (`data` events),
 * which are freed at that point. Either way, the socket is paused when the reader falls behind.
 *
 * A socket never writes directly into the reader's memory. That memory may be a `SharedArrayBuffer`, for
 * which the `onread` of Deno 2.9.10 reports bytes that it has not written.
 */

import { freeChunk } from "../../../internal/free_chunk.ts";

/** Size of a receive buffer in bytes. A larger one gains nothing, because a TLS record has at most 16 KiB. */
const BUFFER_BYTES = 64 * 1024;

/** Number of unread chunks at which the socket is paused. */
const QUEUE_LIMIT = 2;

/** The option `onread` of a socket of `node:net`. */
export interface OnRead {
  /** Returns memory for the socket to fill from its beginning. */
  readonly buffer: () => Uint8Array;
  /** Called with the number of bytes that the socket wrote into `buffer`. */
  readonly callback: (length: number, buffer: Uint8Array) => boolean;
}

/** A queue of the chunks that a socket has received and its single reader has not read yet. */
export class ReceiveBuffer {
  readonly #free: ArrayBufferLike[] = [];
  /** Our buffers that the socket or the reader is using. */
  readonly #used = new Set<ArrayBufferLike>();
  #chunks: Uint8Array[] = [];
  #waiting: PromiseWithResolvers<Uint8Array | null> | undefined;
  /** The chunk that the last `read` returned. Its buffer is not reused until the next `read`. */
  #lent: Uint8Array | undefined;
  #paused = false;
  #ended = false;
  #discarding = false;
  #error: Error | undefined;
  #flow: (on: boolean) => void = () => {};

  /** Returns memory for the socket to fill from its beginning. */
  readonly buffer = (): Uint8Array => {
    const own = this.#free.pop() ?? new ArrayBuffer(BUFFER_BYTES);
    this.#used.add(own);
    return new Uint8Array(own);
  };

  /** The `onread` option that makes a socket write into this queue. */
  readonly onRead: OnRead = {
    buffer: this.buffer,
    callback: (length, buffer) => {
      this.push(buffer.subarray(0, length));
      return true;
    },
  };

  /** Sets the function that stops and resumes the socket. */
  onFlow(flow: (on: boolean) => void): void {
    this.#flow = flow;
  }

  /** Adds a chunk from the socket. Chunks that were in flight when the socket was paused are accepted too. */
  push({ buffer, byteOffset, length }: Uint8Array): void {
    // Not a `Buffer`, whose `slice` would return a view of memory that is about to be freed.
    const chunk = new Uint8Array(buffer, byteOffset, length);
    if (this.#discarding) return this.#reuse(chunk);
    const waiting = this.#waiting;
    if (waiting !== undefined) {
      this.#waiting = undefined;
      this.#lent = chunk;
      waiting.resolve(chunk);
      return;
    }
    this.#chunks.push(chunk);
    if (this.#paused || this.#chunks.length < QUEUE_LIMIT) return;
    this.#paused = true;
    this.#flow(false);
  }

  /** Next chunk, valid until the next call; `null` at the end. */
  read(): Promise<Uint8Array | null> {
    if (this.#waiting !== undefined) {
      return Promise.reject(new TypeError("Cannot read from a stream while another read is pending"));
    }
    this.#release();
    const chunk = this.#chunks.shift();
    if (chunk !== undefined) {
      this.#lent = chunk;
      if (this.#chunks.length < QUEUE_LIMIT) this.#wake();
      return Promise.resolve(chunk);
    }
    if (this.#ended) return Promise.resolve(null);
    if (this.#error !== undefined) return Promise.reject(this.#error);
    this.#waiting = Promise.withResolvers();
    this.#wake();
    return this.#waiting.promise;
  }

  /** Marks the end of the stream: the peer closed its side. */
  end(): void {
    if (this.#error === undefined) this.#ended = true;
    this.#settle((waiting) => waiting.resolve(null));
  }

  /** Marks the connection as broken. Earlier chunks can still be read. Only the first error is kept. */
  fail(error: Error): void {
    if (this.#ended || this.#error !== undefined) return;
    this.#error = error;
    this.#settle((waiting) => waiting.reject(error));
  }

  /** Drops all chunks, present and future. */
  discard(error: Error): void {
    this.#discarding = true;
    this.#chunks = [];
    this.#ended = false;
    this.fail(error);
    this.#wake();
  }

  #release(): void {
    const lent = this.#lent;
    if (lent === undefined) return;
    this.#lent = undefined;
    // Left to the garbage collector, the chunks of a fast transfer would pile up to more than 100 MiB.
    if (!this.#used.has(lent.buffer) && ownsBuffer(lent)) freeChunk(lent.buffer);
    else this.#reuse(lent);
  }

  #reuse({ buffer }: Uint8Array): void {
    if (this.#used.delete(buffer) && this.#free.length < QUEUE_LIMIT) this.#free.push(buffer);
  }

  #wake(): void {
    if (!this.#paused) return;
    this.#paused = false;
    this.#flow(true);
  }

  #settle(settle: (waiting: PromiseWithResolvers<Uint8Array | null>) => void): void {
    const waiting = this.#waiting;
    this.#waiting = undefined;
    if (waiting !== undefined) settle(waiting);
  }
}

/** Whether a chunk is all of its buffer, and so no part of a pool. */
function ownsBuffer(chunk: Uint8Array): chunk is Uint8Array<ArrayBuffer> {
  return chunk.buffer instanceof ArrayBuffer && chunk.length === chunk.buffer.byteLength;
}
