/** OpenTelemetry histograms of task durations, by task prefix. */

import type { Histogram } from "@opentelemetry/api";
import { meter } from "./opentelemetry_api.ts";

/** Bucket boundaries in seconds; tasks take from under a millisecond to hours. */
const BOUNDS = [0.001, 0.01, 0.1, 1, 10, 60, 600, 3600];

/** A histogram of one kind of duration. */
export class Durations {
  readonly #histogram: Histogram;

  private constructor(histogram: Histogram) {
    this.#histogram = histogram;
  }

  /** Creates the histogram. Returns undefined if metrics are disabled. */
  static open(name: string, description: string): Durations | undefined {
    const advice = { explicitBucketBoundaries: BOUNDS };
    const histogram = meter()?.createHistogram(name, { description, advice });
    return histogram === undefined ? undefined : new Durations(histogram);
  }

  /** Records one duration. `taskName` is the prefix of the task's key. */
  add(taskName: string, seconds: number): void {
    this.#histogram.record(seconds, { "task_prefix_name": taskName });
  }
}
