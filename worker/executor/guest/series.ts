/**
 * Decides how far a series of requests runs; see `ExecutionRequest.after`.
 *
 * @module
 */

import type { Key } from "../../../protocol/messages/types/common.ts";

/** Milliseconds after which a series ends, so that other callers get their turn. */
const SERIES_MS = 2;
/** Bytes of results after which it ends: its caller may be slow to send them on. */
const SERIES_BYTES = 2 ** 20;

/** The series that a thread runs. */
export class Series {
  /** The request that began last, once it has returned. */
  #returned: Key | undefined = undefined;
  #beganAt = 0;
  #bytes = 0;

  /** Returns whether a request may begin at the time `now`. One that follows no other begins a new series. */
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
