/**
 * Has reads from disk wait for memory. They fill it faster than a worker looks at it, and the results that
 * make room for them stay as garbage for a while. A pause does not stop them: tasks were handed out ahead,
 * and peers go on asking.
 *
 * @module
 */

import { Fifo } from "../../internal/collections/fifo.ts";

/** Looks without room after which reads go on anyway: what waits for them may be holding the memory. */
const PATIENCE = 20;
/** They are fewer if they would take longer: a worker that must end has seconds to hand results over. */
const PATIENCE_MS = 2000;
/** Bytes that may be read for each call of `hasRoom`: a call takes as long as a short read. */
const BYTES_PER_ANSWER = 2 ** 20;

/** Lets reads begin in their order, while there is room. */
export class ReadGate implements Disposable {
  readonly #hasRoom: (reading: number) => boolean;
  readonly #patience: number;
  readonly #waiting = new Fifo<{ readonly nbytes: number; readonly begin: () => void }>();
  /** Bytes of the reads that have begun, and not ended. */
  #reading = 0;
  #looksWithoutRoom = 0;
  /** Bytes that may still begin without another call of `hasRoom`. */
  #allowed = 0;

  /**
   * @param hasRoom Whether there is memory left when so many bytes have been read.
   * @param intervalMs Milliseconds between two looks.
   */
  constructor(hasRoom: (reading: number) => boolean, intervalMs: number) {
    this.#patience = Math.min(PATIENCE, Math.floor(PATIENCE_MS / intervalMs));
    this.#hasRoom = hasRoom;
  }

  /** Calls `read` at once, with a promise that tells when it may take `nbytes` bytes of memory. */
  async pass<T>(nbytes: number, read: (room: Promise<void>) => Promise<T>): Promise<T> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#waiting.push({ nbytes, begin: resolve });
    if (this.#waiting.size === 1) this.#admit();
    try {
      return await read(promise);
    } finally {
      this.#reading -= nbytes;
      this.#admit();
    }
  }

  /** Called at intervals, after something was done to make room. */
  look(): void {
    this.#looksWithoutRoom = this.#hasRoom(0) ? 0 : this.#looksWithoutRoom + 1;
    this.#allowed = 0;
    this.#admit();
  }

  #admit(): void {
    for (let read = this.#waiting.at(0); read !== undefined; read = this.#waiting.at(0)) {
      if (this.#allowed <= 0) {
        if (this.#looksWithoutRoom < this.#patience && !this.#hasRoom(this.#reading)) return;
        this.#allowed = BYTES_PER_ANSWER;
      }
      this.#allowed -= read.nbytes;
      this.#waiting.drop();
      this.#reading += read.nbytes;
      read.begin();
    }
  }

  /** Lets all reads begin, now and later. Call it after the last look. */
  [Symbol.dispose](): void {
    this.#looksWithoutRoom = Infinity;
    this.#admit();
  }
}
