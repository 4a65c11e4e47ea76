/**
 * Numbers of a client's messages. The scheduler says which it has handled, so that the client can tell what a
 * report is about, and what to say again after its link broke (`docs/wire.md`).
 *
 * @module
 */

import { isInteger, optional, type RawMessage } from "./common.ts";

/** A message that must be handled exactly once. Not in Dask. */
export interface Numbered {
  /** Grows with each such message of a client. The scheduler confirms it by `heard`. */
  readonly number?: number;
  /** A part of a message that was cut; others with the same number follow. */
  readonly more?: boolean;
}

/** Returns the number of a message as a field; Python's clients send none. */
export function numberOf(message: RawMessage): Numbered {
  const number = optional(message, "number", isInteger);
  return number === undefined ? {} : { number, ...message["more"] === true && { more: true } };
}
