/**
 * How many results a stream fetches before they are read. It asks for some before their tasks end, so this
 * goes by the sizes of results that were fetched before.
 *
 * @module
 */

import type { Serialized } from "../../protocol/msgpack/serialized.ts";

/** Number of results at first, and if they are large. */
const AHEAD_MIN = 8;
/** Limits the memory if large results follow small ones. */
const AHEAD_MAX = 64;
/** Bytes up to which a result is small: a request for it costs more than its transfer. */
const SMALL_BYTES = 64 * 1024;

/** What one stream has learnt about the sizes of its results. */
export class FetchWindow {
  #fetched = 0;
  #largest = 0;

  /** Whether results were fetched, and all were small. Then further ones are fetched together. */
  get areSmall(): boolean {
    return this.#fetched > 0 && this.#largest <= SMALL_BYTES;
  }

  /** Notes the size of a fetched result. A compressed one may be far larger than it looks. */
  note({ header: { compression }, nbytes }: Pick<Serialized, "header" | "nbytes">): void {
    const isCompressed = Array.isArray(compression) && compression.some((name) => name !== null);
    this.#fetched++;
    this.#largest = Math.max(this.#largest, isCompressed ? Infinity : nbytes);
  }

  /** Returns how many more results to fetch, if `ahead` were asked for and are not read. */
  room(ahead: number): number {
    if (!this.areSmall) return Math.max(AHEAD_MIN - ahead, 0);
    const limit = Math.min(AHEAD_MIN + this.#fetched, AHEAD_MAX);
    // To fill each place as it becomes free would take a request for each result.
    return ahead <= limit / 2 ? limit - ahead : 0;
  }
}
