/** Reads how long an HTTP server asks its client to wait. */

/** An HTTP date starts with the day of the week. `Date.parse` alone would also take `-5` or `soon 1`. */
const HTTP_DATE = /^(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun)[a-z]*,? /;

/**
 * Returns the milliseconds that a value of `Retry-After` stands for (RFC 9110, 10.2.3); 0 for a date in the
 * past, and NaN for a malformed value.
 *
 * @param date The response's `Date`. It is the reference for a date, because the clocks may differ.
 */
export function retryAfterMs(value: string, date = ""): number {
  if (/^\d+(\.\d+)?$/.test(value)) return Number(value) * 1000;
  const now = timeOf(date);
  return Math.max(0, timeOf(value) - (Number.isNaN(now) ? Date.now() : now));
}

function timeOf(date: string): number {
  // The obsolete form of `asctime` ends with the year, and is in GMT too.
  return HTTP_DATE.test(date) ? Date.parse(date.replace(/(?<= \d{4})$/, " GMT")) : NaN;
}

/**
 * Returns the milliseconds in `Retry-After`, or else those of the used-up limits in `RateLimit`; 0 if there
 * are none, and NaN if there is only a malformed `Retry-After`.
 */
export function requestedWaitMs(headers: Pick<Headers, "get">): number {
  const value = headers.get("retry-after");
  const after = value ? retryAfterMs(value, headers.get("date") ?? "") : undefined;
  if (after !== undefined && !Number.isNaN(after)) return after;
  const usedUp = (headers.get("ratelimit") ?? "").split(",").filter((limit) => /;\s*r=0\b/.test(limit));
  if (usedUp.length === 0) return after ?? 0;
  return Math.max(...usedUp.map((limit) => Number(/;\s*t=(\d+)/.exec(limit)?.[1] ?? 0) * 1000));
}
