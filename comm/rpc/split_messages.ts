/** Splits stream messages that exceed the peer's size limits. */

import type { StreamTable } from "../../protocol/messages/types/operation_table.ts";
import { splitMessage } from "../../protocol/messages/streams/split_message.ts";

/**
 * Returns the `replace` option of a `BatchedSend`, which splits a message as its entry in `table` defines.
 *
 * @param onLost Called with a message that can't be split. The message is dropped, and the stream continues.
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
