/**
 * Positions in the source of functions, as stacks tell them. What a thread inserts into a source shifts the
 * columns behind it; here that is undone, so that clients find the place in their own files.
 *
 * @module
 */

import { withoutOwnFrames } from "../../../../internal/v8/own_frames.ts";
import type { StopPoint, StopPoints } from "../../../../protocol/messages/types/stop_points.ts";
import { type CheckTexts, withoutChecks } from "./stop_checks.ts";

/** What stands before the source in the first line, as clients expect it. */
export const PREFIX = `"use strict";(`;
/** Functions that are remembered; of others, columns may be wrong. */
const MOST = 1000;
/**
 * A place in a function; V8 names the outermost one "eval" and adds `<anonymous>`. Colons in names are
 * escaped, so a search ends at the next `task:`, of which a message can have many.
 */
const PLACE = /(task:[^\s/():]*\/[0-9a-f]{16})((?:, <anonymous>)?):(\d+):(\d+)/g;

/** An insertion: its column in the line as it was written, from 0, and its length. */
type Insertion = readonly [column: number, length: number];

const known = new Map<string, ReadonlyMap<number, readonly Insertion[]>>();

/**
 * Notes what stands in a source that it had not when it came.
 *
 * @param url What stacks call it.
 * @param prefix What stands before it in its first line.
 * @param texts What is inserted for each kind of stop point.
 */
export function noteInsertions(
  url: string,
  prefix: string,
  source: string,
  stops: StopPoints,
  texts: CheckTexts,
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
  if (known.size >= MOST) known.clear();
  known.set(url, lines);
}

/** Returns a stack without what is this package's own, and with the columns of sources as they came. */
export function cleanStack(stack: string): string {
  return withoutChecks(withoutOwnFrames(stack)).replace(PLACE, (place, url, anonymous, line, column) => {
    const insertions = known.get(url)?.get(Number(line));
    return insertions === undefined
      ? place
      : `${url}${anonymous}:${line}:${columnBefore(insertions, Number(column) - 1) + 1}`;
  });
}

function columnBefore(insertions: readonly Insertion[], column: number): number {
  let before = column;
  for (const [at, length] of insertions) {
    if (before <= at) break;
    before -= Math.min(length, before - at);
  }
  return before;
}
