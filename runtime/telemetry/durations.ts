/**
 * Durations of tasks by their name, as histograms.
 *
 * @module
 */

import { type Histogram, meter } from "./api.ts";

/** Seconds: tasks take from less than a millisecond to hours. */
const BOUNDS = [0.001, 0.01, 0.1, 1, 10, 60, 600, 3600];

/** Counts durations of one kind. */
export class Durations {
  readonly #histogram: Histogram;

  private constructor(histogram: Histogram) {
    this.#histogram = histogram;
  }

  /** Returns undefined if no numbers are wanted. */
  static open(name: string, description: string): Durations | undefined {
    const advice = { explicitBucketBoundaries: BOUNDS };
    const histogram = meter()?.createHistogram(name, { description, advice });
    return histogram === undefined ? undefined : new Durations(histogram);
  }

  /** Counts one. `taskName`: what the keys of similar tasks begin with. */
  add(taskName: string, seconds: number): void {
    this.#histogram.record(seconds, { "task_prefix_name": taskName });
  }
}
