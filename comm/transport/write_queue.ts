/**
 * A write queue that yields slices for a socket that accepts one write per event-loop turn. Large writes are
 * split, so that this side encrypts one slice while the peer decrypts another. Small writes are coalesced.
 */

import { Fifo } from "../../internal/collections/fifo.ts";

/**
 * Maximum size of a slice in bytes. Without slices, a write of 64 MiB would be encrypted completely, into
 * freshly allocated memory, before the peer received anything.
 *
 * Slices stay below 128 KiB because Deno copies each one. In a worker that is configured to return memory to
 * the OS, glibc maps new memory for every allocation of 128 KiB or more.
 */
export const SLICE_BYTES: number = 96 * 1024;

/** Maximum bytes of a slice that is coalesced from several small chunks. */
const JOINED_BYTES = 64 * 1024;

/** A chunk of a write. It is never empty, because Deno fails a write of zero bytes. */
interface Chunk<Waiter> {
  readonly bytes: Uint8Array;
  /** Length of `bytes` at the time of the write, to detect a detached or resized buffer. */
  readonly length: number;
  /** Set for the last chunk of a write. */
  readonly waiter: Waiter | undefined;
}

/** A queue of unsent writes. Each has a `Waiter`, which is returned when the write is complete. */
export class WriteQueue<Waiter> {
  readonly #chunks = new Fifo<Chunk<Waiter>>();
  /** Number of bytes of the first chunk that were already taken. */
  #at = 0;
  /** Waiters of the writes that the most recently taken slice completes. */
  #ending: Waiter[] = [];

  /** Whether no bytes are queued. */
  get isEmpty(): boolean {
    return this.#chunks.size === 0;
  }

  /** Adds a write. Returns false if it has no bytes; then there is nothing to wait for. */
  push(chunks: readonly Uint8Array[], waiter: Waiter): boolean { // hot: per batch
    let last = chunks.length - 1;
    while (chunks[last]?.length === 0) last--;
    for (let i = 0; i <= last; i++) {
      const bytes = chunks[i] as Uint8Array;
      const { length } = bytes;
      if (length > 0) this.#chunks.push({ bytes, length, waiter: i === last ? waiter : undefined });
    }
    return last >= 0;
  }

  /**
   * Removes and returns the next slice; undefined if the queue is empty.
   *
   * @throws {TypeError} If the buffer of a chunk was transferred or resized after the write.
   */
  take(): Uint8Array | undefined { // hot: per batch
    const first = this.#chunks.at(0);
    if (first === undefined) return undefined;
    let length = first.length - this.#at;
    if (length > SLICE_BYTES) return bytesOf(first).subarray(this.#at, this.#at += SLICE_BYTES);
    let count = 1;
    for (let next; (next = this.#chunks.at(count)) !== undefined; count++) {
      if (length + next.length > JOINED_BYTES) break;
      length += next.length;
    }
    if (count === 1) return this.#takeRest();
    const joined = new Uint8Array(length);
    for (let at = 0; at < length;) {
      const rest = this.#takeRest();
      joined.set(rest, at);
      at += rest.length;
    }
    return joined;
  }

  /** Takes what is left of the first chunk. */
  #takeRest(): Uint8Array {
    const chunk = this.#chunks.at(0) as Chunk<Waiter>;
    const rest = this.#at === 0 ? bytesOf(chunk) : bytesOf(chunk).subarray(this.#at);
    this.#at = 0;
    this.#chunks.drop();
    if (chunk.waiter !== undefined) this.#ending.push(chunk.waiter);
    return rest;
  }

  /** Records that the last slice was sent. Returns the waiters of the writes that it completed. */
  sent(): readonly Waiter[] { // hot: per batch
    const ended = this.#ending;
    this.#ending = [];
    return ended;
  }

  /** Drops all writes, because the connection is broken. Returns their waiters. */
  clear(): readonly Waiter[] {
    for (const { waiter } of this.#chunks) if (waiter !== undefined) this.#ending.push(waiter);
    this.#chunks.drop(this.#chunks.size);
    this.#at = 0;
    return this.sent();
  }
}

function bytesOf({ bytes, length }: Chunk<unknown>): Uint8Array {
  if (bytes.length === length) return bytes;
  throw new TypeError("The memory of a message was transferred or resized before it was sent");
}
