/** A clock for tests that have real sockets, and waits of minutes. */

import { onAbort } from "../../internal/async/abort.ts";
import { type Clock, systemClock } from "../../internal/async/clock.ts";

/** The real clock, except that a test can skip ahead, which ends the waits that are then over. */
export class SkippingClock implements Clock {
  readonly time = systemClock.time;
  readonly every = systemClock.every;
  #skippedMs = 0;
  readonly #timers = new Map<() => void, number>();

  now(): number {
    return systemClock.now() + this.#skippedMs;
  }

  timer(milliseconds: number, callback: () => void): () => void {
    const fire = () => {
      cancel();
      callback();
    };
    const cancelReal = systemClock.timer(milliseconds, fire);
    const cancel = () => {
      cancelReal();
      this.#timers.delete(fire);
    };
    this.#timers.set(fire, this.now() + milliseconds);
    return cancel;
  }

  sleep(milliseconds: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const cancel = this.timer(milliseconds, () => {
        stopListening?.();
        resolve();
      });
      const stopListening = signal && onAbort(signal, () => {
        cancel();
        reject(signal.reason);
      });
    });
  }

  /** Skips ahead, and lets what was waiting run up to its next wait. */
  async skip(milliseconds: number): Promise<void> {
    this.#skippedMs += milliseconds;
    for (const [fire, due] of [...this.#timers]) if (due <= this.now()) fire();
    await systemClock.sleep(0);
  }
}
