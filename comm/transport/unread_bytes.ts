/**
 * Holds the bytes that a channel or a TLS socket has received until they are read. Bulk data goes into blocks
 * that all connections of a thread reuse: fresh memory for each piece would wait for the garbage collector,
 * and add tens of MiB to a process that only forwards it.
 */

import { Fifo } from "../../internal/collections/fifo.ts";
import { freeChunk } from "../../internal/free_chunk.ts";
import { SLICE_BYTES } from "./write_queue.ts";

/** A piece with fewer bytes does not begin a block, so that small messages tie up little memory. */
const BULK_BYTES = 4096;
/** Maximum number of unused blocks that this thread keeps: 6 MiB. */
const FREE_MAX = 64;

const free: ArrayBuffer[] = [];

/** Consecutive bytes. Those of a block start at its beginning, and grow until it is full or read. */
interface Piece {
  bytes: Uint8Array;
  readonly isBlock: boolean;
}

/** A queue of received bytes, with a single reader. */
export class UnreadBytes {
  /** Number of bytes in the queue. */
  length = 0;
  readonly #pieces = new Fifo<Piece>();
  /** The block that the reader is using. */
  #lent: ArrayBuffer | undefined = undefined;

  /** Number of calls of `shift` that would empty the queue. */
  get chunkCount(): number {
    return this.#pieces.size;
  }

  /** Adds bytes without copying them. They must stay valid. */
  push(bytes: Uint8Array): void {
    this.length += bytes.length;
    this.#pieces.push({ bytes, isBlock: false });
  }

  /** Adds a copy of `bytes`. */
  pushCopy(bytes: Uint8Array): void { // hot: per batch
    for (let rest = bytes; rest.length > 0;) {
      let last = this.#pieces.at(-1);
      if (last?.isBlock !== true || last.bytes.length === SLICE_BYTES) {
        if (rest.length < BULK_BYTES) return this.push(new Uint8Array(rest));
        last = { bytes: new Uint8Array(free.pop() ?? new ArrayBuffer(SLICE_BYTES), 0, 0), isBlock: true };
        this.#pieces.push(last);
      }
      const filled = last.bytes.length;
      const part = rest.subarray(0, SLICE_BYTES - filled);
      last.bytes = new Uint8Array(last.bytes.buffer, 0, filled + part.length);
      last.bytes.set(part, filled);
      this.length += part.length;
      rest = rest.subarray(part.length);
    }
  }

  /** Removes and returns the next bytes, if there are any. They are valid until the next call. */
  shift(): Uint8Array | undefined { // hot: per batch
    if (this.#lent !== undefined) {
      if (free.length < FREE_MAX) free.push(this.#lent);
      else freeChunk(this.#lent);
    }
    const piece = this.#pieces.shift();
    this.#lent = piece?.isBlock === true ? piece.bytes.buffer as ArrayBuffer : undefined;
    this.length -= piece?.bytes.length ?? 0;
    return piece?.bytes;
  }

  /** Drops all bytes. */
  clear(): void {
    this.#pieces.drop(this.#pieces.size);
    this.length = 0;
  }
}
