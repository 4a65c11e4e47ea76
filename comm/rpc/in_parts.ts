/**
 * Requests about many things whose request or answer is too large for one message.
 *
 * @module
 */

import { MessageTooLarge } from "../../protocol/framing/message_limits.ts";
import { RpcError } from "./errors.ts";

/**
 * Asks about all `items`, with one request if possible. If an end of the link does not take it, or the
 * answer, each half is asked for. Returns the answers in order.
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

/** Whether a request failed because it, or its answer, is too large. */
export function isTooLarge(error: unknown): boolean {
  return error instanceof MessageTooLarge ||
    (error instanceof RpcError && error.remote.name === MessageTooLarge.name);
}
