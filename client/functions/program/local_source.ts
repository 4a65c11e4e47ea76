/**
 * Makes a function that was sent as source look like the text in the user's file, for a replay. A script with
 * the file's URL, in which the function has the same line and column, gets the breakpoints of that file.
 */

import { readText } from "../../../runtime/modules/local_files.ts";
import { compiledModule } from "../../../runtime/modules/source_maps.ts";
import { findSent, mapOf, withSourceLines } from "./call_sites.ts";

/**
 * Matches what `scopeOf` in `source_body.ts` puts before a function with outer variables, and the function.
 */
const SCOPE = /^(\(\)=>\{(?:return\[\(\)=>\{\}|let .*?=arguments\[0\]\)\}),)(.*)\n\]\}$/s;
/** Matches a position in evaluated source, as Deno shows it: without applying the source map. */
const POSITION = /\((file:.*), <anonymous>:(\d+):(\d+)\)/g;

/** The source maps of the compiled files to which a function was relocated, by URL. */
const sourceMaps = new Map<string, ReturnType<typeof mapOf>>();

/** Implements `LocalCode.relocate`. */
export function relocate(source: string, hash: string): { source: string; comments: string } | undefined {
  const [, scope = "", text = source] = SCOPE.exec(source) ?? [];
  const found = findSent(hash, { text, before: scope.length });
  if (found === undefined) return undefined;
  const { file, code, at, isCompiled, before } = found;
  const lines = code.slice(0, at).split("\n");
  const padding = "\n".repeat(lines.length - 1) + " ".repeat(lines.at(-1)?.length ?? 0);
  const mapped = isCompiled ? compiledModule(readText(file) ?? "", file) : undefined;
  if (mapped !== undefined) sourceMaps.set(file, mapOf(mapped));
  return {
    source: source.slice(0, before) + padding + source.slice(before),
    comments: `//# sourceURL=${file}${mapped?.slice(mapped.lastIndexOf("\n//#")) ?? ""}`,
  };
}

/** Rewrites the stack of an error from a replay, so that its positions are those in the user's files. */
export function withLocalLines(stack: string): string {
  return withSourceLines(stack).replace(POSITION, (_, file: string, line: string, column: string) => {
    const position: [number, number] = [Number(line) - 1, Number(column) - 1];
    const [row, cell] = sourceMaps.get(file)?.(...position) ?? position;
    return `(${file}:${row + 1}:${cell + 1})`;
  });
}
