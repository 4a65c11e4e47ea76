/**
 * The writes of a link, as slices for a socket that takes one in each turn of the event loop. Large writes
 * are cut, so that this side encrypts one slice while the peer decrypts another. Small ones are joined.
 *
 * @module
 */

import { Fifo } from "../../internal/collections/fifo.ts";

/**
 * Bytes of a slice. One write of 64 MiB would be encrypted whole before the peer gets anything, into memory
 * that is touched for the first time. Deno copies each slice; from 128 KiB on, glibc would get the memory for
 * that from the system each time, in a worker that is set to give memory back.
 */
export const SLICE_BYTES: number = 96 * 1024;

/** Chunks that wait together are copied into one slice of up to so many bytes. */
const JOINED_BYTES = 64 * 1024;

/** A chunk of a write. It is not empty: Deno fails a write of no bytes. */
interface Chunk<Waiter> {
  readonly bytes: Uint8Array;
  /** Its length when it was written. */
  readonly length: number;
  /** Set for the last chunk of a write. */
  readonly waiter: Waiter | undefined;
}

/** Writes that are not sent yet, in order. A `Waiter` stands for whoever waits for one. */
export class Slices<Waiter> {
  readonly #chunks = new Fifo<Chunk<Waiter>>();
  /** Bytes of the first chunk that were taken. */
  #at = 0;
  /** Those whose writes end with the slice that was taken last. */
  #ending: Waiter[] = [];

  /** Whether no bytes wait. */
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
   * Takes the next slice, if a write waits.
   *
   * @throws {TypeError} If the memory of a chunk was transferred or shrunk meanwhile.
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

  /** Notes that the last slice was sent. Returns those whose writes ended with it. */
  sent(): readonly Waiter[] { // hot: per batch
    const ended = this.#ending;
    this.#ending = [];
    return ended;
  }

  /** Drops all writes, because the link is broken. Returns those who waited. */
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
