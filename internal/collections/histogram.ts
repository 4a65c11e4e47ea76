/**
 * How often something took how long.
 *
 * @module
 */

/** Number of ranges. The first ends at a microsecond, each further one at twice as much, the last never. */
const RANGES = 34;

/** Durations, counted by their size. */
export class Histogram {
  /** Number of durations below 2^i µs, and not below half of that, by `i`. */
  readonly counts: number[] = new Array<number>(RANGES).fill(0);
  /** Sum of the durations, in seconds. */
  sum = 0;

  /** Counts a duration. One that is no number counts for nothing. */
  add(seconds: number): void { // hot: per task
    if (!(seconds > 0)) seconds = 0;
    const range = seconds < 4294 ? 32 - Math.clz32(seconds * 1e6) : RANGES - 1;
    this.counts[range] = (this.counts[range] as number) + 1;
    this.sum += seconds;
  }

  /** Mean of the durations, in seconds; NaN if there are none. */
  get mean(): number {
    let count = 0;
    for (let i = 0; i < RANGES; i++) count += this.counts[i] as number;
    return this.sum / count;
  }

  /** Adds all of another one. */
  merge({ counts, sum }: Histogram): void {
    for (let i = 0; i < RANGES; i++) this.counts[i] = (this.counts[i] ?? 0) + (counts[i] ?? 0);
    this.sum += sum;
  }
}
