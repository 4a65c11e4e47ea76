/** Estimates how fast work is being completed, and how long the rest will take. */

/** Seconds of history that the rate is based on, so that it follows changes such as new workers. */
const WINDOW_SECONDS = 30;

/** Measures a rate from samples of a growing count. It reads no clock. */
export class Throughput {
  /** The first sample and those at which the count changed, oldest first. */
  readonly #samples: { readonly at: number; readonly done: number }[] = [];
  #now = 0;

  /** Records that `done` items are complete at the time `at`, in seconds. A lower count starts afresh. */
  add(at: number, done: number): void {
    const samples = this.#samples;
    this.#now = at;
    if (done < (samples.at(-1)?.done ?? 0)) samples.length = 0;
    if (done !== samples.at(-1)?.done) samples.push({ at, done });
    // Keep at least two samples, because one item can take longer than the window.
    while (samples.length > 2 && (samples[1]?.at ?? at) <= at - WINDOW_SECONDS) samples.shift();
  }

  /** Items per second; undefined until the count has grown. */
  get perSecond(): number | undefined {
    const [first, last] = [this.#samples[0], this.#samples.at(-1)];
    if (first === undefined || last === undefined || first === last || this.#now <= first.at) {
      return undefined;
    }
    return (last.done - first.done) / (this.#now - first.at);
  }

  /** Returns the seconds that `remaining` items take at this rate; undefined while it is unknown. */
  secondsFor(remaining: number): number | undefined {
    const { perSecond } = this;
    return perSecond === undefined ? undefined : remaining / perSecond;
  }
}

/** Formats a rate in a unit that makes it at least 1 if possible, as in `"250/s"`, `"1.5/min"` or `"4/h"`. */
export function rateText(perSecond: number): string {
  const [count, unit] = perSecond >= 1
    ? [perSecond, "s"]
    : perSecond >= 1 / 60
    ? [perSecond * 60, "min"]
    : [perSecond * 3600, "h"];
  return `${count >= 10 ? Math.round(count) : Number(count.toFixed(1))}/${unit}`;
}
