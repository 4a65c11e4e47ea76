/**
 * Remembers requests that were cancelled before they arrived. A client cancels by a stream message or by a
 * release, and either can overtake the request, which uses another connection.
 */

import { StringSet } from "../../../internal/collections/string_map.ts";

/** A token is kept until both `TOKENS_MIN` newer tokens were added and `SECONDS_MIN` have passed. */
const TOKENS_MIN = 1000;
const SECONDS_MIN = 60;
/**
 * Number of newer tokens after which a token is dropped, however young it is. A limit is needed because most
 * cancelled requests never arrive, so nothing else removes their tokens.
 */
const TOKENS_MAX = 50_000;

/**
 * Tokens of requests that were cancelled before they acquired anything, in two generations. Eviction by count
 * alone is not enough: if one signal aborts thousands of requests, the oldest tokens belong to the requests
 * that are still in flight.
 */
export class CancelledRequests {
  #newer = new StringSet<string>();
  #older = new StringSet<string>();
  /** Time at which the set `#newer` was started, in seconds since the epoch. */
  #since = 0;

  /** Records that a request was cancelled. */
  add(token: string, now: number): void {
    if (this.#newer.size >= (now - this.#since < SECONDS_MIN ? TOKENS_MAX : TOKENS_MIN)) {
      this.#older = this.#newer;
      this.#newer = new StringSet();
      this.#since = now;
    }
    this.#newer.add(token);
  }

  /** Returns whether a request was cancelled, and forgets its token. */
  take(token: string | undefined): boolean {
    return token !== undefined && (this.#newer.delete(token) || this.#older.delete(token));
  }
}
