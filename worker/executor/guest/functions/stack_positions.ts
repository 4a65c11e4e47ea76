/**
 * Corrects column numbers in the stack traces of task functions. Stop checks inserted into the source shift
 * the columns after them. Undoing that lets clients map each frame to the user's own file.
 */

import { withoutOwnFrames } from "../../../../runtime/modules/stack_filter.ts";
import type { StopPoint, StopPoints } from "../../../../protocol/messages/functions/cancellation_points.ts";
import { PREFIX } from "../../../../protocol/messages/functions/task_frames.ts";
import { type CheckSnippets, withoutChecks } from "../guards/cancellation_checks.ts";

/** Maximum number of functions whose insertions are remembered. Columns of others may be wrong. */
const FUNCTIONS_MAX = 1000;
/**
 * Matches a position in a task function; V8 calls the outermost function "eval" and adds `<anonymous>`. The
 * name part excludes colons, which are escaped in names. A failed match therefore stops at the next `task:`,
 * and matching takes linear time even if a message contains `task:` many times.
 */
const POSITION = /(task:[^\s/():]*\/[0-9a-f]{16})((?:, <anonymous>)?):(\d+):(\d+)/g;

/** An insertion: its column in the line as it was written, from 0, and its length. */
type Insertion = readonly [column: number, length: number];

const known = new Map<string, ReadonlyMap<number, readonly Insertion[]>>();

/**
 * Records what was inserted into a function's source.
 *
 * @param url The function's URL in stack traces.
 * @param prefix The wrapper that precedes the source on line 1.
 * @param texts The code inserted at each kind of stop point.
 */
export function noteInsertions(
  url: string,
  prefix: string,
  source: string,
  stops: StopPoints,
  texts: CheckSnippets,
): void {
  if (prefix === PREFIX && stops.length === 0) return void known.delete(url);
  const lines = new Map<number, Insertion[]>([[1, [[PREFIX.length, prefix.length - PREFIX.length]]]]);
  let line = 1;
  let lineStart = 0;
  for (let i = 0; i < stops.length; i += 2) {
    const offset = stops[i] as number;
    for (
      let end = source.indexOf("\n", lineStart);
      end >= 0 && end < offset;
      end = source.indexOf("\n", end + 1)
    ) {
      line++;
      lineStart = end + 1;
    }
    const column = offset - lineStart + (line === 1 ? PREFIX.length : 0);
    const insertion: Insertion = [column, texts[stops[i + 1] as StopPoint].length];
    const others = lines.get(line);
    if (others === undefined) lines.set(line, [insertion]);
    else others.push(insertion);
  }
  if (known.size >= FUNCTIONS_MAX) known.clear();
  known.set(url, lines);
}

/** Removes this package's frames and stop checks from a stack trace, and restores the original columns. */
export function cleanStack(stack: string): string {
  return withoutChecks(withoutOwnFrames(stack)).replace(POSITION, (_, url, anonymous, line, column) => {
    return `${url}${anonymous}:${line}:${originalColumn(url, Number(line), Number(column))}`;
  });
}

/** Returns the column that a position in a function had before the insertions. All numbers are from 1. */
export function originalColumn(url: string, line: number, column: number): number {
  return columnBefore(known.get(url)?.get(line) ?? [], column - 1) + 1;
}

function columnBefore(insertions: readonly Insertion[], column: number): number {
  let before = column;
  for (const [at, length] of insertions) {
    if (before <= at) break;
    before -= Math.min(length, before - at);
  }
  return before;
}
