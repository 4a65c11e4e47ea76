/**
 * What tasks wait for outside of the simulated cluster: files, the real network, work of the operating
 * system. Virtual time stands still meanwhile, for a while.
 *
 * @module
 */

import { clearTimeout, setTimeout } from "node:timers";

/** Something that may wait for the outside. */
export interface Waiting {
  /** Whether it waits for virtual time, or for the cluster. */
  readonly isInside: boolean;
}

/** All that wait. */
export class Outside {
  readonly #limitMs: number;
  /** With the real time until which each is waited for. */
  readonly #waiting = new Map<Waiting, number>();
  #onChange = () => {};

  /** @param limitMs Real milliseconds for which time stands still for one of them. */
  constructor(limitMs: number) {
    this.#limitMs = limitMs;
  }

  /** Notes that one waits, until the returned function is called. */
  add(one: Waiting): () => void {
    this.#waiting.set(one, realNow() + this.#limitMs);
    return () => {
      if (this.#waiting.delete(one)) this.#onChange();
    };
  }

  /** Resolves when none of them is to be waited for. */
  async settled(): Promise<void> {
    for (;;) {
      let until = Infinity;
      for (const [one, end] of this.#waiting) {
        if (!one.isInside && end > realNow()) until = Math.min(until, end);
      }
      if (until === Infinity) return;
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, Math.max(until - realNow(), 0));
        this.#onChange = () => {
          clearTimeout(timer);
          resolve();
        };
      });
    }
  }
}

const realNow = performance.now.bind(performance);
