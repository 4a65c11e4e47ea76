/**
 * Retries requests after a connection failure, as configured in `distributed.comm.retry` (`retry` in
 * `distributed/utils_comm.py`).
 */

import { isTransientFailure } from "../core/errors.ts";
import type { Platform } from "../core/injected_dependencies.ts";
import type { RequestRetries } from "../core/connection_options.ts";
import { retry } from "../../internal/async/retry.ts";

/** Maximum random fraction added to a delay, so that many peers do not retry at the same time. */
const JITTER = 0.1;

/**
 * Returns the result of `ask`. After a connection failure, retries up to `count` times: first immediately,
 * then with exponential back-off.
 *
 * @throws {Error} The error of the last attempt; any error other than a connection failure immediately.
 */
export function withRequestRetries<T>(
  ask: () => Promise<T>,
  { count, delayMin, delayMax }: RequestRetries,
  { clock, ids }: Pick<Platform, "clock" | "ids">,
  signal: AbortSignal | undefined,
): Promise<T> {
  return retry(ask, {
    clock,
    signal,
    shouldRetry: (error, failures) =>
      failures <= count && signal?.aborted !== true && isTransientFailure(error),
    delayMs: (failures) =>
      Math.min(delayMin * (2 ** (failures - 1) - 1), delayMax) * (1 + ids.random() * JITTER),
  });
}
