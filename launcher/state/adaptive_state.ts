/**
 * Decides when an adaptive cluster starts and closes workers. Source: `distributed/deploy/adaptive_core.py`.
 *
 * @module
 */

import { assert } from "../../internal/assert.ts";

/** Most looks for which no worker is started after starts have failed. */
const PAUSE_MAX = 64;
/** Most times that `waitCount` is waited for when workers were missed. */
const PATIENCE_MAX = 8;

/** What a cluster may do by itself. */
export interface AdaptiveLimits {
  /** Lowest number of workers. */
  readonly minimum: number;
  /** Highest number of workers; can be infinite. */
  readonly maximum: number;
  /**
   * A worker is closed when this number of looks in a row found that it is not needed. If workers were
   * missed soon after one was closed, it takes twice as many looks.
   */
  readonly waitCount: number;
}

/** What a look at the cluster shows. */
export interface AdaptiveLook {
  /** Number of workers that there should be, as {@linkcode AdaptiveState.within} returned it. */
  readonly wanted: number;
  /** Names of the cluster's workers, also of those that are starting, without those that leave. */
  readonly planned: readonly string[];
  /** Names of the workers that are starting. */
  readonly starting: ReadonlySet<string>;
  /** Names of workers that the scheduler can spare, the cheapest first. Not used if all are needed. */
  readonly spare: readonly string[];
}

/** What is to be done. */
export interface AdaptiveStep {
  /** Number of workers to start. */
  readonly start: number;
  /** Names of workers to close. */
  readonly close: readonly string[];
}

/** What one look leads to depends on the looks before it. */
export class AdaptiveState {
  readonly #limits: AdaptiveLimits;
  /** For each worker, the number of looks in a row that found it unnecessary. */
  #spared = new Map<string, number>();
  #looks = 0;
  /** The look at which a worker was closed last. */
  #closedAt = -Infinity;
  /** Number of times that `waitCount` is waited for. */
  #patience = 1;
  /** Looks for which no worker is started after the next failure. */
  #pause = 1;
  /** Looks left for which no worker is started. */
  #paused = 0;

  /** Creates the state before the first look. */
  constructor(limits: AdaptiveLimits) {
    assert(limits.minimum <= limits.maximum, "An adaptive cluster has a minimum above its maximum");
    this.#limits = limits;
  }

  /** Returns the number of workers that is nearest to `target` and within the limits. */
  within(target: number): number {
    return Math.min(Math.max(target, this.#limits.minimum), this.#limits.maximum);
  }

  /** Decides what follows from a look. */
  handle({ wanted, planned, starting, spare }: AdaptiveLook): AdaptiveStep {
    this.#looks++;
    const surplus = planned.length - wanted;
    const isPaused = this.#paused > 0;
    if (isPaused) this.#paused--;
    if (surplus <= 0) {
      this.#spared.clear();
      if (surplus < 0) this.#learn();
      return { start: isPaused ? 0 : -surplus, close: [] };
    }
    // A worker that has not arrived holds nothing; the latest is the last to arrive.
    const candidates = [...planned.filter((name) => starting.has(name)).reverse(), ...spare];
    const known = new Set(planned);
    const spared = new Map<string, number>();
    for (const name of candidates) {
      if (spared.size < surplus && known.has(name)) spared.set(name, (this.#spared.get(name) ?? 0) + 1);
    }
    const close = [...spared].flatMap(([name, count]) => count >= this.#wait ? [name] : []);
    for (const name of close) spared.delete(name);
    if (close.length > 0) this.#closedAt = this.#looks;
    this.#spared = spared;
    return { start: 0, close };
  }

  get #wait(): number {
    return this.#patience * this.#limits.waitCount;
  }

  /** Workers are missing: if one was closed a moment ago, looks have fallen between bursts of work. */
  #learn(): void {
    const isRegretted = this.#looks - this.#closedAt <= this.#wait;
    if (isRegretted) this.#patience = Math.min(2 * this.#patience, PATIENCE_MAX);
    else if (this.#closedAt > -Infinity) this.#patience = 1;
    this.#closedAt = -Infinity;
  }

  /**
   * A worker could not be started: the next tries come later and later, so that a wrong command costs
   * little.
   */
  onStartFailed(): void {
    if (this.#paused > 0) return; // others of the same look
    this.#paused = this.#pause;
    this.#pause = Math.min(2 * this.#pause, PAUSE_MAX);
  }

  /** A worker was started. */
  onStarted(): void {
    this.#pause = 1;
  }
}
