/**
 * Distinguishes `typeof DEBUG`, which tests a variable of the enclosing scope, from `typeof window`, which
 * tests a global. The function's source alone can't show that, so this module parses the file that contains
 * it.
 *
 * @module
 */

import { parse } from "acorn";
import { globalsTestedIn, type NameUse } from "../../internal/syntax/free_variables.ts";
import { asNode, nodesIn, type SyntaxNode } from "../../internal/syntax/ast_helpers.ts";
import { callingFile, type Occurrence, occurrencesOf } from "./call_sites.ts";

/** Maximum number of cached results. */
const CACHE_MAX = 1000;

/**
 * Cached results of `findTestedVariable`, by calling file and function source. The search is slow, and a
 * function literal in a loop would otherwise repeat it in each iteration.
 */
const cache = new Map<string, NameUse | undefined>();

/**
 * Returns the first use of `typeof` on one of `names` that refers to a declaration outside the function. Its
 * `start` is an offset in `text`. The function is searched for in the calling file and the local modules that
 * it imports. If it is not found, as in a bundle or without read permission, all names count as globals.
 */
export function findTestedVariable(text: string, names: readonly string[]): NameUse | undefined {
  const file = callingFile();
  if (file === undefined) return undefined;
  const key = `${file}\n${text}`;
  if (!cache.has(key)) {
    if (cache.size >= CACHE_MAX) cache.clear();
    const [use] = occurrencesOf(text, [file]).flatMap((place) => variablesAt(place, text.length, names));
    cache.set(key, use);
  }
  return cache.get(key);
}

function variablesAt({ code, at }: Occurrence, length: number, names: readonly string[]): NameUse[] {
  const program = parseFile(code);
  if (program === undefined) return [];
  const globals = globalsTestedIn(program);
  return nodesIn(program).flatMap((node) => {
    const argument = node["operator"] === "typeof" ? asNode(node["argument"]) : undefined;
    if (argument?.type !== "Identifier" || argument.start < at || argument.end > at + length) return [];
    const name = String(argument["name"]);
    return names.includes(name) && !globals.has(argument.start) ? [{ name, start: argument.start - at }] : [];
  });
}

function parseFile(code: string): SyntaxNode | undefined {
  try {
    return asNode(parse(code, { ecmaVersion: "latest", sourceType: "module" }));
  } catch { // JSX, or TypeScript on a runtime that has no compiler
    return undefined;
  }
}
