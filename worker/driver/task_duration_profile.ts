/**
 * A run-time profile of task functions, in the format of `distributed/profile.py`. Dask counts stack samples;
 * this profile converts each run's duration into the equivalent number of 10 ms samples. Deno cannot inspect
 * another thread's stack, so functions have no child frames.
 */

import type { Profile, Profiled } from "../../protocol/messages/monitoring/profile.ts";

/** Seconds that one sample represents (`distributed.worker.profile.interval`). */
const SAMPLE_SECONDS = 0.01;
/** Shorter runs are ignored: a sampling profiler would rarely catch them. */
const SECONDS_MIN = 0.001;
/** Number of one-second buckets that are kept. */
const HISTORY_MAX = 3600;

/** Accumulates the run times of a worker's tasks. */
export class TaskDurationProfile {
  /** Sample counts per function, bucketed by the second in which the run finished. */
  readonly #seconds = new Map<number, Map<string, number>>();

  /** Records a run. `name` is called only if the run is long enough to count. */
  add(start: number, stop: number, name: () => string): void { // hot: per task
    if (stop - start < SECONDS_MIN) return;
    const second = Math.floor(stop);
    let counts = this.#seconds.get(second);
    if (counts === undefined) {
      this.#seconds.set(second, counts = new Map());
      const [oldest] = this.#seconds.keys();
      if (this.#seconds.size > HISTORY_MAX && oldest !== undefined) this.#seconds.delete(oldest);
    }
    const fn = name();
    counts.set(fn, (counts.get(fn) ?? 0) + (stop - start) / SAMPLE_SECONDS);
  }

  /** Returns the call tree for a time range. */
  tree({ start, stop, key }: Profiled): Profile {
    const sums = new Map<string, number>();
    for (const [second, counts] of this.#seconds) {
      if (second < Math.floor(start ?? -Infinity) || second > (stop ?? Infinity)) continue;
      for (const [name, count] of counts) {
        if (key === null || key === name) sums.set(name, (sums.get(name) ?? 0) + count);
      }
    }
    const children = Array.from(sums, ([name, sum]) => {
      const description = { filename: "", name, line_number: 0, line: "" };
      const identifier = `${name};;0`;
      return [identifier, { count: Math.ceil(sum), identifier, description, children: {} }] as const;
    });
    return {
      count: children.reduce((sum, [, { count }]) => sum + count, 0),
      identifier: "root",
      description: { filename: "", name: "", line_number: 0, line: "" },
      children: Object.fromEntries(children),
    };
  }
}
