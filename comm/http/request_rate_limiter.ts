/** Rate-limits HTTP requests, so that a client that floods a role slows only itself, and not the cluster. */

import type { Clock } from "../../internal/async/clock.ts";

/** Maximum sustained number of requests per second. A request takes about 0.1 ms of CPU time or more. */
const PER_SECOND = 200;
/** Number of requests allowed in a burst, because a browser loads several resources at once. */
const BURST = 50;

/** Delays requests that exceed the rate limit. */
export class RequestRateLimiter {
  readonly #clock: Clock;
  /** Time (ms) at which the most recent request may be served under the rate limit. */
  #dueAt = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Resolves when a request may be served; rejects if `signal` is aborted first.
   *
   * @param cost Cost of the request, as a multiple of an ordinary one.
   */
  async acquire(signal: AbortSignal, cost = 1): Promise<void> {
    const now = this.#clock.now();
    this.#dueAt = Math.max(this.#dueAt, now - BURST * 1000 / PER_SECOND) +
      cost * 1000 / PER_SECOND;
    if (this.#dueAt > now) await this.#clock.sleep(this.#dueAt - now, signal);
  }
}
