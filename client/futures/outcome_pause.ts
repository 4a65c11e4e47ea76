/**
 * The sleep between two progress reports, which is cut short when the final report is due.
 *
 * @module
 */

import type { Clock } from "../../internal/async/clock.ts";
import type { KeyState } from "../state/key_state.ts";

/** Notifies watchers when tasks end. */
export interface EndWatch {
  /** Calls `watcher` once, when the task ends. */
  watch(state: KeyState, watcher: () => void): void;
  /** Removes a watcher. */
  unwatch(state: KeyState, watcher: () => void): void;
}

/** A pause that ends early when all tasks finish, or one fails. */
export class OutcomePause implements Disposable {
  readonly #host: EndWatch;
  readonly #watchers = new Map<KeyState, () => void>();
  #due = new AbortController();

  constructor(host: EndWatch, states: readonly KeyState[]) {
    this.#host = host;
    for (const state of states) {
      if (state.ended || this.#watchers.has(state)) continue;
      const watcher = () => {
        this.#watchers.delete(state);
        if (this.#watchers.size === 0 || state.status !== "finished") this.#due.abort();
      };
      this.#watchers.set(state, watcher);
      host.watch(state, watcher);
    }
  }

  /** Waits for at most `milliseconds`. */
  async sleep(clock: Clock, milliseconds: number, signal: AbortSignal | undefined): Promise<void> {
    const { signal: due } = this.#due;
    try {
      await clock.sleep(milliseconds, signal === undefined ? due : AbortSignal.any([signal, due]));
    } catch (error) {
      if (error !== due.reason) throw error;
      this.#due = new AbortController(); // reports continue if a result was lost meanwhile
    }
  }

  /** Stops watching. */
  [Symbol.dispose](): void {
    for (const [state, watcher] of this.#watchers) this.#host.unwatch(state, watcher);
  }
}
