/**
 * Lets non-urgent stream messages linger briefly, so that they share a batch instead of each waking the peer.
 */

import type { Clock } from "../../internal/async/clock.ts";
import type { StreamTable } from "../../protocol/messages/types/operation_table.ts";
import type { LingerPolicy } from "./batched.ts";

/**
 * Returns the `linger` option of a `BatchedSend`: messages may linger if `table` marks them `mayLinger`.
 */
export function lingerPolicyFor<Message extends { readonly op: string }>(
  table: StreamTable,
  clock: Clock,
): LingerPolicy<Message> {
  const rows = Object.values(table).filter((row) => "mayLinger" in row && row.mayLinger === true);
  const patient = new Set(rows.map(({ op }) => op));
  return { clock, mayLinger: ({ op }) => patient.has(op) }; // hot: per message
}
