/** Durations of similar tasks (`distributed/scheduler.py`, `TaskPrefix`). */

import { assert } from "../../../../internal/assert.ts";
import { Histogram } from "../../../../internal/collections/histogram.ts";

/** Upper limit for a reported duration, in seconds. */
const SECONDS_MAX = 1e9;
/** Assumed duration of a task, in seconds, while no task with its prefix has been measured. */
export const UNKNOWN_SECONDS = 0.5;

/** A running sum of durations, which must be corrected when one of them changes. */
export interface DurationSum {
  /** Each task of `prefix` is now expected to take `more` seconds longer. */
  correct(prefix: TaskPrefix, more: number): void;
}

/** The durations of the tasks of one or more groups. */
export class TaskPrefix {
  /** The prefix of the tasks' keys. */
  readonly name: string;
  /** Running average of the seconds that a task takes, -1 if unknown. */
  durationAverage: number;
  /** Longest time that a running task was reported to take so far, -1 if unknown. */
  maxExecTime: number = -1;
  /** Number of processing tasks, excluding long-running ones. */
  processing = 0;
  /** Run times of the tasks that finished. */
  readonly runs: Histogram = new Histogram();
  /**
   * Times that finished tasks waited after they became ready: for a worker, a thread, and input transfers.
   */
  readonly waits: Histogram = new Histogram();

  /** Assumed seconds per task while no duration is known. */
  readonly unknown: number;
  /** Running sums that include this duration; usually null. */
  #sums: Set<DurationSum> | null = null;

  /** @param durationAverage Seconds that a task takes, -1 if unknown. */
  constructor(name: string, durationAverage: number, unknown: number = UNKNOWN_SECONDS) {
    this.name = name;
    this.durationAverage = Math.min(durationAverage, SECONDS_MAX);
    this.unknown = Math.min(unknown, SECONDS_MAX);
  }

  /** Expected duration of a task, in seconds (`_get_prefix_duration`). */
  get duration(): number { // hot: per placement
    if (this.durationAverage >= 0) return this.durationAverage;
    return this.maxExecTime > 0 ? 2 * this.maxExecTime : this.unknown;
  }

  /** Whether a duration has been measured for any task with this prefix. */
  get hasLearned(): boolean {
    return this.durationAverage >= 0 || this.maxExecTime > 0;
  }

  /** Learns how long a task took, rounded to microseconds as Dask does. */
  addDuration(seconds: number): void {
    // Ignore implausibly long durations. The negated comparison also rejects NaN.
    if (!(seconds < SECONDS_MAX)) return;
    const duration = Math.max(Math.round(seconds * 1e6), 0) / 1e6;
    const before = this.duration;
    this.durationAverage = this.durationAverage < 0 ? duration : 0.5 * duration + 0.5 * this.durationAverage;
    assert(this.durationAverage >= 0, "The average task duration is negative");
    this.#correctSums(before);
  }

  /** Learns how long a task has been running so far (`add_exec_time`). */
  addExecTime(seconds: number): void {
    if (!(seconds < SECONDS_MAX)) return;
    const before = this.duration;
    this.maxExecTime = Math.max(seconds, this.maxExecTime);
    if (seconds > 2 * this.durationAverage) this.durationAverage = -1;
    this.#correctSums(before);
  }

  /** Subscribes `sum` to changes of the duration. Idempotent. */
  addSum(sum: DurationSum): void {
    (this.#sums ??= new Set()).add(sum);
  }

  /** Unsubscribes `sum`. */
  removeSum(sum: DurationSum): void {
    if (this.#sums?.delete(sum) === true && this.#sums.size === 0) this.#sums = null;
  }

  #correctSums(before: number): void { // hot: per task
    if (this.#sums === null) return;
    const more = this.duration - before;
    for (const sum of this.#sums) sum.correct(this, more);
  }
}
