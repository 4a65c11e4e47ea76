/** One-shot callbacks for task events: a task's end, or a change of its result. */

import type { KeyState } from "../state/key_state.ts";

type Watcher = () => void;

/** One-shot callbacks by task. */
export class Watchers {
  /** Called when a callback is added to an empty collection. */
  onFirst: () => void = () => {};
  /** Most tasks have a single callback, which is stored without a Set. */
  readonly #byState = new Map<KeyState, Watcher | Set<Watcher>>();

  /** Calls `watcher` once, at the next event of `state`, even if it is added twice. It must not throw. */
  add(state: KeyState, watcher: () => void): void {
    const others = this.#byState.get(state);
    if (others instanceof Set) others.add(watcher);
    else if (others !== undefined) this.#byState.set(state, new Set([others, watcher]));
    else if (this.#byState.set(state, watcher).size === 1) this.onFirst();
  }

  /**
   * Calls `watcher` once, after each of `states` has ended (again). Returns a function that removes it. Only
   * one state is watched at a time, because most tasks end in order, many of them at once.
   */
  addForAll(states: readonly KeyState[], watcher: () => void): () => void {
    const before = states.map(({ ends }) => ends);
    let next = 0;
    const goOn = (): void => {
      while (next < states.length && states[next]?.ends !== before[next]) next++; // hot: per task
      const state = states[next];
      if (state === undefined) watcher();
      else this.add(state, goOn);
    };
    goOn();
    return () => {
      const state = states[next];
      if (state !== undefined) this.remove(state, goOn);
    };
  }

  /** Whether there is no callback. */
  get isEmpty(): boolean {
    return this.#byState.size === 0;
  }

  /** Removes a watcher. */
  remove(state: KeyState, watcher: () => void): void {
    const all = this.#byState.get(state);
    const wasLast = all instanceof Set ? all.delete(watcher) && all.size === 0 : all === watcher;
    if (wasLast) this.#byState.delete(state);
  }

  /** Calls the watchers of `states`, and removes them. */
  notify(states: readonly KeyState[]): void {
    if (this.isEmpty) return;
    for (const state of states) { // hot: per task
      const watchers = this.#byState.get(state);
      if (watchers === undefined) continue;
      this.#byState.delete(state);
      if (watchers instanceof Set) { for (const watcher of watchers) watcher(); }
      else watchers();
    }
  }
}
