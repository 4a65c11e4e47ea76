/**
 * A client says that it gave a request up: on its stream, or by a release. That can overtake the request,
 * which goes by another link.
 *
 * @module
 */

import { TextSet } from "../../../internal/text_map.ts";

/** Maximum number of tokens that are remembered: most of these requests never come, or have timed out. */
const TOKENS_MAX = 1000;

/** Tokens of requests that were given up before they got anything. */
export class EndedEarly {
  readonly #tokens = new TextSet<string>();

  /** Notes a request that was given up. */
  add(token: string): void {
    this.#tokens.add(token);
    const [oldest] = this.#tokens;
    if (this.#tokens.size > TOKENS_MAX && oldest !== undefined) this.#tokens.delete(oldest);
  }

  /** Returns whether a request was given up, and forgets it. */
  take(token: string | undefined): boolean {
    return token !== undefined && this.#tokens.delete(token);
  }
}
