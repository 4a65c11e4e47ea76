/**
 * Stack frames in functions that were sent as source. Workers know only their positions in the sent text. The
 * client that submitted a function can tell the places in the user's files.
 */

/** The wrapper that precedes a function's source on line 1. The columns of positions include it. */
export const PREFIX: string = `"use strict";(()=>(`;

/** A position in a function as it was sent: the first digits of its hash, a line and a column, from 1. */
export type Position = `${string}:${number}:${number}`;

/**
 * Matches a frame such as `at eval (task:inc/0123456789abcdef, <anonymous>:3:11)`. V8 names the outermost
 * function "eval".
 */
const FRAME =
  /at (?:(async )?(?:(eval) \(|([^()]*) \()?)task:([^\s/()]*)\/([0-9a-f]{16})(?:, <anonymous>)?:(\d+):(\d+)\)?/;
/** Longer lines are messages, in which `FRAME` could take quadratic time. */
const FRAME_LENGTH_MAX = 1000;
const SCRIPT = /^task:([^/]*)\/([0-9a-f]+)$/;

/** Returns the position of a line of a stack; undefined unless it is a frame in a function's source. */
export function positionOf(frame: string): Position | undefined {
  const [, , , , , digits, line, column] = frame.length > FRAME_LENGTH_MAX ? [] : FRAME.exec(frame) ?? [];
  return digits === undefined ? undefined : `${digits}:${Number(line)}:${Number(column)}`;
}

/** Replaces the positions in a stack by their places. A frame stays as it is if `placeOf` has none. */
export function withPlaces(
  stack: string,
  placeOf: (position: Position) => string | null | undefined,
): string {
  return stack.split("\n").map((frame) => {
    const position = positionOf(frame);
    const place = position && placeOf(position);
    return !place ? frame : frame.replace(FRAME, (_, isAsync = "", isOutermost, inner, name) => {
      return `at ${isAsync}${
        isOutermost !== undefined || inner === undefined ? decoded(name) : inner
      } (${place})`;
    });
  }).join("\n");
}

/** Splits the URL of a function that was sent as source; undefined for other URLs. */
export function sentFunctionOf(url: string): { readonly name: string; readonly digits: string } | undefined {
  const [, name, digits] = SCRIPT.exec(url) ?? [];
  return name === undefined || digits === undefined ? undefined : { name: decoded(name), digits };
}

function decoded(name: string): string {
  try {
    return decodeURIComponent(name);
  } catch { // a task can throw any stack
    return name;
  }
}
