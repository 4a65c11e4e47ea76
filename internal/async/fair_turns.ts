/**
 * Shares the event loop among the requests of many peers. An answer can take long to make, such as one about
 * all tasks, and a peer can ask on many links at once. So only one expensive request is handled in a turn of
 * the event loop. Then there is a pause in which links are read, and the peer that has used least is next.
 *
 * @module
 */

import { setImmediate } from "node:timers";
import { lookAtSockets } from "./turns.ts";

/** Milliseconds of work in one turn of the event loop after which further requests wait. */
const SHARE_MS = 5;
/** Less is counted only while others wait: following the turns of the event loop slows requests down. */
const CHARGED_MS = 0.5;

/** Milliseconds by which somebody new is ahead of those who wait. */
const HEAD_START_MS = 100;

interface Waiting {
  readonly peer: string;
  readonly go: () => void;
}

/** Turns of requests. What peers have used is forgotten when nobody waits. */
export class FairTurns {
  readonly #waiting: Waiting[] = [];
  /** Milliseconds by peer. */
  readonly #used = new Map<string, number>();
  /** Milliseconds that requests took in this turn of the event loop. */
  #spent = 0;
  /** Whether the end of this turn of the event loop is awaited. */
  #isCounting = false;

  /**
   * Call this before a request is handled. Returns what to wait for, if others come first.
   *
   * @param peer Name of the peer: what it uses on all of its links counts together.
   */
  enter(peer: string): Promise<void> | undefined { // hot: per request
    if (this.#waiting.length === 0 && this.#spent < SHARE_MS) return undefined;
    // A new peer starts just below the least use so far. From zero, it would go first until it caught up.
    if (!this.#used.has(peer)) this.#used.set(peer, Math.max(this.#least() - HEAD_START_MS, 0));
    return new Promise((go) => this.#waiting.push({ peer, go }));
  }

  /** Call this when a request was handled, or waits for something. */
  charge(peer: string, milliseconds: number): void { // hot: per request
    if (milliseconds < CHARGED_MS && this.#waiting.length === 0) return;
    this.#spent += milliseconds;
    this.#used.set(peer, (this.#used.get(peer) ?? 0) + milliseconds);
    this.#count();
  }

  /** What those who wait have used at least. */
  #least(): number {
    let least = Infinity;
    for (const { peer } of this.#waiting) least = Math.min(least, this.#used.get(peer) ?? 0);
    return least === Infinity ? 0 : least;
  }

  #count(): void {
    if (this.#isCounting) return;
    this.#isCounting = true;
    setImmediate(() => this.#end());
  }

  /** Ends a turn of the event loop. */
  #end(): void {
    const wasLong = this.#spent >= SHARE_MS;
    this.#isCounting = false;
    this.#spent = 0;
    if (this.#waiting.length === 0) this.#used.clear();
    else if (wasLong) lookAtSockets(() => this.#next());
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
    next.go();
    this.#count(); // then it is the turn of another one
  }
}
