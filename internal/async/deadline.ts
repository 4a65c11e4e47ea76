/**
 * Combines the caller's `AbortSignal` and a time-out into one signal. Public methods create the deadline
 * once; internal code passes only the signal.
 */

import { onAbort } from "./abort.ts";
import { type Clock, systemClock, TIMER_MAX_MS } from "./clock.ts";
import { outOfRange } from "../errors.ts";
import { parseTimedelta } from "../units.ts";

/** Limits of a wait. */
export interface DeadlineOptions {
  /** Cancels the wait. */
  readonly signal?: AbortSignal | undefined;
  /** Time-out: milliseconds, or a string such as `"30s"`. `Infinity` is no limit. */
  readonly timeout?: number | string | undefined;
}

/**
 * Converts a time-out option to milliseconds; `Infinity` if there is none.
 *
 * @throws {RangeError} If the time-out is negative, NaN, or a string that can't be parsed.
 */
export function timeoutMs(timeout: number | string | undefined): number {
  if (timeout === undefined) return Infinity;
  const milliseconds = typeof timeout === "number"
    ? timeout
    : Math.round(parseTimedelta(timeout, "ms") * 1e6) / 1e3; // rounded, so "0.7s" is exactly 700 ms
  if (milliseconds >= 0) return milliseconds;
  throw outOfRange(
    `Invalid time-out "${timeout}": use a number of milliseconds >= 0, a string such as "30s", or Infinity`,
  );
}

/** An abort signal with a time-out. Dispose of the deadline to clear its timer. */
export class Deadline implements Disposable {
  /** Aborted when the wait must end; undefined if there is neither a signal nor a time-out. */
  readonly signal: AbortSignal | undefined;
  readonly #clock: Pick<Clock, "timer">;
  #cancelTimer: (() => void) | undefined;

  /**
   * @param options The caller's signal and time-out.
   * @param onTimeout Creates the abort reason, given the time-out in milliseconds.
   * @param clock Measures the time-out.
   * @throws {RangeError} If `timeout` is negative, NaN, or a string that can't be parsed.
   */
  constructor(
    options: DeadlineOptions | undefined,
    onTimeout: (milliseconds: number) => Error,
    clock: Pick<Clock, "timer"> = systemClock,
  ) {
    this.#clock = clock;
    const { signal, timeout } = options ?? {};
    const milliseconds = timeoutMs(timeout);
    if (milliseconds === Infinity) {
      this.signal = signal;
      return;
    }
    const controller = new AbortController();
    this.#arm(milliseconds, () => controller.abort(onTimeout(milliseconds)));
    const mine = controller.signal;
    this.signal = signal === undefined ? mine : AbortSignal.any([signal, mine]);
  }

  #arm(milliseconds: number, end: () => void): void {
    const part = Math.min(milliseconds, TIMER_MAX_MS);
    this.#cancelTimer = this.#clock.timer(part, () => {
      if (part < milliseconds) this.#arm(milliseconds - part, end);
      else end();
    });
  }

  /** Clears the timer. */
  [Symbol.dispose](): void {
    this.#cancelTimer?.();
  }
}

/** Settles as `promise` does, or rejects with the reason of `signal` if that is aborted first. */
export async function orAborted<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return await promise;
  signal.throwIfAborted();
  const { promise: aborted, reject } = Promise.withResolvers<never>();
  const stop = onAbort(signal, () => reject(signal.reason));
  try {
    return await Promise.race([promise, aborted]);
  } finally {
    stop();
  }
}
