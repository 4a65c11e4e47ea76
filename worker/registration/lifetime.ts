/**
 * A limited lifetime: after it, a worker moves its results to others and ends (`distributed/worker.py`).
 *
 * @module
 */

import type { Config } from "../../runtime/config/config.ts";
import { type Clock, systemClock, TIMER_MAX_MS } from "../../internal/async/clock.ts";
import { timeoutMs } from "../../internal/async/deadline.ts";
import { wrongArgument } from "../../internal/errors.ts";
import { type Ids, systemIds } from "../../internal/ids.ts";

/** Options of a worker that limit its life. */
export interface LifetimeOptions {
  /** Time after which the worker ends. Default: none. */
  readonly lifetime?: number | string | undefined;
  /** Maximum time by which it ends sooner or later than that. Default: 0. */
  readonly lifetimeStagger?: number | string | undefined;
}

/**
 * Fills in defaults from the configuration.
 *
 * @throws {TypeError} If options say something about the end of a lifetime, and there is none.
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
    const what = lifetimeRestart ? "restart after" : "stagger";
    throw wrongArgument(
      `There is no lifetime of the worker to ${what}: add --lifetime, or lifetime in a program`,
    );
  }
  return {
    lifetime: duration,
    lifetimeStagger: lifetimeStagger ?? config.milliseconds(`${section}.stagger`),
  };
}

/** Calls back when the time is over, unless it is disposed of before. */
export class Lifetime implements Disposable {
  /** Whether the time is over. */
  isOver = false;
  #cancel: () => void = () => {};
  readonly #clock: Clock;
  readonly #onEnd: () => void;

  /** Starts the clock. The end is chosen at random within the stagger. */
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

  /** Stops the clock. */
  [Symbol.dispose](): void {
    this.#cancel();
  }
}
