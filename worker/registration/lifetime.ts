/**
 * Implements `--lifetime`: after that time, a worker moves its results to other workers and closes
 * (`distributed/worker.py`).
 */

import type { Config } from "../../runtime/config/config.ts";
import { type Clock, systemClock, TIMER_MAX_MS } from "../../internal/async/clock.ts";
import { timeoutMs } from "../../internal/async/deadline.ts";
import { wrongArgument } from "../../internal/errors.ts";
import { type Ids, systemIds } from "../../internal/ids.ts";

/** The worker options that limit its lifetime. */
export interface LifetimeOptions {
  /** Time after which the worker closes. Default: no limit. */
  readonly lifetime?: number | string | undefined;
  /** Maximum random deviation from `lifetime`, in either direction. Default: 0. */
  readonly lifetimeStagger?: number | string | undefined;
}

/**
 * Returns the lifetime options, with defaults from the configuration.
 *
 * @throws {TypeError} If `lifetimeStagger` or `lifetimeRestart` is set without a lifetime.
 */
export function lifetimeOf(
  { lifetime, lifetimeStagger, lifetimeRestart = false }: LifetimeOptions & {
    readonly lifetimeRestart?: boolean;
  },
  config: Config,
): LifetimeOptions {
  const section = "distributed.worker.lifetime";
  const duration = lifetime ?? config.milliseconds(`${section}.duration`);
  if (duration === undefined && (lifetimeStagger !== undefined || lifetimeRestart)) {
    const what = lifetimeRestart ? "restart" : "stagger";
    throw wrongArgument(
      `A lifetime ${what} is set, but the worker has no lifetime: set --lifetime, or the "lifetime" option`,
    );
  }
  return {
    lifetime: duration,
    lifetimeStagger: lifetimeStagger ?? config.milliseconds(`${section}.stagger`),
  };
}

/** A timer that calls `onEnd` when the lifetime expires, unless it is disposed of first. */
export class Lifetime implements Disposable {
  /** Whether the lifetime has expired. */
  isOver = false;
  #cancel: () => void = () => {};
  readonly #clock: Clock;
  readonly #onEnd: () => void;

  /** Starts the timer. The expiry time is randomized within the stagger. */
  constructor(
    { lifetime, lifetimeStagger = 0 }: LifetimeOptions,
    onEnd: () => void,
    clock: Clock = systemClock,
    ids: Ids = systemIds,
  ) {
    this.#clock = clock;
    this.#onEnd = onEnd;
    const duration = timeoutMs(lifetime) || Infinity; // as in Dask, 0 is no limit
    const milliseconds = duration + (2 * ids.random() - 1) * timeoutMs(lifetimeStagger);
    if (milliseconds < Infinity) this.#wait(clock.now() + Math.max(milliseconds, 0));
  }

  #wait(end: number): void {
    const left = end - this.#clock.now();
    this.#cancel = this.#clock.timer(Math.min(Math.max(left, 0), TIMER_MAX_MS), () => {
      if (left > TIMER_MAX_MS) return this.#wait(end);
      this.isOver = true;
      this.#onEnd();
    });
  }

  /** Cancels the timer. */
  [Symbol.dispose](): void {
    this.#cancel();
  }
}
