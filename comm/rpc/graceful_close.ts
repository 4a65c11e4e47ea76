/**
 * Sends a role's last message when it closes, with a timeout so that an unresponsive peer cannot delay
 * shutdown.
 */

import { getLogger } from "../../runtime/config/logging.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { Deadline } from "../../internal/async/deadline.ts";
import { messageOf, TimeoutError } from "../../internal/errors.ts";

const logger = getLogger("distributed.core");

/** Timeout for the closing message, in milliseconds. */
const CLOSE_TIMEOUT_MS = 2000;

/**
 * Runs `send` with a signal that is aborted after 2 seconds. Never rejects: a failure is only logged, because
 * the peer notices the closed connection anyway.
 *
 * @param peer Name of the peer, for the log.
 */
export async function sendClosingMessage(
  peer: string,
  clock: Clock,
  send: (signal: AbortSignal) => Promise<unknown>,
): Promise<void> {
  const noAnswer = () => new TimeoutError("No answer to the closing message");
  using deadline = new Deadline({ timeout: CLOSE_TIMEOUT_MS }, noAnswer, clock);
  const { signal } = deadline;
  if (signal === undefined) return; // unreachable: a deadline with a timeout always has a signal
  try {
    await send(signal);
  } catch (error) {
    logger.debug(`Closing message to ${peer} failed: ${messageOf(error)}`);
  }
}
