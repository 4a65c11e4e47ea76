/**
 * Lets non-urgent stream messages linger briefly, so that they share a batch instead of each waking the peer.
 *
 * @module
 */

import type { Clock } from "../../internal/async/clock.ts";
import type { StreamTable } from "../../protocol/messages/types/operation_table.ts";
import type { LingerPolicy } from "./batched.ts";

/**
 * Returns the `linger` option of a `BatchedSend`: messages may linger if `table` marks them `isPatient`.
 */
export function lingerPolicyFor<Message extends { readonly op: string }>(
  table: StreamTable,
  clock: Clock,
): LingerPolicy<Message> {
  const rows = Object.values(table).filter((row) => "isPatient" in row && row.isPatient === true);
  const patient = new Set(rows.map(({ op }) => op));
  return { clock, isPatient: ({ op }) => patient.has(op) }; // hot: per message
}
