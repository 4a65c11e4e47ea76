/**
 * Smaller messages that a sender puts in place of one: if the peer does not take it, or can begin sooner.
 *
 * @module
 */

import { type ClientStreamMessage, takesResults, taskCount, type UpdateGraph } from "./client_scheduler.ts";
import type { RawMessage } from "../types/common.ts";
import { isLacking, type StreamTable } from "../types/operations.ts";
import { graphParts, PART_SIZE, type Parts } from "../types/parts.ts";

/** Number of tasks or keys in a part: the first number that cuts the message counts. */
const SIZES = [10_000, 1000, 100, 10, 1];
/** Tasks in the first parts of a large map. A scheduler is slow until V8 has optimized its code. */
const FIRST_PART_SIZE = 125;
/** Number of usual parts that are cut to that size. The first may have only the function. */
const FIRST_PARTS = 3;

/**
 * Returns smaller messages with the same meaning, by the row of the message; none if there are none.
 *
 * @param table Table of the messages in this direction of the stream.
 */
export function splitMessage<Message extends { readonly op: string }>(
  table: StreamTable,
  message: Message,
): readonly Message[] {
  const row = Object.hasOwn(table, message.op) ? table[message.op] : undefined;
  if (row === undefined || isLacking(row)) return [];
  for (const size of SIZES) {
    const parts = row.parts?.(message as unknown as RawMessage, size);
    if (parts !== undefined) return allOf(parts);
  }
  const brief = row.brief?.(message);
  return brief === undefined ? [] : [brief as Message];
}

/**
 * Returns the parts of a large graph whose tasks take no results; undefined for any other message. Its first
 * tasks then run while the others are on their way (`docs/decisions/0132-large-maps-go-in-parts.md`).
 */
// hot: per message
export function splitMap(message: ClientStreamMessage): readonly ClientStreamMessage[] | undefined {
  if (message.op !== "update-graph") return undefined;
  if (taskCount(message) <= PART_SIZE || takesResults(message)) return undefined;
  // By a few tasks of several functions, the scheduler could not tell which of them are to be queued.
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
