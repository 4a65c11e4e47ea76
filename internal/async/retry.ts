/** Repeats an operation that fails with transient errors. */

import type { Clock } from "./clock.ts";

/** When and how soon {@linkcode retry} makes another attempt. */
export interface RetryOptions {
  /** Clock for the delays. */
  readonly clock: Pick<Clock, "sleep">;
  /** Ends a delay, and with it the retries, with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Whether to make another attempt after `failures` failed ones. If not, `error` is thrown. To give up with
   * another error, throw that.
   */
  readonly shouldRetry: (error: unknown, failures: number) => boolean;
  /**
   * Milliseconds before the next attempt. In a role, take jitter from its `Platform`, so that simulations
   * repeat.
   */
  readonly delayMs: number | ((failures: number, error: unknown) => number);
}

/** Calls `attempt`, with the number of failures so far, until it succeeds or `shouldRetry` gives up. */
export async function retry<T>(
  attempt: (failures: number) => Promise<T>,
  { clock, signal, shouldRetry, delayMs }: RetryOptions,
): Promise<T> {
  for (let failures = 0;;) {
    try {
      return await attempt(failures);
    } catch (error) {
      if (!shouldRetry(error, ++failures)) throw error;
      const delay = typeof delayMs === "number" ? delayMs : delayMs(failures, error);
      if (delay > 0) await clock.sleep(delay, signal);
    }
  }
}

/** Returns delays that are `firstMs` after the first failure, and double with each one, up to `maxMs`. */
export function exponentialBackoff(firstMs: number, maxMs: number): (failures: number) => number {
  return (failures) => Math.min(firstMs * 2 ** (failures - 1), maxMs);
}
