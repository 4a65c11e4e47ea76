/**
 * Inserts stop checks into the modules of tasks. The parser is loaded with the first local module.
 *
 * A stopped loop throws. That could leave a module with a half-filled table or a rejected promise, which
 * later tasks would use. So once a thread has loaded a module that may keep state, the checks in modules
 * throw only after the worker has given up the thread, at the end of the grace period.
 */

import { withShiftedMap } from "../../../../runtime/modules/source_maps.ts";
import type { StopPoint } from "../../../../protocol/messages/functions/cancellation_points.ts";
import { type CheckSnippets, noteModuleState, withChecks } from "../guards/cancellation_checks.ts";

let snippets: CheckSnippets | undefined;
let analysis: typeof import("./module_analysis.ts") | undefined;

/**
 * Turns the checks on. Task processes don't call it: they can be killed, and may not be allowed to import the
 * parser.
 */
export function checkModulesWith(texts: CheckSnippets): void {
  snippets = texts;
}

/** Loads what {@linkcode withModuleChecks} needs, because import hooks are synchronous. */
export async function prepareModuleChecks(): Promise<void> {
  if (snippets !== undefined) analysis ??= await import("./module_analysis.ts");
}

/**
 * Returns the JavaScript of an ES module with stop checks. Positions in stack traces stay the same. Returns
 * undefined if checks are off, or the module can't be parsed.
 */
export function withModuleChecks(code: string, url: string): string | undefined {
  const [texts, found] = [snippets, analysis?.analyseModule(code)];
  if (texts === undefined || found === undefined) return undefined;
  const { stops, mayKeepState } = found;
  if (mayKeepState) noteModuleState();
  if (stops.length === 0) return code;
  const insertions = stops.flatMap((offset, i) =>
    i % 2 === 0 ? [[offset, texts[stops[i + 1] as StopPoint].length] as const] : []
  );
  return withShiftedMap(withChecks(code, stops, texts), code, url, insertions);
}
