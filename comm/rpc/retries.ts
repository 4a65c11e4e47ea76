/**
 * Retries requests after a connection failure, as configured in `distributed.comm.retry` (`retry` in
 * `distributed/utils_comm.py`).
 */

import { CommAuthError, isConnectionFailure } from "../core/errors.ts";
import type { Platform } from "../core/injected_dependencies.ts";
import type { RequestRetries } from "../core/connection_options.ts";

/** Maximum random fraction added to a delay, so that many peers do not retry at the same time. */
const JITTER = 0.1;

/**
 * Returns the result of `ask`. After a connection failure, retries up to `count` times: first immediately,
 * then with exponential back-off.
 *
 * @throws {Error} The error of the last attempt; any error other than a connection failure immediately.
 */
export async function withRequestRetries<T>(
  ask: () => Promise<T>,
  { count, delayMin, delayMax }: RequestRetries,
  { clock, ids }: Pick<Platform, "clock" | "ids">,
  signal: AbortSignal | undefined,
): Promise<T> {
  for (let tries = 0;; tries++) {
    try {
      return await ask();
    } catch (error) {
      if (tries >= count || signal?.aborted === true || !isWorthwhile(error)) throw error;
    }
    const pause = Math.min(delayMin * (2 ** tries - 1), delayMax);
    if (pause > 0) await clock.sleep(pause * (1 + ids.random() * JITTER), signal);
  }
}

function isWorthwhile(error: unknown): boolean {
  return isConnectionFailure(error) && !(error instanceof CommAuthError);
}
