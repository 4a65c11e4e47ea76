/**
 * How large one message may be. Each end of a link tells the other one what it takes
 * (`comm/core/message_limits.ts`).
 *
 * @module
 */

import { DistributedError } from "../../internal/errors.ts";

/** Limits on one message. */
export interface MessageLimits {
  /** Bytes of all frames together. */
  readonly bytes: number;
  /** Number of frames: one for the message; for each payload one for its header, and those of its data. */
  readonly frames: number;
  /**
   * Number of values in arrays and maps, with keys of maps, and with the headers of payloads. A task in a
   * graph is four values, and three more for each reference to another task.
   */
  readonly values: number;
}

/** No limits. */
export const UNLIMITED: MessageLimits = { bytes: Infinity, frames: Infinity, values: Infinity };
/** For clients that may only observe: their requests are short. */
export const OBSERVER: MessageLimits = { bytes: 2 ** 18, frames: 16, values: 10_000 };
/** A request has at most a list of keys, or values with their headers. Tasks come on streams. */
export const REQUEST_VALUES = 250_000;

/**
 * A message is larger than the other end takes, and can't be cut into parts: one task, or one value. Nothing
 * was sent, and the link can still be used.
 *
 * ```ts
 * import { Client, MessageTooLarge } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * try {
 *   await client.variable<number[]>("numbers").set(Array(300_000).fill(1));
 * } catch (error) {
 *   console.log(error instanceof MessageTooLarge); // true
 * }
 * ```
 */
export class MessageTooLarge extends DistributedError {
  /** Made before a message is sent. */
  constructor(message: string, options?: ErrorOptions) {
    super("MESSAGE_TOO_LARGE", message, options);
  }
}

/** Returns the error of a message that has more of `what` than the other end takes. */
export function tooLarge(what: keyof MessageLimits, has: number, most: number): MessageTooLarge {
  return new MessageTooLarge(
    `Cannot send a message of ${has} ${what}: the other end takes ${most}. ${adviceOn(what, most)}`,
  );
}

/** A peer tells its limits as numbers, not where they come from: those that are fixed are known by value. */
function adviceOn(what: keyof MessageLimits, most: number): string {
  if (what === "values" && most === REQUEST_VALUES) {
    return "Send less at a time: no setting lets a request have more";
  }
  const unless = most === OBSERVER[what] ? ", unless this client may only observe" : "";
  return `Send less at a time, or raise distributed.comm.limits.message-${what} there${unless}`;
}

/** Throws {@linkcode MessageTooLarge} if a message exceeds `limits`. */
export function checkMessageSize(
  frames: readonly Uint8Array[],
  values: number,
  limits: MessageLimits,
  repeatedBytes = 0,
): void {
  if (values > limits.values) throw tooLarge("values", values, limits.values);
  if (frames.length > limits.frames) throw tooLarge("frames", frames.length, limits.frames);
  let bytes = repeatedBytes; // see `DecodeLimits.repeatedBytes`
  for (let i = 0; i < frames.length; i++) bytes += (frames[i] as Uint8Array).byteLength; // hot: per frame
  if (bytes > limits.bytes) throw tooLarge("bytes", bytes, limits.bytes);
}
