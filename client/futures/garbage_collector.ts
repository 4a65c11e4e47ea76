/** Triggers garbage collection in the client process, on Deno, Node and Bun. */

import { systemClock } from "../../internal/async/clock.ts";

/** Collects garbage on request. */
export interface Collector {
  /** Number of requested collections that have finished. */
  readonly count: number;
  /** Starts a collection, unless the last one was too recent. */
  request(): void;
}

/**
 * Bun's garbage collection blocks the thread. The next collection may start only after this many times the
 * duration of the last one.
 */
const BUN_PAUSE_FACTOR = 20;

class RuntimeCollector implements Collector {
  count = 0;
  #isRequested = false;
  #restsUntil = 0;
  /**
   * The function that triggers a V8 garbage collection. It is loaded on demand, because the Node modules that
   * it needs would slow the start of every client.
   */
  #collectInV8: Promise<() => void> | undefined = undefined;

  request(): void {
    const { Bun: bun } = globalThis as { readonly Bun?: { gc(atOnce: boolean): void } };
    if (bun === undefined) return this.#requestOfV8();
    const begun = systemClock.now();
    if (begun < this.#restsUntil) return;
    bun.gc(true);
    this.#restsUntil = begun + BUN_PAUSE_FACTOR * (systemClock.now() - begun);
    this.count++;
  }

  #requestOfV8(): void {
    this.#isRequested = true;
    this.#collectInV8 ??= import("../../internal/v8/garbage_collection.ts").then(
      ({ collectGarbage, onCollected }) => {
        onCollected(() => {
          if (this.#isRequested) this.count++;
          this.#isRequested = false;
        });
        return collectGarbage;
      },
    );
    // Ignore a failure to trigger the collection, because V8 still collects on its own schedule.
    this.#collectInV8.then((collect) => collect()).catch(() => {});
  }
}

/** The collector of this thread. */
export const CLIENT_COLLECTOR: Collector = new RuntimeCollector();
