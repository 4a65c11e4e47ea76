/**
 * Aborts a request to a worker once the scheduler has removed that worker. A machine that hangs or is
 * disconnected does not close its connections; only the scheduler notices it.
 *
 * The client polls the scheduler, and only for requests that take seconds. Notifying clients of every dropped
 * replica would cost a message each, and Dask's scheduler does not do it.
 */

import type { Clock } from "../../internal/async/clock.ts";

/** Milliseconds between two checks of whether the scheduler still has the worker. */
const POLL_MS = 2000;

/**
 * Settles like `call`. When `check` returns an error, the signal of `call` is aborted with it.
 *
 * @param call Sends a request to a worker.
 * @param check Polls the scheduler. Returns why waiting is pointless, or undefined.
 * @param signal Cancels the call.
 * @param clock Times the checks.
 */
export async function whileWorkerAlive<T>(
  call: (signal: AbortSignal) => Promise<T>,
  check: (signal: AbortSignal) => Promise<Error | undefined>,
  signal: AbortSignal | undefined,
  clock: Clock,
): Promise<T> {
  const over = new AbortController();
  const given = signal === undefined ? over.signal : AbortSignal.any([signal, over.signal]);
  // Start polling only after a delay. Most calls finish sooner and never abort `over`, which saves building
  // an error with a stack trace.
  let watching: Promise<void> | undefined;
  const cancelTimer = clock.timer(POLL_MS, () => watching = watch(check, over, given, clock));
  try {
    return await call(given);
  } finally {
    cancelTimer();
    if (watching !== undefined) {
      over.abort();
      await watching;
    }
  }
}

async function watch(
  check: (signal: AbortSignal) => Promise<Error | undefined>,
  over: AbortController,
  signal: AbortSignal,
  clock: Clock,
): Promise<void> {
  try {
    let reason = await check(signal);
    while (reason === undefined) {
      await clock.sleep(POLL_MS, signal);
      reason = await check(signal);
    }
    over.abort(reason);
  } catch (error) {
    over.abort(error); // no effect if the call has finished
  }
}
