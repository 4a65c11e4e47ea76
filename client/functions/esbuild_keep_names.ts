/**
 * Removes esbuild's `keepNames` helper from a function's source. esbuild, and tools built on it such as tsx,
 * wrap functions in calls of a module-level helper: `__name(() => 1, "one")`.
 */

import type { AnyNode } from "acorn";
import { identifierOf, isCall, nodesIn } from "../../analysis/functions/ast_helpers.ts";

/** The name of esbuild's helper. */
export const NAME_KEEPER = "__name";

/**
 * Replaces calls of the helper by their first argument. Nothing else moves, so stack positions stay correct.
 *
 * @param offset Where `source` starts in the string that `node` was parsed from.
 */
export function withoutKeptNames(source: string, node: AnyNode, offset: number): string {
  let text = source;
  const blank = (start: number, end: number): void => {
    text = text.slice(0, start - offset) + text.slice(start - offset, end - offset).replace(/./g, " ") +
      text.slice(end - offset);
  };
  for (const call of nodesIn(node)) {
    if (!isCall(call) || identifierOf(call.callee) !== NAME_KEEPER) continue;
    const { callee, arguments: [kept, name] } = call;
    if (kept === undefined || name?.type !== "Literal") continue;
    blank(callee.start, callee.end);
    // Blank everything between the call's opening parenthesis and the argument, including any extra
    // parentheses.
    blank(source.indexOf("(", callee.end - offset) + offset + 1, kept.start);
    blank(kept.end, call.end - 1);
  }
  return text;
}
