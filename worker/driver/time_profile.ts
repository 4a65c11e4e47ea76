/**
 * How long functions ran (`distributed/profile.py`): for each second a count of hundredths of a second by
 * function, as Dask's workers count samples of their stacks. Deno can't look into the stack of another
 * thread, so a function has nothing below it.
 *
 * @module
 */

import type { Profile, Profiled } from "../../protocol/messages/types/profile.ts";

/** Seconds that a sample stands for (`distributed.worker.profile.interval`). */
const SAMPLE_SECONDS = 0.01;
/** Shorter runs are not counted: a sample would hardly ever meet them. */
const SECONDS_MIN = 0.001;
/** Number of seconds that are remembered. */
const HISTORY_MAX = 3600;

/** The runs of a worker's tasks. */
export class TimeProfile {
  /** Samples by function, by the second in which the run ended. */
  readonly #seconds = new Map<number, Map<string, number>>();

  /** Notes a run. `name` is called only if it counts. */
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

  /** Returns the tree of calls between two times. */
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
