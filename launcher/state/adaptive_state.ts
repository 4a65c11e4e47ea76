/**
 * Decides when an adaptive cluster starts and closes workers. Source: `distributed/deploy/adaptive_core.py`.
 */

import { assert } from "../../internal/assert.ts";

/** Maximum back-off after failed worker starts, in polls. */
const PAUSE_MAX = 64;
/**
 * Upper limit of the factor by which `waitCount` grows when workers turn out to have been closed too early.
 */
const PATIENCE_MAX = 8;

/** Limits of adaptive scaling. */
export interface AdaptiveLimits {
  /** Lowest number of workers. */
  readonly minimum: number;
  /** Highest number of workers; can be infinite. */
  readonly maximum: number;
  /**
   * Number of consecutive polls that must find a worker unnecessary before it is closed. The wait doubles if
   * more workers are needed soon after one was closed.
   */
  readonly waitCount: number;
}

/** The cluster's state at one poll. */
export interface AdaptivePoll {
  /** Number of workers that there should be, as {@linkcode AdaptiveState.within} returned it. */
  readonly wanted: number;
  /** Names of the cluster's workers, including starting ones and excluding leaving ones. */
  readonly planned: readonly string[];
  /** Names of the workers that are starting. */
  readonly starting: ReadonlySet<string>;
  /** Names of workers that the scheduler can spare, the cheapest first. Not used if all are needed. */
  readonly spare: readonly string[];
}

/** The scaling decision for one poll. */
export interface AdaptiveStep {
  /** Number of workers to start. */
  readonly start: number;
  /** Names of workers to close. */
  readonly close: readonly string[];
}

/** The adaptive scaling policy, with the history of earlier polls that it depends on. */
export class AdaptiveState {
  readonly #limits: AdaptiveLimits;
  /** For each worker, the number of consecutive polls that found it unnecessary. */
  #spared = new Map<string, number>();
  #polls = 0;
  /** Number of the poll at which a worker was last closed. */
  #closedAt = -Infinity;
  /** Current multiplier of `waitCount`. */
  #patience = 1;
  /** Back-off to apply after the next failed start, in polls. */
  #pause = 1;
  /** Polls left in the current back-off, during which no worker is started. */
  #paused = 0;

  /** Creates the state before the first poll. */
  constructor(limits: AdaptiveLimits) {
    assert(limits.minimum <= limits.maximum, "An adaptive cluster has a minimum above its maximum");
    this.#limits = limits;
  }

  /** Clamps `target` to the minimum and maximum number of workers. */
  within(target: number): number {
    return Math.min(Math.max(target, this.#limits.minimum), this.#limits.maximum);
  }

  /** Decides which workers to start or close after a poll. */
  handle({ wanted, planned, starting, spare }: AdaptivePoll): AdaptiveStep {
    this.#polls++;
    const surplus = planned.length - wanted;
    const isPaused = this.#paused > 0;
    if (isPaused) this.#paused--;
    if (surplus <= 0) {
      this.#spared.clear();
      if (surplus < 0) this.#learn();
      return { start: isPaused ? 0 : -surplus, close: [] };
    }
    // Close starting workers first, because they hold no results. Among them, close the newest first, because
    // it would be the last to become ready.
    const candidates = [...planned.filter((name) => starting.has(name)).reverse(), ...spare];
    const known = new Set(planned);
    const spared = new Map<string, number>();
    for (const name of candidates) {
      if (spared.size < surplus && known.has(name)) spared.set(name, (this.#spared.get(name) ?? 0) + 1);
    }
    const close = [...spared].flatMap(([name, count]) => count >= this.#wait ? [name] : []);
    for (const name of close) spared.delete(name);
    if (close.length > 0) this.#closedAt = this.#polls;
    this.#spared = spared;
    return { start: 0, close };
  }

  get #wait(): number {
    return this.#patience * this.#limits.waitCount;
  }

  /**
   * Adjusts the wait before closing workers; called when the cluster has too few. If a worker was closed
   * shortly before, the load is bursty, so the wait is doubled.
   */
  #learn(): void {
    const isRegretted = this.#polls - this.#closedAt <= this.#wait;
    if (isRegretted) this.#patience = Math.min(2 * this.#patience, PATIENCE_MAX);
    else if (this.#closedAt > -Infinity) this.#patience = 1;
    this.#closedAt = -Infinity;
  }

  /** Records a failed worker start. Retries back off exponentially, so that a wrong command costs little. */
  onStartFailed(): void {
    if (this.#paused > 0) return; // another start from the same poll has already failed
    this.#paused = this.#pause;
    this.#pause = Math.min(2 * this.#pause, PAUSE_MAX);
  }

  /** Records a successful worker start, which resets the back-off. */
  onStarted(): void {
    this.#pause = 1;
  }
}
