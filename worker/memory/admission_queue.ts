/**
 * Holds back the main thread's large allocations until there is room: disk reads and fetches. They can
 * fill memory faster than the governor polls it, and a pause does not stop reads, because prefetched tasks
 * and peers still need their data.
 */

import { Fifo } from "../../internal/collections/fifo.ts";
import { STEP_BYTES } from "../../runtime/memory/policy.ts";

/** Admits allocations in FIFO order. */
export class AdmissionQueue {
  readonly #admits: (nbytes: number) => boolean;
  readonly #waiting = new Fifo<{ readonly nbytes: number; readonly begin: () => void }>();
  /** Total bytes of the admitted allocations that are not complete, and so may not be resident yet. */
  #admitted = 0;
  /** Bytes that may still be admitted without another call of `admits`. */
  #allowed = 0;

  /** @param admits Whether the process may grow by `nbytes` now. */
  constructor(admits: (nbytes: number) => boolean) {
    this.#admits = admits;
  }

  /** Bytes of the first allocation that waits; 0 if none does. */
  get wanted(): number {
    return this.#waiting.at(0)?.nbytes ?? 0;
  }

  /** Calls `allocate` immediately, with a promise that resolves when it may allocate `nbytes` bytes. */
  async pass<T>(nbytes: number, allocate: (room: Promise<void>) => Promise<T>): Promise<T> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#waiting.push({ nbytes, begin: resolve });
    if (this.#waiting.size === 1) this.#admit();
    try {
      return await allocate(promise);
    } finally {
      this.#admitted -= nbytes;
      this.#admit();
    }
  }

  /** Admits the allocations for which there is room now. */
  recheck(): void {
    this.#allowed = 0;
    this.#admit();
  }

  #admit(): void {
    for (let next = this.#waiting.at(0); next !== undefined; next = this.#waiting.at(0)) {
      if (this.#allowed < next.nbytes) {
        if (!this.#admits(this.#admitted + next.nbytes)) return;
        this.#allowed = STEP_BYTES;
      }
      this.#allowed -= next.nbytes;
      this.#waiting.drop();
      this.#admitted += next.nbytes;
      next.begin();
    }
  }
}
