/**
 * A client says that it gave a request up: on its stream, or by a release. That can overtake the request,
 * which goes by another link.
 *
 * @module
 */

import { TextSet } from "../../../internal/collections/text_map.ts";

/** A token is remembered until so many others have come, and so many seconds have passed. */
const TOKENS_MIN = 1000;
const SECONDS_MIN = 60;
/** Or until so many others have come: most of these requests never come, or have timed out. */
const TOKENS_MAX = 50_000;

/**
 * Tokens of requests that were given up before they got anything. Their number alone does not say which can
 * be forgotten: of thousands that one signal aborts, the first ones are those that are on their way.
 */
export class EndedEarly {
  #newer = new TextSet<string>();
  #older = new TextSet<string>();
  /** When the newer ones began, in seconds since the epoch. */
  #since = 0;

  /** Notes a request that was given up. */
  add(token: string, now: number): void {
    if (this.#newer.size >= (now - this.#since < SECONDS_MIN ? TOKENS_MAX : TOKENS_MIN)) {
      this.#older = this.#newer;
      this.#newer = new TextSet();
      this.#since = now;
    }
    this.#newer.add(token);
  }

  /** Returns whether a request was given up, and forgets it. */
  take(token: string | undefined): boolean {
    return token !== undefined && (this.#newer.delete(token) || this.#older.delete(token));
  }
}
