/**
 * How fast requests are answered. The role has other work, and who asks without a pause waits, not the
 * cluster.
 *
 * @module
 */

import type { Clock } from "../../internal/async/clock.ts";

/** Answers per second in the long run; each takes about a tenth of a millisecond, or more. */
const PER_SECOND = 200;
/** Answers that can be given at once: a browser asks for some things together. */
const BURST = 50;

/** Has requests wait for their turn. */
export class RequestPacer {
  readonly #clock: Clock;
  /** When the next answer is due, if all have their time. */
  #dueAt = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Resolves when a request may be answered; rejects if `signal` is aborted before.
   *
   * @param cost Number of usual answers that take as long as this one.
   */
  async turn(signal: AbortSignal, cost = 1): Promise<void> {
    const now = this.#clock.now();
    this.#dueAt = Math.max(this.#dueAt, now - BURST * 1000 / PER_SECOND) +
      cost * 1000 / PER_SECOND;
    if (this.#dueAt > now) await this.#clock.sleep(this.#dueAt - now, signal);
  }
}
