/** A weighted first-in, first-out semaphore that limits concurrency within one process. */

import { onAbort } from "./abort.ts";
import { Fifo } from "../collections/fifo.ts";

/** A queued caller. */
interface Waiter {
  /** Number of permits that the caller takes. */
  readonly weight: number;
  /** Resolves or rejects the caller's promise; undefined once settled. */
  settle: ((error?: { readonly reason: unknown }) => void) | undefined;
}

/** A semaphore that admits callers in order of arrival. */
export class ConcurrencyLimiter {
  #width: number;
  #inside = 0;
  #waiting = 0;
  /**
   * The queued callers. An aborted caller is removed lazily: when it reaches the front, or when all others
   * have left.
   */
  readonly #queue = new Fifo<Waiter>();

  /** @param width Number of permits, which is the maximum concurrency. */
  constructor(width: number) {
    this.#width = width;
  }

  /** Number of permits, which is the maximum concurrency. */
  get width(): number {
    return this.#width;
  }

  /** Number of permits in use. */
  get inside(): number {
    return this.#inside;
  }

  /** Number of queued callers. */
  get waiting(): number {
    return this.#waiting;
  }

  /**
   * Acquires permits. Returns undefined on immediate success, else a promise that rejects if `signal` is
   * aborted. An admitted caller must call {@linkcode leave}.
   *
   * @param weight Number of permits to take. One free permit is enough to be admitted, so the total may
   * exceed the limit.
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
        if (--this.#waiting === 0) this.#queue.drop(this.#queue.size);
        if (error === undefined) resolve();
        else reject(error.reason);
      },
    };
    this.#queue.push(waiter);
    this.#waiting++;
    return promise;
  }

  /** Releases permits. `weight` must be the value passed to `enter`. */
  leave(weight = 1): void { // hot: per request
    this.#inside -= weight;
    this.#admit();
  }

  /** Raises the number of permits to `width`. Never lowers it. */
  widen(width: number): void {
    this.#width = Math.max(this.#width, width);
    this.#admit();
  }

  /** Rejects all queued callers with `reason`. */
  rejectWaiters(reason: unknown): void {
    for (const waiter of this.#queue) waiter.settle?.({ reason });
  }

  #admit(): void {
    while (this.#waiting > 0 && this.#inside < this.#width) {
      const waiter = this.#queue.shift();
      if (waiter?.settle === undefined) continue;
      this.#inside += waiter.weight;
      waiter.settle();
    }
  }
}
