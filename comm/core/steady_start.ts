/**
 * Starts of roles that survive the death of a scheduler.
 *
 * @module
 */

import type { Logger } from "../../runtime/config/logging.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { type DeadlineOptions, timeoutMs } from "../../internal/async/deadline.ts";
import { messageOf } from "../../internal/errors.ts";
import { CommAuthError, CommClosed } from "./errors.ts";
import { HandshakeError } from "./handshake.ts";

/** Milliseconds before a role starts again the first time. Each pause is twice as long as the one before. */
const PAUSE_MS = 200;
/** Maximum milliseconds of a pause. It is short because a scheduler may have to end all links at times. */
const PAUSE_MAX_MS = 30_000;

/** Limits of {@linkcode startSteadily}, and where it says what happened. */
export interface SteadyStartOptions extends DeadlineOptions {
  /** Measures the pauses. */
  readonly clock: Clock;
  /** Reports a scheduler that died. */
  readonly logger: Logger;
  /** Whether the last start reached a scheduler; if not, it looked for long enough. Default: true. */
  readonly hasReached?: () => boolean;
}

/**
 * Starts something that connects to a scheduler and registers. A scheduler that is replaced can die between
 * the two. Then `start` is called again, and finds the next one as if there had been none before.
 *
 * @param start Gets the milliseconds that are left; `Infinity` for no limit.
 * @throws What `start` throws, if the scheduler did not die, or there is no time left.
 */
export async function startSteadily<T>(
  start: (leftMs: number) => Promise<T>,
  { clock, logger, signal, timeout, hasReached = () => true }: SteadyStartOptions,
): Promise<T> {
  const end = clock.now() + timeoutMs(timeout);
  for (let pause = PAUSE_MS;; pause = Math.min(2 * pause, PAUSE_MAX_MS)) {
    try {
      return await start(Math.max(end - clock.now(), 1));
    } catch (error) {
      const isOver = signal?.aborted === true || clock.now() + pause >= end;
      if (isOver || !hasReached() || !isDeath(error)) throw error;
      logger.warning(`Cannot register: ${messageOf(error)}. Looking for a scheduler again`);
    }
    await clock.sleep(pause, signal);
  }
}

/** Whether a link ended that had been open: not because one end refused the other, or speaks otherwise. */
function isDeath(error: unknown): boolean {
  return error instanceof CommClosed && !(error instanceof CommAuthError) &&
    !(error.cause instanceof HandshakeError);
}
