/**
 * When copies that have not come are asked for again.
 *
 * @module
 */

/** Seconds between two renewals, as in Dask's `retire_workers`. */
const SECONDS = 2;
/** For each so many missing copies, the next request waits one renewal. */
export const COPIES_PER_RENEWAL = 5000;
/** The most renewals that it waits. `replicate` may give up after 15 without a new copy. */
const RENEWALS_MAX = 10;

/**
 * The times at which missing copies may be asked for again. Long lists wait longer, or the scheduler would do
 * nothing but write them, and receivers nothing but read them.
 */
export class Renewal {
  /** Time of the next one, in seconds since the epoch. The first is due at once. */
  at = 0;
  /** Renewals since the copies were last asked for. */
  #count = 0;

  /** Returns the renewal of copies that were asked for just now. */
  static after(now: number): Renewal {
    const renewal = new Renewal();
    renewal.at = now + SECONDS;
    return renewal;
  }

  /** Sets the time of the next renewal. Returns whether so many missing copies are asked for now. */
  renew(now: number, missing: number): boolean {
    this.at = now + SECONDS;
    this.#count++;
    if (missing > this.#count * COPIES_PER_RENEWAL && this.#count < RENEWALS_MAX) return false;
    this.#count = 0;
    return true;
  }
}
