/** A short-lived pool of buffers from freed results, for reuse by new results of similar size. */

import { bestFit, nearMiss } from "../../internal/v8/buffer_sizes.ts";
import type { Clock } from "../../internal/async/clock.ts";
import type { Cache, Ledger } from "../../runtime/memory/ledger.ts";
import { sum } from "../../internal/sum.ts";

/** Minimum time that a buffer stays in the pool, in ms. It expires within twice this time. */
const KEPT_MS = 500;
/** Maximum number of buffers in the pool. */
const COUNT_MAX = 256;

/** A pool of unused buffers. Buffers that it rejects or expires are counted as garbage. */
export class SpareBuffers implements Cache {
  readonly #clock: Pick<Clock, "timer">;
  readonly #ledger: Ledger;
  /** The pooled buffers, oldest first. */
  readonly #buffers: Uint8Array[] = [];
  /** Number of buffers, from the front, that expire when the timer fires. */
  #expiring = 0;
  #cancelTimer: (() => void) | undefined;

  /** Creates a pool within the cache budget of `ledger`. */
  constructor(clock: Pick<Clock, "timer">, ledger: Ledger) {
    this.#clock = clock;
    this.#ledger = ledger;
  }

  /** Adds a buffer, unless the pool is full. */
  add(buffer: Uint8Array): void {
    const isFull = this.#buffers.length === COUNT_MAX || buffer.length > this.#ledger.cacheRoom;
    if (isFull) return this.#ledger.noteDropped(buffer.length);
    this.#buffers.push(buffer);
    this.#ledger.addCached(buffer.length);
    if (this.#cancelTimer === undefined) this.#dropOldest(0);
  }

  /**
   * Removes and returns a buffer of about `nbytes`, if there is one. The buffer may be slightly too small.
   * That tells the caller that result sizes vary, and the caller then allocates a new buffer with room to
   * spare.
   */
  take(nbytes: number): Uint8Array | undefined {
    const best = bestFit(this.#buffers, nbytes);
    const index = best < 0 ? nearMiss(this.#buffers, nbytes) : best;
    if (index < 0) return undefined;
    if (index < this.#expiring) this.#expiring--;
    const [buffer] = this.#buffers.splice(index, 1) as [Uint8Array];
    this.#ledger.addCached(-buffer.length);
    return buffer;
  }

  /** Drops all buffers, and cancels the timer. */
  shed(): void {
    this.#dropOldest(Infinity);
  }

  /** Drops the oldest `count` buffers, and schedules the expiry of the rest. */
  #dropOldest(count: number): void {
    const nbytes = sum(this.#buffers.splice(0, count), ({ length }) => length);
    this.#ledger.addCached(-nbytes);
    this.#ledger.noteDropped(nbytes);
    this.#expiring = this.#buffers.length;
    this.#cancelTimer?.();
    this.#cancelTimer = this.#expiring === 0
      ? undefined
      : this.#clock.timer(KEPT_MS, () => this.#dropOldest(this.#expiring));
  }
}
