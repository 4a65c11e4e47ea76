/** A clock for tests of timers. */

import type { Clock } from "../../internal/async/clock.ts";

/** A clock whose timers run out when a test says so. */
export class ManualClock implements Clock {
  readonly timers = new Map<() => void, number>();
  /** What `now` returns. */
  milliseconds = 0;

  now(): number {
    return this.milliseconds;
  }

  time(): number {
    return 0;
  }

  every(): () => void {
    throw new TypeError("Nothing repeats here");
  }

  sleep(): Promise<void> {
    return Promise.reject(new TypeError("Nobody sleeps here"));
  }

  timer(milliseconds: number, callback: () => void): () => void {
    this.timers.set(callback, milliseconds);
    return () => void this.timers.delete(callback);
  }

  expire(): void {
    for (const callback of this.timers.keys()) callback();
  }
}

/** Its time passes at once for whoever sleeps. */
export class HastyClock extends ManualClock {
  override sleep(milliseconds = 0): Promise<void> {
    this.milliseconds += milliseconds;
    return Promise.resolve();
  }
}
