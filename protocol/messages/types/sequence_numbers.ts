/**
 * Sequence numbers of a client's messages. The scheduler acknowledges them, so that the client knows which of
 * its messages a report reflects, and which to resend after a reconnect (`docs/internals/wire.md`).
 */

import { isInteger, optional, type RawMessage } from "./field_validators.ts";

/** A message that must be handled exactly once. Not in Dask. */
export interface Numbered {
  /** The sequence number, which increases per client. The scheduler acknowledges it with `heard`. */
  readonly number?: number;
  /** Whether this is a part of a split message, and more parts with the same number follow. */
  readonly more?: boolean;
}

/** Parses the `number` and `more` fields of a message. Python clients send neither. */
export function numberOf(message: RawMessage): Numbered {
  const number = optional(message, "number", isInteger);
  return number === undefined ? {} : { number, ...message["more"] === true && { more: true } };
}
