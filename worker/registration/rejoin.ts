/** Waits for a scheduler that has a journal to come back, while the worker keeps its results and tasks. */

import type { Comm } from "../../comm/core/comm.ts";
import { isTransientFailure } from "../../comm/core/errors.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { isConnectionLoss } from "../../comm/rpc/disconnect_reason.ts";
import { SchedulerSearch, type SearchOptions } from "../../comm/core/scheduler_search.ts";
import { DistributedError, messageOf, TimeoutError } from "../../internal/errors.ts";
import { exponentialBackoff, retry } from "../../internal/async/retry.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";

/** Milliseconds before the next attempt, if a connection broke during the registration. */
const PAUSE_MS = 200;
const PAUSE_MAX_MS = 2000;

/**
 * Connects to the scheduler at `address` and calls `register`, until that succeeds.
 *
 * @param lost Why the last connection ended.
 * @throws {DistributedError} With code `SCHEDULER_LOST`, if no scheduler answers within `options.timeout`.
 * @throws {Error} Any other error of `register`, such as a refusal. The worker may then start over.
 */
export async function reachAgain<Reply>(
  address: Address,
  lost: Error,
  options: SearchOptions,
  register: (comm: Comm, signal: AbortSignal | undefined) => Promise<Reply>,
): Promise<Reply> {
  using search = new SchedulerSearch({ address, isPlainByDefault: false }, options);
  try {
    return await retry(async () => await register(await search.reach(), search.signal), {
      clock: options.platform.clock,
      signal: search.signal,
      shouldRetry: isConnectionLoss,
      delayMs: PAUSE_MS,
    });
  } catch (cause) {
    if (!(cause instanceof TimeoutError)) throw cause;
    const text = `${lost.message}. Reconnecting failed: ${messageOf(cause)}`;
    throw new DistributedError("SCHEDULER_LOST", text, { cause });
  }
}

/** Calls `attempt` until it ends otherwise than by a connection failure, or `signal` is aborted. */
export function repeatUntilAnswered<Reply>(
  attempt: () => Promise<Reply>,
  signal: AbortSignal,
  clock: Pick<Clock, "sleep">,
): Promise<Reply> {
  const delayMs = exponentialBackoff(PAUSE_MS, PAUSE_MAX_MS);
  return retry(attempt, { clock, signal, shouldRetry: isTransientFailure, delayMs });
}
