/**
 * The tasks that a worker or a pool is busy with, and how long they will take
 * (`distributed/scheduler.py`, `_calc_occupancy`).
 *
 * @module
 */

import { Counts } from "./counts.ts";
import type { DurationSum, TaskPrefix } from "./task_prefix.ts";

/** With more prefixes a running sum is kept. It ends at half as many, and its errors of rounding with it. */
const FEW_PREFIXES = 32;

/**
 * Numbers of tasks by prefix. As in Dask, their seconds are added up when they are asked for. That happens
 * for each task, and in some graphs each task has a prefix of its own. So many prefixes get a running sum,
 * which they correct when they learn (`docs/decisions/0127-sums-of-many-prefixes.md`).
 */
export class Workload extends Counts<TaskPrefix> implements DurationSum {
  #isSummed = false;
  #sum = 0;

  /** Seconds that the tasks take. */
  get seconds(): number { // hot: per task
    return this.#isSummed ? Math.max(this.#sum, 0) : this.#addUp(Infinity, Infinity);
  }

  /** Whether the tasks keep so many threads busy for `seconds`. A longer task fills no more than one. */
  fills(nthreads: number, seconds: number): boolean { // hot: per task
    const enough = nthreads * seconds;
    if (this.#isSummed && this.seconds < enough) return false;
    return this.#addUp(seconds, enough) >= enough;
  }

  /**
   * So many threads have `average` seconds of work. Estimates how much earlier the first is done: a longer
   * task keeps one thread, and the others share the rest. With very many prefixes that is taken as 0.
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

  /** Adds up seconds until they are `enough`. A task that takes longer than `most` counts for so much. */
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
   * One task more.
   *
   * @param alike Number of workloads that may have the same prefixes. Each task that ends may have to correct
   * all of their sums, so to add up as many prefixes costs no more.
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

  /** One task less. */
  override remove(prefix: TaskPrefix): void { // hot: per task
    super.remove(prefix);
    if (!this.#isSummed) return;
    this.#sum -= prefix.duration;
    if (this.of(prefix) === 0) prefix.removeSum(this);
    if ((this.others?.size ?? 0) >= FEW_PREFIXES / 2) return;
    this.#isSummed = false;
    for (const [one] of this) one.removeSum(this);
  }

  /** See {@linkcode DurationSum.correct}. */
  correct(prefix: TaskPrefix, more: number): void {
    this.#sum += more * this.of(prefix);
  }
}
