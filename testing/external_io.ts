/**
 * Tracks tasks that wait for external I/O, such as files or the real network. Virtual time pauses meanwhile,
 * up to a limit.
 */

import { clearTimeout, setTimeout } from "node:timers";

/** A task that may be waiting for external I/O. */
export interface Waiting {
  /** Whether the task waits for virtual time or the cluster, rather than for external I/O. */
  readonly isInside: boolean;
}

/** The set of tasks that may be waiting for external I/O. */
export class ExternalIo {
  readonly #limitMs: number;
  /** Each waiting task, with the real time at which virtual time stops pausing for it. */
  readonly #waiting = new Map<Waiting, number>();
  #onChange = () => {};

  /** @param limitMs Maximum real milliseconds for which virtual time pauses for one task. */
  constructor(limitMs: number) {
    this.#limitMs = limitMs;
  }

  /** Registers a waiting task, until the returned function is called. */
  add(one: Waiting): () => void {
    this.#waiting.set(one, realNow() + this.#limitMs);
    return () => {
      if (this.#waiting.delete(one)) this.#onChange();
    };
  }

  /** Resolves when no task holds up virtual time any more. */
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
