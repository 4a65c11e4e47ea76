/**
 * Splits a stream message at the sender, because it exceeds the peer's limits or so that the peer can start
 * sooner.
 */

import {
  type ClientStreamMessage,
  takesResults,
  taskCount,
  type UpdateGraph,
} from "./client_to_scheduler.ts";
import type { RawMessage } from "../types/field_validators.ts";
import { isUnimplemented, type StreamTable } from "../types/operation_table.ts";
import { graphParts, PART_SIZE, type Parts } from "../types/message_splitting.ts";

/** Candidate numbers of tasks or keys per part. The largest one that splits the message is used. */
const SIZES = [10_000, 1000, 100, 10, 1];
/**
 * Number of tasks in each of the first parts of a large `client.map`. These parts are small, because V8 has
 * not optimized the scheduler's code yet when they arrive.
 */
const FIRST_PART_SIZE = 125;
/**
 * Number of parts at the start of a large `client.map` that are split further, into parts of
 * `FIRST_PART_SIZE` tasks. The very first part may hold no tasks, only the function body.
 */
const FIRST_PARTS = 3;

/**
 * Returns smaller messages with the same meaning; an empty array if the message can't be made smaller.
 *
 * @param table Table of the messages in this direction of the stream.
 */
export function splitMessage<Message extends { readonly op: string }>(
  table: StreamTable,
  message: Message,
): readonly Message[] {
  const row = Object.hasOwn(table, message.op) ? table[message.op] : undefined;
  if (row === undefined || isUnimplemented(row)) return [];
  for (const size of SIZES) {
    const parts = row.parts?.(message as unknown as RawMessage, size);
    if (parts !== undefined) return allOf(parts);
  }
  const brief = row.brief?.(message);
  return brief === undefined ? [] : [brief as Message];
}

/**
 * Splits a large graph of independent tasks, so that the first tasks run while the others are still being
 * sent. Returns undefined for any other message.
 */
// hot: per message
export function splitMap(message: ClientStreamMessage): readonly ClientStreamMessage[] | undefined {
  if (message.op !== "update-graph") return undefined;
  if (taskCount(message) <= PART_SIZE || takesResults(message)) return undefined;
  // A part with several functions is not split further. The scheduler needs to see many tasks of a function
  // to decide whether to queue them.
  return cutTo(message, PART_SIZE).flatMap((part, i) =>
    i < FIRST_PARTS && part.groups.length === 1 ? cutTo(part, FIRST_PART_SIZE) : part
  );
}

function cutTo(graph: UpdateGraph, size: number): readonly UpdateGraph[] {
  const parts = graphParts(graph as unknown as RawMessage, size);
  return parts === undefined ? [graph] : allOf(parts);
}

function allOf<Message>(parts: Parts): Message[] {
  return [...parts].filter((part) => part !== undefined) as unknown as Message[];
}
