/** Retries the start-up of a role if the scheduler dies during it. */

import type { Logger } from "../../runtime/config/logging.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { type DeadlineOptions, timeoutMs } from "../../internal/async/deadline.ts";
import { messageOf } from "../../internal/errors.ts";
import { exponentialBackoff, retry } from "../../internal/async/retry.ts";
import { CommAuthError, CommClosed } from "./errors.ts";
import { HandshakeError } from "./handshake.ts";

/**
 * The maximum delay is short because a lost connection need not mean that the scheduler died: a healthy
 * scheduler sometimes has to close all its connections.
 */
const delayMs = exponentialBackoff(200, 30_000);

/** Options of {@linkcode startWithRetries}. */
export interface StartupRetryOptions extends DeadlineOptions {
  /** Clock for the delays. */
  readonly clock: Clock;
  /** Receives a warning for each retry. */
  readonly logger: Logger;
  /**
   * Returns whether the last attempt connected to a scheduler. An attempt that did not connect has timed out,
   * and is not retried. Default: always true.
   */
  readonly hasReached?: () => boolean;
}

/**
 * Runs `start`, which connects to a scheduler and registers. If the scheduler dies between these two steps,
 * for example because it is being replaced, runs `start` again to find its successor.
 *
 * @param start Receives the remaining milliseconds; `Infinity` for no limit.
 * @throws The error of `start`, if the scheduler did not die or no time is left.
 */
export async function startWithRetries<T>(
  start: (leftMs: number) => Promise<T>,
  { clock, logger, signal, timeout, hasReached = () => true }: StartupRetryOptions,
): Promise<T> {
  let leftMs = timeoutMs(timeout); // exact for the first attempt, whose error message quotes it
  const end = clock.now() + leftMs;
  return await retry(() => start(Math.max(leftMs, 1)), {
    clock,
    signal,
    delayMs,
    shouldRetry(error, failures) {
      leftMs = end - clock.now() - delayMs(failures);
      const isOver = signal?.aborted === true || leftMs <= 0;
      if (isOver || !hasReached() || !isConnectionLost(error)) return false;
      logger.warning(`Cannot register: ${messageOf(error)}. Looking for a scheduler again`);
      return true;
    },
  });
}

/** Whether an established connection was lost, as opposed to a refusal or a protocol mismatch. */
function isConnectionLost(error: unknown): boolean {
  return error instanceof CommClosed && !(error instanceof CommAuthError) &&
    !(error.cause instanceof HandshakeError);
}
