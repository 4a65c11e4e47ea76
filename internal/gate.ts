/**
 * Lets a limited number of callers work at a time.
 *
 * @module
 */

import { onAbort } from "./abort.ts";

/** A caller who waits. In a linked list: to find the first entry of a `Set` takes long if many have left. */
interface Waiter {
  /** Ends the wait; undefined when it has ended. */
  settle: ((error?: { readonly reason: unknown }) => void) | undefined;
  next: Waiter | undefined;
}

/** Lets callers in, in the order in which they came. */
export class Gate {
  #width: number;
  #inside = 0;
  #waiting = 0;
  #first: Waiter | undefined = undefined;
  #last: Waiter | undefined = undefined;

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
   */
  enter(signal?: AbortSignal): Promise<void> | undefined { // hot: per request
    if (this.#inside < this.#width) return void this.#inside++;
    if (signal?.aborted === true) return Promise.reject(signal.reason);
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const stop = signal && onAbort(signal, () => waiter.settle?.({ reason: signal.reason }));
    const waiter: Waiter = {
      settle: (error) => {
        waiter.settle = undefined;
        stop?.();
        if (--this.#waiting === 0) this.#first = this.#last = undefined;
        if (error === undefined) resolve();
        else reject(error.reason);
      },
      next: undefined,
    };
    if (this.#last === undefined) this.#first = waiter;
    else this.#last.next = waiter;
    this.#last = waiter;
    this.#waiting++;
    return promise;
  }

  /** Makes room for the next caller. */
  leave(): void { // hot: per request
    this.#inside--;
    this.#admit();
  }

  /** Lets so many be inside from now on, if that is more than before. */
  widen(width: number): void {
    this.#width = Math.max(this.#width, width);
    this.#admit();
  }

  /** Rejects all waits with `reason`. */
  turnAway(reason: unknown): void {
    for (let waiter = this.#first; waiter !== undefined; waiter = waiter.next) waiter.settle?.({ reason });
  }

  #admit(): void {
    while (this.#first !== undefined && this.#inside < this.#width) {
      const { settle, next } = this.#first;
      this.#first = next;
      if (settle === undefined) continue;
      this.#inside++;
      settle();
    }
  }
}
