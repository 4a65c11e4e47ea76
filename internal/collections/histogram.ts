/** A histogram of durations with power-of-two buckets. */

/**
 * Number of buckets. The first ends at 1 µs, each further bound is twice the previous, and the last is
 * unbounded.
 */
const BUCKETS = 34;

/** Counts durations in power-of-two buckets. */
export class Histogram {
  /** `counts[i]` is the number of durations from 2^(i-1) µs up to, but not including, 2^i µs. */
  readonly counts: number[] = new Array<number>(BUCKETS).fill(0);
  /** Sum of the durations, in seconds. */
  sum = 0;

  /** Records a duration. NaN and negative values count as 0. */
  add(seconds: number): void { // hot: per task
    if (!(seconds > 0)) seconds = 0;
    const bucket = seconds < 4294 ? 32 - Math.clz32(seconds * 1e6) : BUCKETS - 1;
    this.counts[bucket] = (this.counts[bucket] as number) + 1;
    this.sum += seconds;
  }

  /** Mean of the durations, in seconds; NaN if there are none. */
  get mean(): number {
    let count = 0;
    for (let i = 0; i < BUCKETS; i++) count += this.counts[i] as number;
    return this.sum / count;
  }

  /** Adds the counts of another histogram to this one. */
  merge({ counts, sum }: Histogram): void {
    for (let i = 0; i < BUCKETS; i++) this.counts[i] = (this.counts[i] ?? 0) + (counts[i] ?? 0);
    this.sum += sum;
  }
}
