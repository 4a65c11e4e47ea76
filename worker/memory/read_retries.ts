/**
 * Retries reads of spilled results after transient system errors, such as too many open files. Giving up
 * loses the result, and a scattered value cannot be recomputed.
 */

import { getLogger } from "../../runtime/config/logging.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { messageOf } from "../../internal/errors.ts";
import { hasTransientCause } from "../../internal/system_errors.ts";
import { retry } from "../../internal/async/retry.ts";

const logger = getLogger("distributed.worker.memory");

/** Milliseconds between retries. */
const RETRY_MS = 500;
/** Milliseconds of continuous failure after which reads give up. */
const GIVE_UP_MS = 30_000;

/** Retries failed reads. All reads share one time budget, so that a dead disk is waited for only once. */
export class ReadRetries {
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  /** Times of the first and last failure in the current run of failures. */
  #first = -Infinity;
  #last = -Infinity;

  /** @param signal Aborts all waits between retries. */
  constructor(clock: Clock, signal: AbortSignal) {
    this.#clock = clock;
    this.#signal = signal;
  }

  /** Calls `read` until it succeeds. Throws if the error persists, or the result is no longer wanted. */
  async run<T>(read: () => Promise<T>, isWanted: () => boolean): Promise<T> {
    const attempt = (failures: number) =>
      failures === 0 || isWanted() ? read() : Promise.reject(new Error("the result is no longer wanted"));
    const value = await retry(attempt, {
      clock: this.#clock,
      signal: this.#signal,
      delayMs: RETRY_MS,
      shouldRetry: (error, failures) => {
        if (!hasTransientCause(error)) return false;
        // Also limit this read's own wait, because other reads may succeed and reset the shared budget.
        if (this.#noteFault() >= GIVE_UP_MS || failures * RETRY_MS > GIVE_UP_MS) return false;
        if (failures === 1 && this.#first === this.#last) {
          logger.warning(`${messageOf(error)}. Trying again for ${GIVE_UP_MS / 1000} s`);
        }
        return true;
      },
    });
    this.#last = -Infinity;
    return value;
  }

  /** Records a failure. Returns how long reads have been failing, in milliseconds. */
  #noteFault(): number {
    const now = this.#clock.now();
    if (now - this.#last > GIVE_UP_MS) this.#first = now;
    this.#last = now;
    return now - this.#first;
  }
}
