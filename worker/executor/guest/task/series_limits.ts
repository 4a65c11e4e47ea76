/**
 * Limits the time and memory of a series: requests that run back to back in a thread. See
 * `ExecutionRequest.after`.
 */

import type { Key } from "../../../../protocol/messages/types/field_validators.ts";

/**
 * Milliseconds after which a series (one caller's back-to-back actor calls) ends, so that other callers get
 * their turn.
 */
const SERIES_MS = 2;
/** Bytes of results after which a series ends, as the caller may be slow to forward them. */
const SERIES_BYTES = 2 ** 20;

/** The budget of the series that a thread is running. */
export class SeriesLimits {
  /** Key of the latest request, if it has returned. */
  #returned: Key | undefined = undefined;
  #beganAt = 0;
  #bytes = 0;

  /** Returns whether a request may start at the time `now`. A request without `after` starts a new series. */
  admit(after: Key | undefined, now: number): boolean { // hot: per call
    const returned = this.#returned;
    this.#returned = undefined;
    if (after !== undefined) {
      return after === returned && now - this.#beganAt < SERIES_MS && this.#bytes < SERIES_BYTES;
    }
    this.#beganAt = now;
    this.#bytes = 0;
    return true;
  }

  /** Notes that a request has returned. */
  noteResult(key: Key, nbytes: number): void { // hot: per call
    this.#returned = key;
    this.#bytes += nbytes;
  }
}
