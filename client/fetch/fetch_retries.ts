/**
 * Retry limits and back-off for results that can't be fetched, although the scheduler names workers that hold
 * them.
 */

import { CommClosed } from "../../comm/core/errors.ts";
import type { KeyState } from "../state/key_state.ts";

/** Maximum number of consecutive attempts to fetch a result from the same workers, before the fetch fails. */
const ATTEMPTS_MAX = 10;
/** Milliseconds before the third attempt; later attempts wait longer. */
const PAUSE_MS = 100;
const PAUSE_MAX_MS = 2000;

/** Counts the failed attempts of one fetch. */
export class FetchRetries {
  #holders = "";
  #count = 0;
  #breaks = 0;

  /**
   * Records that a connection to the scheduler broke during a fetch. Returns the milliseconds until the next
   * attempt.
   *
   * @throws {Error} `reason`, if that has happened too often.
   */
  broke(reason: Error): number {
    if (++this.#breaks === ATTEMPTS_MAX) throw reason;
    return PAUSE_MS * this.#breaks;
  }

  /**
   * Records that the result of `state` was missing. Returns the milliseconds until the next attempt.
   *
   * @param failureOf Returns why a worker did not reply.
   * @throws {CommClosed} If no attempts are left; the message names the worker and the reason.
   */
  failed(state: KeyState, failureOf: (worker: KeyState["workers"][number]) => string | undefined): number {
    const holders = `${state.key} ${state.workers.join(" ")}`;
    this.#count = holders === this.#holders ? this.#count + 1 : 1;
    this.#holders = holders;
    const [worker] = state.workers;
    if (this.#count < ATTEMPTS_MAX || worker === undefined) {
      return this.#count === 1 ? 0 : Math.min(PAUSE_MS * 2 ** (this.#count - 2), PAUSE_MAX_MS);
    }
    const reason = failureOf(worker) ?? "the worker did not return it";
    throw new CommClosed(
      worker,
      `Cannot fetch the result of "${state.key}": the scheduler says that "${worker}" holds it, but neither this ` +
        `client nor the scheduler could get it in ${ATTEMPTS_MAX} tries: ${reason}. Check the worker's ` +
        `contact address and certificate`,
    );
  }
}
