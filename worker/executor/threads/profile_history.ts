/** Stores the profiler samples of a worker's tasks in one-second buckets. */

import {
  mergeProfiles,
  NO_PROFILE,
  type Profile,
  type Profiled,
} from "../../../protocol/messages/types/profile.ts";

/** Maximum number of one-second buckets that are kept. */
const HISTORY_MAX = 3600;

/** Call trees, by the second in which they were reported. */
export class StackHistory {
  readonly #seconds = new Map<number, Profile>();

  /** Adds a thread's samples, reported at `time` (seconds since the epoch). */
  add(time: number, stacks: Profile): void {
    const second = Math.floor(time);
    this.#seconds.set(second, mergeProfiles([this.#seconds.get(second) ?? NO_PROFILE, stacks]));
    const [oldest] = this.#seconds.keys();
    if (this.#seconds.size > HISTORY_MAX && oldest !== undefined) this.#seconds.delete(oldest);
  }

  /** Returns the merged call tree between two times. `key` selects one function by name; null selects all. */
  between({ start, stop, key }: Profiled): Profile {
    const meant = this.#seconds.entries().filter(([second]) => {
      return second >= Math.floor(start ?? -Infinity) && second <= (stop ?? Infinity);
    });
    const all = mergeProfiles([NO_PROFILE, ...meant.map(([, stacks]) => stacks)]);
    if (key === null) return all;
    const own = Object.entries(all.children).filter(([, { description }]) => description.name === key);
    const count = own.reduce((sum, [, child]) => sum + child.count, 0);
    return { ...all, count, children: Object.fromEntries(own) };
  }
}
