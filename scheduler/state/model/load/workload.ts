/**
 * The tasks that a worker or a pool is busy with, and how long they will take
 * (`distributed/scheduler.py`, `_calc_occupancy`).
 */

import { Multiset } from "./multiset.ts";
import type { DurationSum, TaskPrefix } from "./task_prefix.ts";

/**
 * Once a workload has this number of distinct task prefixes, it keeps a running sum of the task durations.
 * When the number falls to half of this, the sum is discarded, together with its rounding errors.
 */
const FEW_PREFIXES = 32;

/**
 * Task counts by prefix. As in Dask, the expected durations of the tasks are summed whenever the total is
 * needed, which is for every task. That is slow in graphs where each task has its own prefix. So with many
 * prefixes a running sum is kept instead, and each prefix corrects it when its expected duration changes.
 */
export class Workload extends Multiset<TaskPrefix> implements DurationSum {
  #isSummed = false;
  #sum = 0;

  /** Total expected duration of the tasks, in seconds. */
  get seconds(): number { // hot: per task
    return this.#isSummed ? Math.max(this.#sum, 0) : this.#addUp(Infinity, Infinity);
  }

  /**
   * Whether the tasks keep `nthreads` threads busy for `seconds`. A task that takes longer than `seconds`
   * still occupies only one thread.
   */
  fills(nthreads: number, seconds: number): boolean { // hot: per task
    const enough = nthreads * seconds;
    if (this.#isSummed && this.seconds < enough) return false;
    return this.#addUp(seconds, enough) >= enough;
  }

  /**
   * Estimates how many seconds earlier than `average` the first of `nthreads` threads becomes free. Each task
   * that takes longer than `average` occupies one thread, and the other threads share the remaining tasks.
   * Returns 0 if there are very many prefixes.
   */
  leadOfFirstThread(nthreads: number, average: number): number { // hot: per task
    const { first, ofFirst, others } = this;
    if (nthreads <= 1 || others === null || this.#isSummed) return 0;
    let long = first !== undefined && first.duration > average ? ofFirst : 0;
    let excess = long * ((first?.duration ?? 0) - average);
    for (const [{ duration }, count] of others) {
      if (duration <= average) continue;
      long += count;
      excess += count * (duration - average);
    }
    return excess / Math.max(nthreads - long, 1);
  }

  /** Sums the task durations, each capped at `most` seconds. Stops early once the sum reaches `enough`. */
  #addUp(most: number, enough: number): number { // hot: per task
    const { first, ofFirst, others } = this;
    let seconds = first === undefined ? 0 : Math.min(first.duration, most) * ofFirst;
    if (others === null) return seconds;
    for (const [prefix, count] of others) {
      if (seconds >= enough) break;
      seconds += Math.min(prefix.duration, most) * count;
    }
    return seconds;
  }

  /**
   * Counts a task.
   *
   * @param alike Number of workloads that may have the same prefixes. With running sums, each finished task
   * may have to correct the sum of each of these workloads. That only pays off if a workload has more
   * prefixes than this number.
   */
  override add(prefix: TaskPrefix, alike = 1): void { // hot: per task
    super.add(prefix);
    if (this.#isSummed) {
      this.#sum += prefix.duration;
      prefix.addSum(this);
    } else if (this.others !== null && this.others.size >= Math.max(FEW_PREFIXES, alike)) {
      this.#sum = this.seconds;
      this.#isSummed = true;
      for (const [one] of this) one.addSum(this);
    }
  }

  /** Stops counting a task. */
  override remove(prefix: TaskPrefix): void { // hot: per task
    super.remove(prefix);
    if (!this.#isSummed) return;
    this.#sum -= prefix.duration;
    if (this.of(prefix) === 0) prefix.removeSum(this);
    if ((this.others?.size ?? 0) >= FEW_PREFIXES / 2) return;
    this.#isSummed = false;
    for (const [one] of this) one.removeSum(this);
  }

  correct(prefix: TaskPrefix, more: number): void {
    this.#sum += more * this.of(prefix);
  }
}
