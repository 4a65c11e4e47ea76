/**
 * Callbacks that wait for news of tasks: for their ends, or for changes of their results.
 *
 * @module
 */

import type { KeyState } from "../state/key_state.ts";

/** Callbacks by task. */
export class Watchers {
  /** Called when there is a callback again. */
  onFirst: () => void = () => {};
  readonly #byState = new Map<KeyState, (() => void)[]>();

  /** Calls `watcher` once, at the next news of `state`. It must not throw. */
  add(state: KeyState, watcher: () => void): void {
    const others = this.#byState.get(state);
    if (others !== undefined) others.push(watcher);
    else if (this.#byState.set(state, [watcher]).size === 1) this.onFirst();
  }

  /**
   * Calls `watcher` once, when each of `states` has had its next end. Returns a function that removes it.
   * One state is watched at a time: most tasks end in their order, many of them at once.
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
    const left = this.#byState.get(state)?.filter((other) => other !== watcher) ?? [];
    if (left.length > 0) this.#byState.set(state, left);
    else this.#byState.delete(state);
  }

  /** Calls the watchers of `states`, and forgets them. */
  tell(states: readonly KeyState[]): void {
    if (this.isEmpty) return;
    for (const state of states) { // hot: per task
      const watchers = this.#byState.get(state);
      if (watchers === undefined) continue;
      this.#byState.delete(state);
      for (const watcher of watchers) watcher();
    }
  }
}
