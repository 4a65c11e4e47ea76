/**
 * Throttles reads of spilled results while memory is low. Reads can fill memory faster than the worker polls
 * it, and the results evicted to make room linger as garbage. Pausing does not stop reads: prefetched tasks
 * and peers' requests still need their data.
 *
 * @module
 */

import { Fifo } from "../../internal/collections/fifo.ts";

/**
 * Number of consecutive memory checks without free memory after which reads proceed anyway. The callers that
 * wait for the reads may be the ones that hold the memory.
 */
const WAIT_CHECKS_MAX = 20;
/**
 * Maximum milliseconds for which reads are held back. Short, because a closing worker has only seconds to
 * read its spilled results and move them to other workers.
 */
const WAIT_MS_MAX = 2000;
/** Bytes that may be read before `hasRoom` is called again. Calling it costs as much as a small read. */
const BYTES_PER_CHECK = 2 ** 20;

/** Admits disk reads in FIFO order while there is enough memory. */
export class ReadThrottle implements Disposable {
  readonly #hasRoom: (reading: number) => boolean;
  readonly #maxChecks: number;
  readonly #waiting = new Fifo<{ readonly nbytes: number; readonly begin: () => void }>();
  /** Total bytes of the reads in progress. */
  #reading = 0;
  #checksWithoutRoom = 0;
  /** Bytes that may still be admitted without another call of `hasRoom`. */
  #allowed = 0;

  /**
   * @param hasRoom Whether there would be enough memory after reading `reading` more bytes.
   * @param intervalMs Milliseconds between memory checks.
   */
  constructor(hasRoom: (reading: number) => boolean, intervalMs: number) {
    this.#maxChecks = Math.min(WAIT_CHECKS_MAX, Math.floor(WAIT_MS_MAX / intervalMs));
    this.#hasRoom = hasRoom;
  }

  /** Calls `read` immediately, with a promise that resolves when it may allocate `nbytes` bytes. */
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

  /** Re-evaluates the waiting reads. Called after each periodic memory check. */
  recheck(): void {
    this.#checksWithoutRoom = this.#hasRoom(0) ? 0 : this.#checksWithoutRoom + 1;
    this.#allowed = 0;
    this.#admit();
  }

  #admit(): void {
    for (let read = this.#waiting.at(0); read !== undefined; read = this.#waiting.at(0)) {
      if (this.#allowed <= 0) {
        if (this.#checksWithoutRoom < this.#maxChecks && !this.#hasRoom(this.#reading)) return;
        this.#allowed = BYTES_PER_CHECK;
      }
      this.#allowed -= read.nbytes;
      this.#waiting.drop();
      this.#reading += read.nbytes;
      read.begin();
    }
  }

  /** Admits all current and future reads. Call it after the last memory check. */
  [Symbol.dispose](): void {
    this.#checksWithoutRoom = Infinity;
    this.#admit();
  }
}
