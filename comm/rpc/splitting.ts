/**
 * Streams whose messages are split for peers that take only small ones.
 *
 * @module
 */

import type { StreamTable } from "../../protocol/messages/types/operations.ts";
import { splitMessage } from "../../protocol/messages/streams/split.ts";

/**
 * Returns the option `replace` of a `BatchedSend`: it splits a message by its row in `table`.
 *
 * @param onLost Called with a message that can't be split. It is not sent, and the stream goes on.
 */
export function splitting<Message extends { readonly op: string }>(
  table: StreamTable,
  onLost: (message: Message, error: Error) => void,
): (message: Message, error: Error) => readonly Message[] {
  return (message, error) => {
    const parts = splitMessage(table, message);
    if (parts.length === 0) onLost(message, error);
    return parts;
  };
}
