/**
 * Lets a limited number of callers work at a time.
 *
 * @module
 */

import { onAbort } from "./abort.ts";
import { Fifo } from "../collections/fifo.ts";

/** A caller who waits. */
interface Waiter {
  /** Number of callers that it counts as. */
  readonly weight: number;
  /** Ends the wait; undefined when it has ended. */
  settle: ((error?: { readonly reason: unknown }) => void) | undefined;
}

/** Lets callers in, in the order in which they came. */
export class Gate {
  #width: number;
  #inside = 0;
  #waiting = 0;
  /** Those who gave up stay in it until it is their turn, or nobody waits. */
  readonly #line = new Fifo<Waiter>();

  /** @param width How many may be inside at a time. */
  constructor(width: number) {
    this.#width = width;
  }

  /** How many may be inside at a time. */
  get width(): number {
    return this.#width;
  }

  /** Number of callers who have entered, and not left. */
  get inside(): number {
    return this.#inside;
  }

  /** Number of callers who wait. */
  get waiting(): number {
    return this.#waiting;
  }

  /**
   * Lets the caller in. Returns undefined if it is in at once, else a promise, which rejects with the reason
   * of `signal`. A caller that got in must {@linkcode leave}.
   *
   * @param weight Number of callers that it counts as once it is inside, even beyond the width.
   */
  enter(signal?: AbortSignal, weight = 1): Promise<void> | undefined { // hot: per request
    if (this.#inside < this.#width) return void (this.#inside += weight);
    if (signal?.aborted === true) return Promise.reject(signal.reason);
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const stop = signal && onAbort(signal, () => waiter.settle?.({ reason: signal.reason }));
    const waiter: Waiter = {
      weight,
      settle: (error) => {
        waiter.settle = undefined;
        stop?.();
        if (--this.#waiting === 0) this.#line.drop(this.#line.size);
        if (error === undefined) resolve();
        else reject(error.reason);
      },
    };
    this.#line.push(waiter);
    this.#waiting++;
    return promise;
  }

  /** Makes room for the next caller. `weight` is the one with which it entered. */
  leave(weight = 1): void { // hot: per request
    this.#inside -= weight;
    this.#admit();
  }

  /** Lets so many be inside from now on, if that is more than before. */
  widen(width: number): void {
    this.#width = Math.max(this.#width, width);
    this.#admit();
  }

  /** Rejects all waits with `reason`. */
  turnAway(reason: unknown): void {
    for (const waiter of this.#line) waiter.settle?.({ reason });
  }

  #admit(): void {
    while (this.#waiting > 0 && this.#inside < this.#width) {
      const waiter = this.#line.shift();
      if (waiter?.settle === undefined) continue;
      this.#inside += waiter.weight;
      waiter.settle();
    }
  }
}
