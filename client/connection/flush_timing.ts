/**
 * Decides when a client flushes its outbox.
 *
 * Usually that is in the next microtask. But a loop that contains an `await` would then send one message per
 * task. So if flushes follow each other closely, the next one is delayed by some microtasks, for as long as
 * user code keeps submitting.
 */

/**
 * Number of flushes at the start of a burst that are not delayed. It is 2 because a single task causes two
 * flushes: one for its submit and one for its release.
 */
const PROMPT_FLUSHES = 2;
/** Flushes within this number of milliseconds form a burst. It is also the maximum delay of a flush. */
const BURST_MS = 1;
/** Number of microtasks without a request after which user code is assumed to wait for something else. */
const QUIET_MICROTASKS = 32;

/** Coalesces many flush requests into one call, within the current event-loop turn. */
export class FlushTiming {
  readonly #now: () => number;
  readonly #flush: () => void;
  #isDue = false;
  /** Number of flushes in this burst. */
  #count = 0;
  /** Time at which the last flush was requested, or finished its delay. */
  #lastAt = -Infinity;
  /** Number of microtasks since the last request. */
  #quiet = 0;

  /** @param now Returns the time in milliseconds. */
  constructor(now: () => number, flush: () => void) {
    this.#now = now;
    this.#flush = flush;
  }

  /** Whether a flush is scheduled. */
  get isDue(): boolean { // hot: per task
    return this.#isDue;
  }

  /** Whether the scheduled flush is delayed beyond the next microtask. */
  get isWaiting(): boolean {
    return this.#isDue && this.#count > PROMPT_FLUSHES;
  }

  /**
   * Requests a flush. The arguments are ignored if one is already scheduled.
   *
   * @param mayWait Whether the flush may be delayed to merge more tasks into one message. False for Dask's
   * scheduler, where unrelated tasks must not share a graph.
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

  /** Records that a new event-loop turn has started, so the next flush starts a new burst. */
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
