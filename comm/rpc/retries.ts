/**
 * Requests that are sent again after a broken link, if the configuration says so (`retry` in
 * `distributed/utils_comm.py`).
 *
 * @module
 */

import { CommAuthError, isLinkFailure } from "../core/errors.ts";
import type { Platform } from "../core/platform.ts";
import type { RequestRetries } from "../core/link_options.ts";

/** A pause gets longer by up to this part, so that many peers do not ask at once. */
const JITTER = 0.1;

/**
 * Returns what `ask` returns. After a link that broke, or that could not be opened, it asks again: first at
 * once, then after longer and longer pauses.
 *
 * @throws {Error} What the last try threw, or any other error at once.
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
  return isLinkFailure(error) && !(error instanceof CommAuthError);
}
