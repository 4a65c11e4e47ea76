/** Splits a bulk request when the request or its reply is too large for one message. */

import { MessageTooLarge } from "../../protocol/framing/message_limits.ts";
import { RpcError } from "./errors.ts";

/**
 * Sends one request for all `items`. If the request or its reply is too large, splits the items in half and
 * retries each half, recursively. Returns the replies in order.
 */
export async function inParts<Item, Reply>(
  items: readonly Item[],
  ask: (items: readonly Item[]) => Promise<Reply>,
): Promise<Reply[]> {
  try {
    return [await ask(items)];
  } catch (error) {
    if (items.length < 2 || !isTooLarge(error)) throw error;
  }
  const half = items.length >> 1;
  return [...await inParts(items.slice(0, half), ask), ...await inParts(items.slice(half), ask)];
}

/** Whether a request failed because the request or its reply is too large. */
export function isTooLarge(error: unknown): boolean {
  return error instanceof MessageTooLarge ||
    (error instanceof RpcError && error.remote.name === MessageTooLarge.name);
}
