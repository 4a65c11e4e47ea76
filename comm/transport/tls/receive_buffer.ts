/**
 * Takes the chunks that a TLS socket receives. While the reader waits for a large frame, they are copied
 * straight into that frame, and the reader wakes once for all chunks of an event-loop turn. Otherwise they
 * are queued, and the socket is paused when the reader falls behind.
 *
 * A socket never writes into the reader's memory itself. That memory may be a `SharedArrayBuffer`, for which
 * the `onread` of Deno 2.9.10 reports bytes that it has not written.
 */

import { freeChunk } from "../../../internal/free_chunk.ts";
import { UnreadBytes } from "../unread_bytes.ts";

/** Size of a dialled socket's buffer in bytes: as much as Deno reads at once. */
const BUFFER_BYTES = 64 * 1024;

/** Number of unread chunks at which the socket is paused. */
const QUEUE_LIMIT = 2;

/** The option `onread` of a socket of `node:net`. */
export interface OnRead {
  /** The memory that the socket fills from its beginning, again and again. */
  readonly buffer: Uint8Array;
  /** Called with the number of bytes that the socket wrote into `buffer`. */
  readonly callback: (length: number, buffer: Uint8Array) => boolean;
}

/** A read that waits for bytes. */
interface PendingRead {
  /** The reader's memory, if it gave any. */
  readonly room: Uint8Array | undefined;
  /** Number of bytes that were copied into `room`. */
  filled: number;
  readonly wake: () => void;
}

/** The bytes that a socket has received and its single reader has not read yet. */
export class ReceiveBuffer {
  readonly #unread = new UnreadBytes();
  #pending: PendingRead | undefined;
  #paused = false;
  #ended = false;
  #discarding = false;
  #error: Error | undefined;
  #flow: (on: boolean) => void = () => {};

  /** Returns the `onread` option for a dialled socket, which then allocates no chunks. */
  onRead(): OnRead {
    return {
      buffer: new Uint8Array(BUFFER_BYTES),
      callback: (length, buffer) => {
        this.#receive(buffer.subarray(0, length));
        return true;
      },
    };
  }

  /** Sets the function that stops and resumes the socket. */
  onFlow(flow: (on: boolean) => void): void {
    this.#flow = flow;
  }

  /** Adds a chunk that an accepted socket has allocated: such a socket has no `onread` option. */
  push(chunk: Uint8Array): void {
    this.#receive(chunk);
    // Left to the garbage collector, the chunks of a fast transfer would pile up to more than 100 MiB.
    if (ownsBuffer(chunk)) freeChunk(chunk.buffer);
  }

  /** Copies a chunk, even if the socket is paused: it may have been in flight. */
  #receive(chunk: Uint8Array): void { // hot: per chunk
    if (this.#discarding || chunk.length === 0) return;
    const pending = this.#pending;
    pending?.wake();
    // A read waits only while the queue is empty, so the room is full before anything is queued.
    this.#unread.pushCopy(pending === undefined ? chunk : fillRoom(pending, chunk));
    if (this.#unread.chunkCount >= QUEUE_LIMIT) this.#setPaused(true);
  }

  /** Returns the next bytes, valid until the next call; `null` at the end. See `ByteStream.read`. */
  async read(room?: Uint8Array): Promise<Uint8Array | null> { // hot: per message
    if (this.#pending !== undefined) {
      throw new TypeError("Cannot read from a stream while another read is pending");
    }
    let chunk = this.#unread.shift();
    if (chunk === undefined && !this.#ended && this.#error === undefined) {
      const { promise, resolve } = Promise.withResolvers<void>();
      const pending = this.#pending = { room, filled: 0, wake: resolve };
      await promise;
      this.#pending = undefined;
      chunk = pending.filled > 0 ? room?.subarray(0, pending.filled) : this.#unread.shift();
    }
    if (this.#unread.chunkCount < QUEUE_LIMIT) this.#setPaused(false);
    if (chunk !== undefined) return chunk;
    if (this.#ended) return null;
    throw this.#error;
  }

  /** Marks the end of the stream: the peer closed its side. */
  end(): void {
    if (this.#error === undefined) this.#ended = true;
    this.#pending?.wake();
  }

  /** Marks the connection as broken. Earlier chunks can still be read. Only the first error is kept. */
  fail(error: Error): void {
    if (!this.#ended) this.#error ??= error;
    this.#pending?.wake();
  }

  /** Drops all chunks, present and future. */
  discard(error: Error): void {
    this.#discarding = true;
    this.#unread.clear();
    this.#ended = false;
    this.fail(error);
    this.#setPaused(false);
  }

  #setPaused(paused: boolean): void {
    if (this.#paused === paused) return;
    this.#paused = paused;
    this.#flow(!paused);
  }
}

/** Copies as much of `chunk` as fits into the room of a read. Returns the rest. */
function fillRoom(read: PendingRead, chunk: Uint8Array): Uint8Array {
  if (read.room === undefined) return chunk;
  const count = Math.min(chunk.length, read.room.length - read.filled);
  read.room.set(chunk.subarray(0, count), read.filled);
  read.filled += count;
  return chunk.subarray(count);
}

/** Whether a chunk is all of its buffer, and so no part of a pool. */
function ownsBuffer(chunk: Uint8Array): chunk is Uint8Array<ArrayBuffer> {
  return chunk.buffer instanceof ArrayBuffer && chunk.length === chunk.buffer.byteLength;
}
