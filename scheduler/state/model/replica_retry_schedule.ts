/**
 * Decides when requests for replicas that have not arrived are repeated.
 *
 * @module
 */

/** Seconds between two renewals, as in Dask's `retire_workers`. */
const SECONDS = 2;
/** Number of missing replicas that delay the next request by one renewal interval. */
export const COPIES_PER_RENEWAL = 5000;
/** Maximum number of intervals between requests. `replicate` may give up after 15 without a new replica. */
const RENEWALS_MAX = 10;

/**
 * The schedule for repeating replica requests. Long lists are repeated less often, or the scheduler would
 * spend all its time encoding them, and the receivers decoding them.
 */
export class Renewal {
  /** Time of the next renewal, in seconds since the epoch. The first is due immediately. */
  at = 0;
  /** Number of renewals since the replicas were last requested. */
  #count = 0;

  /** Returns the schedule for replicas that were requested just now. */
  static after(now: number): Renewal {
    const renewal = new Renewal();
    renewal.at = now + SECONDS;
    return renewal;
  }

  /** Schedules the next renewal. Returns whether to repeat the request now, given `missing` replicas. */
  renew(now: number, missing: number): boolean {
    this.at = now + SECONDS;
    this.#count++;
    if (missing > this.#count * COPIES_PER_RENEWAL && this.#count < RENEWALS_MAX) return false;
    this.#count = 0;
    return true;
  }
}
