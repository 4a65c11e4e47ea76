/**
 * Decides how many results a stream prefetches. Some are requested before their tasks end, so the window is
 * based on the sizes of earlier results.
 */

import type { Serialized } from "../../protocol/msgpack/serialized.ts";

/** Number of results to prefetch at the start of a stream, and whenever results are large. */
const AHEAD_MIN = 8;
/** Maximum number of results to prefetch. It bounds memory use if large results follow small ones. */
const AHEAD_MAX = 64;
/** Maximum size in bytes of a "small" result, whose request costs more than its transfer. */
const SMALL_BYTES = 64 * 1024;

/** The prefetch window of one stream. */
export class PrefetchWindow {
  #fetched = 0;
  #largest = 0;

  /** Whether some results were fetched, and all were small. Further fetches are then batched. */
  get areSmall(): boolean {
    return this.#fetched > 0 && this.#largest <= SMALL_BYTES;
  }

  /** Records the size of a fetched result. A compressed result counts as large, as it may expand a lot. */
  note({ header: { compression }, nbytes }: Pick<Serialized, "header" | "nbytes">): void {
    const isCompressed = Array.isArray(compression) && compression.some((name) => name !== null);
    this.#fetched++;
    this.#largest = Math.max(this.#largest, isCompressed ? Infinity : nbytes);
  }

  /** Returns how many more results to fetch, given that `ahead` results are requested but not yet read. */
  room(ahead: number): number {
    if (!this.areSmall) return Math.max(AHEAD_MIN - ahead, 0);
    const limit = Math.min(AHEAD_MIN + this.#fetched, AHEAD_MAX);
    // Refill the window only when it is half empty. Refilling after every result would take one request per
    // result.
    return ahead <= limit / 2 ? limit - ahead : 0;
  }
}
