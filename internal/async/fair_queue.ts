/**
 * Fair scheduling of requests from many peers on one event loop. A reply can be expensive (such as one that
 * lists all tasks), and a peer can send requests on many connections at once. So at most one expensive
 * request is handled per event-loop turn. Then sockets are polled, and the peer that has used the least time
 * goes next.
 */

import { setImmediate } from "node:timers";
import { afterSocketPoll } from "./event_loop_yield.ts";

/** Time budget per event-loop turn, in milliseconds. Once it is spent, further requests are queued. */
const BUDGET_MS = 5;
/**
 * A request shorter than 0.5 ms is charged to its peer only while other requests are queued, because the
 * accounting has overhead.
 */
const MIN_CHARGE_MS = 0.5;

/** Credit in milliseconds that a new peer gets over the peers that are already queued. */
const HEAD_START_MS = 100;

interface Waiting {
  readonly peer: string;
  readonly resume: () => void;
}

/** A fair queue of requests. The time used by each peer is reset whenever the queue is empty. */
export class FairQueue {
  readonly #waiting: Waiting[] = [];
  /** Milliseconds used, by peer name. */
  readonly #used = new Map<string, number>();
  /** Milliseconds that requests took in this turn of the event loop. */
  #spent = 0;
  /** Whether a callback is scheduled for the end of this event-loop turn. */
  #isResetScheduled = false;

  /**
   * Call this before handling a request. Returns a promise to await if the request has to queue.
   *
   * @param peer Name of the peer. Time is summed over all of its connections.
   */
  enter(peer: string): Promise<void> | undefined { // hot: per request
    if (this.#waiting.length === 0 && this.#spent < BUDGET_MS) return undefined;
    // A new peer starts just below the lowest usage of the queued peers. If it started from zero, it would be
    // served first until it had used as much time as the others.
    if (!this.#used.has(peer)) this.#used.set(peer, Math.max(this.#lowestUsage() - HEAD_START_MS, 0));
    return new Promise((resume) => this.#waiting.push({ peer, resume }));
  }

  /** Charges time to a peer. Call this when a handler returns, or suspends at an `await`. */
  charge(peer: string, milliseconds: number): void { // hot: per request
    if (milliseconds < MIN_CHARGE_MS && this.#waiting.length === 0) return;
    this.#spent += milliseconds;
    this.#used.set(peer, (this.#used.get(peer) ?? 0) + milliseconds);
    this.#scheduleReset();
  }

  /** Returns the lowest usage among the queued peers, in milliseconds. */
  #lowestUsage(): number {
    let least = Infinity;
    for (const { peer } of this.#waiting) least = Math.min(least, this.#used.get(peer) ?? 0);
    return least === Infinity ? 0 : least;
  }

  #scheduleReset(): void {
    if (this.#isResetScheduled) return;
    this.#isResetScheduled = true;
    setImmediate(() => this.#reset());
  }

  /** Resets the budget at the end of an event-loop turn, and admits the next request. */
  #reset(): void {
    const wasLong = this.#spent >= BUDGET_MS;
    this.#isResetScheduled = false;
    this.#spent = 0;
    if (this.#waiting.length === 0) this.#used.clear();
    else if (wasLong) afterSocketPoll(() => this.#next());
    else this.#next();
  }

  #next(): void {
    let [first, least] = [0, Infinity];
    for (let i = 0; i < this.#waiting.length; i++) {
      const used = this.#used.get((this.#waiting[i] as Waiting).peer) ?? 0;
      if (used < least) [first, least] = [i, used];
    }
    const [next] = this.#waiting.splice(first, 1);
    if (next === undefined) return;
    next.resume();
    this.#scheduleReset(); // schedules the next queued request
  }
}
