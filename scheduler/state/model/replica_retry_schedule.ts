/**
 * Decides when requests for replicas that have not arrived are repeated.
 *
 * @module
 */

/**
 * Seconds between two renewals, as in Dask's `retire_workers`. A renewal is a check of whether the requests
 * for missing replicas should be repeated.
 */
const SECONDS = 2;
/**
 * For each batch of this number of missing replicas, the requests are repeated one renewal interval later.
 */
export const COPIES_PER_RENEWAL = 5000;
/**
 * Maximum number of renewal intervals before requests are repeated. It must be below 15, because `replicate`
 * may time out after 15 intervals without a new replica.
 */
const RENEWALS_MAX = 10;

/**
 * The schedule for repeating replica requests. The more replicas are missing, the less often the requests are
 * repeated. Otherwise the scheduler would spend all its time encoding long lists of keys, and the receivers
 * decoding them.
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
