/**
 * Limits the rate at which a scheduler signs certificates. Requests wait for their turn and none is refused,
 * so that a thousand workers can start at once.
 */

import { onAbort } from "../../internal/async/abort.ts";
import type { Clock } from "../../internal/async/clock.ts";

/** Milliseconds between two requests. One takes a few milliseconds of the scheduler's main thread. */
export const SIGNING_INTERVAL_MS = 10;

/** Serves groups of requests in rotation, so that a flood in one group slows the others only a little. */
export class SigningQueue {
  readonly #clock: Clock;
  /** The waiting requests by group, in the order of their turns. No set is empty. */
  readonly #groups = new Map<string, Set<() => void>>();
  /** Monotonic time in milliseconds from which the next request may start. */
  #nextAt = -Infinity;
  /** Set while requests wait. */
  #cancelTimer: (() => void) | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves when a request may start. If `signal` is aborted first, rejects and uses up no turn. */
  async turn(group: string, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.#groups.getOrInsertComputed(group, () => new Set()).add(resolve);
    const stop = onAbort(signal, () => {
      this.#remove(group, resolve);
      reject(signal.reason);
    });
    this.#schedule();
    await promise.finally(stop);
  }

  #remove(group: string, start: () => void): void {
    const waiting = this.#groups.get(group);
    waiting?.delete(start);
    if (waiting?.size === 0) this.#groups.delete(group);
    if (this.#groups.size > 0) return;
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
  }

  #schedule(): void {
    if (this.#groups.size === 0) return;
    this.#cancelTimer ??= this.#clock.timer(Math.max(this.#nextAt - this.#clock.now(), 0), () => {
      this.#cancelTimer = undefined;
      this.#startNext();
      this.#schedule();
    });
  }

  #startNext(): void {
    const [[group, waiting] = []] = this.#groups;
    const [start] = waiting ?? [];
    if (group === undefined || waiting === undefined || start === undefined) return;
    this.#nextAt = this.#clock.now() + SIGNING_INTERVAL_MS;
    this.#groups.delete(group); // the group goes to the end of the rotation
    waiting.delete(start);
    if (waiting.size > 0) this.#groups.set(group, waiting);
    start();
  }
}
