/** Logs warnings before certificates and revocation lists expire. */

import { getLogger } from "../../runtime/config/logging.ts";

const logger = getLogger("distributed.security");

const DAY_MS = 86_400_000;

/** Days before expiry at which a warning is logged. */
const WARNING_DAYS: readonly number[] = [30, 7, 1];

/**
 * Maximum number of logged warnings that are remembered to avoid repeats. Without a maximum, the certificates
 * of peers that have left would accumulate.
 */
const REMEMBERED_MAX = 4096;

/** Whole days until `end`; negative afterwards. */
export function daysLeft(end: Date, now: number): number {
  return Math.floor((end.getTime() - now) / DAY_MS);
}

/** Warns once for each threshold that a certificate or revocation list passes. */
export class ExpiryWarnings {
  /**
   * For each certificate or revocation list, the lowest threshold (in days) that a warning was logged for.
   * The key is its name and expiry time.
   */
  readonly #warned = new Map<string, number>();

  /**
   * Warns if `thing` has passed a threshold since the last check.
   *
   * @param name Returns its name for the message. This is lazy because naming 1,000 peer certificates is
   * slow.
   * @param thresholds Days before expiry, in descending order.
   */
  check(
    name: () => string,
    thing: { readonly validTo: Date },
    now: number,
    thresholds: readonly number[] = WARNING_DAYS,
  ): void {
    const left = (thing.validTo.getTime() - now) / DAY_MS;
    const passed = left < 0 ? 0 : thresholds.findLast((days) => left <= days);
    if (passed === undefined) return;
    const what = name();
    const id = `${what} ${thing.validTo.getTime()}`;
    const before = this.#warned.get(id);
    if (before !== undefined && before <= passed) return;
    if (this.#warned.size >= REMEMBERED_MAX) this.#warned.clear();
    this.#warned.set(id, passed);
    const when = thing.validTo.toISOString();
    if (left < 0) logger.error(`${what} has expired on ${when}`);
    else logger.warning(`${what} expires in ${daysText(left)}, on ${when}: renew it`);
  }
}

function daysText(left: number): string {
  if (left < 1) return "less than a day";
  const days = Math.floor(left);
  return days === 1 ? "1 day" : `${days} days`;
}
