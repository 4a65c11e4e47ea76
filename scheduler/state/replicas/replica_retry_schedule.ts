/** Decides when requests for replicas that have not arrived are repeated. */

/**
 * Seconds between two renewals, as in Dask's `retire_workers`. A renewal is a check of whether the requests
 * for missing replicas should be repeated.
 */
const SECONDS = 2;
/** The delay before replica requests are repeated grows by `SECONDS` for every this many missing replicas. */
export const COPIES_PER_RENEWAL = 5000;
/**
 * Maximum delay before replica requests are repeated, in intervals of `SECONDS`. It must be below 15, because
 * `replicate` may time out after 15 intervals without a new replica.
 */
const RENEWALS_MAX = 10;

/**
 * The schedule for repeating replica requests. The more replicas are missing, the less often the requests are
 * repeated. Otherwise the scheduler would spend all its time encoding long lists of keys, and the receivers
 * decoding them.
 */
export class ReplicaRetrySchedule {
  /**
   * Time of the next check whether to repeat the requests, in seconds since the epoch. Initially due at once.
   */
  at = 0;
  /** Number of calls of `renew` since the replicas were last requested. */
  #count = 0;

  /** Returns the schedule for replicas that were requested just now. */
  static after(now: number): ReplicaRetrySchedule {
    const renewal = new ReplicaRetrySchedule();
    renewal.at = now + SECONDS;
    return renewal;
  }

  /** Schedules the next check. Returns whether to repeat the requests now, given `missing` replicas. */
  renew(now: number, missing: number): boolean {
    this.at = now + SECONDS;
    this.#count++;
    if (missing > this.#count * COPIES_PER_RENEWAL && this.#count < RENEWALS_MAX) return false;
    this.#count = 0;
    return true;
  }
}
