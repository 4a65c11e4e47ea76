/**
 * Limits on the size of one message. Each end of a connection announces its limits to the other
 * (`comm/core/message_limits.ts`).
 */

import { DistributedError } from "../../internal/errors.ts";

/** Limits on one message. */
export interface MessageLimits {
  /** Bytes of all frames together. */
  readonly bytes: number;
  /** Number of frames: one for the body, plus a header frame and the data frames of each payload. */
  readonly frames: number;
  /**
   * Number of values in arrays and maps, including map keys and payload headers. A task in a graph counts as
   * four values, plus three for each reference to another task.
   */
  readonly values: number;
}

/** No limits. */
export const UNLIMITED: MessageLimits = { bytes: Infinity, frames: Infinity, values: Infinity };
/** Limits for clients with the observe permission only, whose requests are short. */
export const OBSERVER: MessageLimits = { bytes: 2 ** 18, frames: 16, values: 10_000 };
/** Maximum number of values in a request. Requests hold only keys or payloads; tasks are sent on streams. */
export const REQUEST_VALUES = 250_000;

/**
 * A message exceeds the peer's size limit and can't be split, because it is a single task or value. Nothing
 * was sent, and the connection can still be used.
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
  /** Creates the error, which is thrown before the message is sent. */
  constructor(message: string, options?: ErrorOptions) {
    super("MESSAGE_TOO_LARGE", message, options);
  }
}

/** Builds the error for a message that exceeds the peer's limit `what`. */
export function tooLarge(what: keyof MessageLimits, has: number, most: number): MessageTooLarge {
  return new MessageTooLarge(
    `Cannot send a message of ${has} ${what}: the peer accepts at most ${most}. ${adviceOn(what, most)}`,
  );
}

/**
 * Returns advice for the user on how to stay within a limit. A peer does not say whether its limits are
 * configurable, so the fixed limits are recognized by their values.
 */
function adviceOn(what: keyof MessageLimits, most: number): string {
  if (what === "values" && most === REQUEST_VALUES) {
    return "Send less at a time: this limit on the size of requests is not configurable";
  }
  const unless = most === OBSERVER[what] ? " (the limit is fixed for clients with only observe access)" : "";
  return `Send less at a time, or raise distributed.comm.limits.message-${what} on the peer${unless}`;
}

/** Throws {@linkcode MessageTooLarge} if a message exceeds `limits`. */
export function checkMessageSize(
  frames: readonly Uint8Array[],
  values: number,
  limits: MessageLimits,
): void {
  if (values > limits.values) throw tooLarge("values", values, limits.values);
  if (frames.length > limits.frames) throw tooLarge("frames", frames.length, limits.frames);
  let bytes = 0;
  for (let i = 0; i < frames.length; i++) bytes += (frames[i] as Uint8Array).byteLength; // hot: per frame
  if (bytes > limits.bytes) throw tooLarge("bytes", bytes, limits.bytes);
}
