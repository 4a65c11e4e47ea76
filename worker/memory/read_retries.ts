/**
 * Outlasts faults of the system, such as too many open files, when results are read from disk: a scattered
 * value can't be computed again.
 *
 * @module
 */

import { getLogger } from "../../runtime/config/logging.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { messageOf } from "../../internal/errors.ts";
import { mayPass } from "../../internal/runtime.ts";

const logger = getLogger("distributed.worker.memory");

/** Milliseconds until a read is tried again, … */
const AGAIN_MS = 500;
/** … and for which reads may fail. */
const PATIENCE_MS = 30_000;

/** Tries reads again. All of them share the time, so that a dead disk is waited for once. */
export class ReadRetries {
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  /** Times of the first and the last of the reads that failed in a row. */
  #first = -Infinity;
  #last = -Infinity;

  /** @param signal Ends all waits. */
  constructor(clock: Clock, signal: AbortSignal) {
    this.#clock = clock;
    this.#signal = signal;
  }

  /** Calls `read` until it succeeds. Throws a fault that stays, or any once the result is not wanted. */
  async run<T>(read: () => Promise<T>, isWanted: () => boolean): Promise<T> {
    for (let waited = 0;; waited += AGAIN_MS) {
      try {
        const value = await read();
        this.#last = -Infinity;
        return value;
      } catch (error) {
        // `waited`: others may succeed meanwhile, and so begin the shared time anew.
        if (!mayPass(error) || this.#noteFault() >= PATIENCE_MS || waited >= PATIENCE_MS) throw error;
        if (waited === 0 && this.#first === this.#last) {
          logger.warning(`${messageOf(error)}. Trying again for ${PATIENCE_MS / 1000} s`);
        }
        await this.#clock.sleep(AGAIN_MS, this.#signal);
        if (!isWanted()) throw error;
      }
    }
  }

  /** Returns for how many milliseconds reads have failed. */
  #noteFault(): number {
    const now = this.#clock.now();
    if (now - this.#last > PATIENCE_MS) this.#first = now;
    this.#last = now;
    return now - this.#first;
  }
}
