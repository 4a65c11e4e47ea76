/**
 * Large writes cut into slices, so that this side encrypts one while the peer decrypts another.
 *
 * @module
 */

import { Fifo } from "../../internal/fifo.ts";

/**
 * Bytes of a slice. One write of 64 MiB would be encrypted whole before the peer gets anything, into memory
 * that is touched for the first time. Deno copies each slice; from 128 KiB on, glibc would get the memory for
 * that from the system each time, in a worker that is set to give memory back.
 */
export const SLICE_BYTES: number = 96 * 1024;

interface Write<Writer> {
  readonly chunks: readonly Uint8Array[];
  readonly writer: Writer;
  /** Bytes that are not sent yet. */
  left: number;
  index: number;
  at: number;
}

/** Writes that are not sent yet, in order. A `Writer` is who waits for one. */
export class Slices<Writer> {
  readonly #writes = new Fifo<Write<Writer>>();

  /** Adds a write of `length` bytes, at least one. */
  push(chunks: readonly Uint8Array[], length: number, writer: Writer): void { // hot: per batch
    this.#writes.push({ chunks, writer, left: length, index: 0, at: 0 });
  }

  /** Returns the slice to send next. It is never empty: Deno fails such a write. */
  next(): Uint8Array | undefined { // hot: per batch
    const write = this.#writes.at(0);
    if (write === undefined) return undefined;
    for (; write.chunks[write.index]?.length === write.at; write.index++) write.at = 0;
    const chunk = write.chunks[write.index] as Uint8Array;
    const { at } = write;
    return at === 0 && chunk.length <= SLICE_BYTES ? chunk : chunk.subarray(at, at + SLICE_BYTES);
  }

  /** Notes that this slice was sent. Returns its writer if it was the last one of a write. */
  sent({ length }: Uint8Array): Writer | undefined { // hot: per batch
    const write = this.#writes.at(0);
    if (write === undefined) return undefined;
    write.at += length;
    write.left -= length;
    if (write.left > 0) return undefined;
    this.#writes.drop();
    return write.writer;
  }

  /** Drops all writes, because the link is broken. Returns their writers. */
  clear(): Writer[] {
    const writers = Array.from(this.#writes, ({ writer }) => writer);
    this.#writes.drop(writers.length);
    return writers;
  }
}
