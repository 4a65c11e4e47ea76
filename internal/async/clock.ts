/**
 * An injectable clock, so that schedulers, workers and clients can be tested and simulated in virtual time.
 */

import { onAbort } from "./abort.ts";
import { clearInterval, clearTimeout, monotonicNow, setInterval, setTimeout, wallNow } from "./real_time.ts";

/** A source of time and timers. Delays are in milliseconds. */
export interface Clock {
  /** Monotonic time in milliseconds, for measuring durations. */
  now(): number;
  /** Wall-clock time in seconds since the epoch, as in Dask's messages. May jump in either direction. */
  time(): number;
  /** Resolves after the delay. Rejects with the signal's reason if the signal is aborted first. */
  sleep(milliseconds: number, signal?: AbortSignal): Promise<void>;
  /** Calls `callback` once after the delay. Returns a function that cancels the timer. */
  timer(milliseconds: number, callback: () => void): () => void;
  /** Calls `callback` at a fixed interval. Returns a function that cancels the timer. */
  every(milliseconds: number, callback: () => void): () => void;
}

/** Maximum delay of `setTimeout` in milliseconds. A longer delay, even `Infinity`, would fire at once. */
export const TIMER_MAX_MS: number = 2 ** 31 - 1;

/** A drift of the system clock of up to 10 ms counts as measurement noise, not as a clock change. */
const TOLERANCE_MS = 10;

let origin = performance.timeOrigin;

/**
 * Returns the wall-clock time (ms since the epoch) at which `performance.now()` was 0. Unlike
 * `performance.timeOrigin`, it stays correct after the machine sleeps or the system clock is changed.
 */
export function timeOrigin(): number {
  const before = performance.now();
  const time = Date.now();
  const after = performance.now();
  if (origin < time - after - TOLERANCE_MS || origin > time - before + TOLERANCE_MS) origin = time - after;
  return origin;
}

/** The system's real clock, which fake timers don't affect. */
export const systemClock: Clock = {
  now: monotonicNow,
  time: () => wallNow() / 1000,
  sleep(milliseconds: number, signal?: AbortSignal): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    if (signal?.aborted === true) return Promise.reject(signal.reason);
    const stop: (() => void) | undefined = signal && onAbort(signal, () => {
      stop?.();
      clearTimeout(timer);
      reject(signal.reason);
    });
    const timer = setTimeout(() => {
      stop?.();
      resolve();
    }, Math.min(milliseconds, TIMER_MAX_MS));
    return promise;
  },
  timer(milliseconds: number, callback: () => void): () => void {
    const timer = setTimeout(callback, Math.min(milliseconds, TIMER_MAX_MS));
    return () => clearTimeout(timer);
  },
  every(milliseconds: number, callback: () => void): () => void {
    const timer = setInterval(callback, Math.min(milliseconds, TIMER_MAX_MS));
    return () => clearInterval(timer);
  },
};

/** Like {@linkcode systemClock}, but the timers of `timer` are unref'd, so that nothing waits for them. */
export const backgroundClock: Clock = {
  ...systemClock,
  timer(milliseconds: number, callback: () => void): () => void {
    const timer = setTimeout(callback, Math.min(milliseconds, TIMER_MAX_MS));
    timer.unref();
    return () => clearTimeout(timer);
  },
};
