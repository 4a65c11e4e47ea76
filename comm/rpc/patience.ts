/**
 * Streams on which some messages wait a little for others, so that they do not wake the peer alone.
 *
 * @module
 */

import type { Clock } from "../../internal/async/clock.ts";
import type { StreamTable } from "../../protocol/messages/types/operations.ts";
import type { Patience } from "./batched.ts";

/** Returns the option `patience` of a `BatchedSend`: the rows in `table` say which messages can wait. */
export function patienceWith<Message extends { readonly op: string }>(
  table: StreamTable,
  clock: Clock,
): Patience<Message> {
  const rows = Object.values(table).filter((row) => "isPatient" in row && row.isPatient === true);
  const patient = new Set(rows.map(({ op }) => op));
  return { clock, isPatient: ({ op }) => patient.has(op) }; // hot: per message
}
