/**
 * Requests to a worker that end when the scheduler has given the worker up. A machine that hangs or is
 * disconnected does not end its links; only the scheduler notices it.
 *
 * @module
 */

import type { Clock } from "../../internal/clock.ts";

/**
 * Milliseconds until the scheduler is asked first: most requests are answered sooner, and need no watch. Also
 * the pause between two questions to a scheduler that sends no news.
 */
const LOOK_MS = 2000;

/** How to find out whether a worker is still worth waiting for. */
export interface Presence {
  /** Asks the scheduler. Returns why waiting is useless, or undefined. */
  readonly look: (signal: AbortSignal) => Promise<Error | undefined>;
  /**
   * Resolves when the answer may have changed. Undefined with Dask's own scheduler, which has to be asked
   * again and again: it does not tell that a holder left while another one has the result.
   */
  readonly news?: ((signal: AbortSignal) => Promise<void>) | undefined;
}

/**
 * Settles like `call`. When `look` returns an error, the signal of `call` is aborted with it.
 *
 * @param call Sends a request to a worker.
 * @param presence Tells of that worker.
 * @param signal Cancels the call.
 * @param clock Time.
 */
export async function whilePresent<T>(
  call: (signal: AbortSignal) => Promise<T>,
  presence: Presence,
  signal: AbortSignal | undefined,
  clock: Clock,
): Promise<T> {
  const over = new AbortController();
  const given = signal === undefined ? over.signal : AbortSignal.any([signal, over.signal]);
  const watching = watch(presence, over, given, clock);
  try {
    return await call(given);
  } finally {
    over.abort();
    await watching;
  }
}

async function watch(
  { look, news }: Presence,
  over: AbortController,
  signal: AbortSignal,
  clock: Clock,
): Promise<void> {
  try {
    await clock.sleep(LOOK_MS, signal);
    for (;;) {
      const next = news?.(signal); // before the question: news can overtake its answer
      next?.catch(() => {}); // it is not awaited if the question ends the watch
      const reason = await look(signal);
      if (reason !== undefined) return over.abort(reason);
      await (next ?? clock.sleep(LOOK_MS, signal));
    }
  } catch (error) {
    over.abort(error); // no effect if the call has ended
  }
}
