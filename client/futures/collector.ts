/**
 * Collections of garbage in the program of a client, on each runtime.
 *
 * @module
 */

import { systemClock } from "../../internal/async/clock.ts";

/** Collects garbage when it is asked to. */
export interface Collector {
  /** Number of collections that have ended after a request. */
  readonly count: number;
  /** Begins one, unless the last was too recent. */
  request(): void;
}

/** Bun collects only at once. It rests so many times as long as that took. */
const BUN_REST = 20;

class ProgramCollector implements Collector {
  count = 0;
  #isRequested = false;
  #restsUntil = 0;
  /** Loaded when it is needed, as Node's modules for it would slow the start of each client. */
  #collectInV8: Promise<() => void> | undefined = undefined;

  request(): void {
    const { Bun: bun } = globalThis as { readonly Bun?: { gc(atOnce: boolean): void } };
    if (bun === undefined) return this.#requestOfV8();
    const begun = systemClock.now();
    if (begun < this.#restsUntil) return;
    bun.gc(true);
    this.#restsUntil = begun + BUN_REST * (systemClock.now() - begun);
    this.count++;
  }

  #requestOfV8(): void {
    this.#isRequested = true;
    this.#collectInV8 ??= import("../../internal/v8/garbage.ts").then(({ collectGarbage, onCollected }) => {
      onCollected(() => {
        if (this.#isRequested) this.count++;
        this.#isRequested = false;
      });
      return collectGarbage;
    });
    this.#collectInV8.then((collect) => collect()).catch(() => {}); // then V8 collects when it wants to
  }
}

/** That of this thread. */
export const PROGRAM_COLLECTOR: Collector = new ProgramCollector();
