/**
 * Decides when a client sends what waits in its outbox.
 *
 * Usually that is in the next microtask. But a loop with an `await` in it would then make a message for each
 * task. So if flushes follow each other closely, the next one waits for some microtasks, as long as the
 * program goes on (`docs/decisions/0146-loops-share-messages.md`).
 *
 * @module
 */

/** Number of flushes of a burst that don't wait. A single task makes two: its submit and its release. */
const PROMPT_FLUSHES = 2;
/** Milliseconds within which flushes belong to one burst, and for which one of them waits for more. */
const BURST_MS = 1;
/** Microtasks without a request after which the program is taken to wait for something else. */
const QUIET_MICROTASKS = 32;

/** Calls a function once for many requests, before the event loop goes on. */
export class FlushTiming {
  readonly #now: () => number;
  readonly #flush: () => void;
  #isDue = false;
  /** Flushes in this burst. */
  #count = 0;
  /** When the last flush was requested, or ended its wait. */
  #lastAt = -Infinity;
  /** Microtasks since the last request. */
  #quiet = 0;

  /** @param now Returns the time in milliseconds. */
  constructor(now: () => number, flush: () => void) {
    this.#now = now;
    this.#flush = flush;
  }

  /** Whether a flush will come. */
  get isDue(): boolean { // hot: per task
    return this.#isDue;
  }

  /** Whether it waits for more than the next microtask. */
  get isWaiting(): boolean {
    return this.#isDue && this.#count > PROMPT_FLUSHES;
  }

  /**
   * Asks for a flush. The arguments count only if none is due.
   *
   * @param mayWait False for Dask's scheduler: see `Outbox.mayMixCallers`.
   */
  request(now: number, mayWait = true): void { // hot: per task
    this.#quiet = 0;
    if (this.#isDue) return;
    this.#isDue = true;
    this.#count = mayWait && now - this.#lastAt < BURST_MS ? this.#count + 1 : 1;
    this.#lastAt = now;
    if (this.#count <= PROMPT_FLUSHES) queueMicrotask(this.#flushNow);
    else void this.#flushWhenQuiet(now + BURST_MS);
  }

  /** The event loop has gone on, so the next flush is the first of a burst. */
  endBurst(): void { // hot: per batch
    this.#count = 0;
  }

  async #flushWhenQuiet(until: number): Promise<void> {
    do {
      await undefined;
      this.#lastAt = this.#now();
    } while (++this.#quiet < QUIET_MICROTASKS && this.#lastAt < until);
    this.#flushNow();
  }

  readonly #flushNow = (): void => {
    this.#isDue = false;
    this.#flush();
  };
}
