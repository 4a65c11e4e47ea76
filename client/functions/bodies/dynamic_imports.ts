/**
 * Resolves the bare specifiers and packages in a function's `import()` calls as the program does, because a
 * worker need not have the program's import map or packages.
 */

import type { AnyNode } from "acorn";
import { occurrencesOf } from "../program/call_sites.ts";
import { refuse } from "../common/function_refusals.ts";
import { rebuildingOf } from "../state/rebuild_decisions.ts";
import { graphOfImport } from "./module_body.ts";
import { resolveInProgram } from "../modules/program_imports.ts";
import { nodesIn, stringOf } from "../../../analysis/functions/ast_helpers.ts";
import { isRange } from "../../../runtime/modules/package_versions.ts";
import { hasVersion, isFromWeb } from "../modules/http_modules.ts";
import { requiredIn } from "../modules/require_calls.ts";
import { computedName, firstRequired, unknownVersion } from "../modules/unpinned_imports.ts";
import { isOwnEntry } from "../../../runtime/modules/package_files.ts";

/** A bare specifier or a package in a function's source: the offsets of its literal, and its value. */
export type BareImport = readonly [start: number, end: number, name: string];

/**
 * Returns the bare specifiers and packages that a function imports, in the order of the source.
 *
 * @param shift Offset in the parsed string at which the sent source starts.
 */
export function findBareImports(fn: AnyNode, shift: number): BareImport[] {
  return nodesIn(fn).flatMap((node): BareImport[] => {
    const literal = node.type === "ImportExpression" ? node.source : undefined;
    const name = stringOf(literal);
    if (literal === undefined || name === undefined) return [];
    return (URL.canParse(name) && !/^(?:npm|jsr):/.test(name)) || /^\.{0,2}\//.test(name)
      ? []
      : [[literal.start - shift, literal.end - shift, name]];
  }).sort(([a], [b]) => a - b);
}

/** Returns the field `unpinned` for what a function loads by a computed name, by URL or by `require`. */
export function findUnpinnedImport(fn: AnyNode): string | undefined {
  const nodes = nodesIn(fn);
  const { sure: required } = requiredIn(nodes);
  const imported = nodes.flatMap((node) => node.type === "ImportExpression" ? [node.source] : []);
  if ([...imported, ...required].some((name) => stringOf(name) === undefined)) return computedName("it");
  const name =
    imported.map(stringOf).find((name = "") =>
      name.startsWith("file:") || (isFromWeb(name) && URL.canParse(name) && !hasVersion(name))
    ) ?? firstRequired(required, () => false);
  return name && unknownVersion(name);
}

/**
 * Returns the fields `specifiers` and `unpinned` of a function's body (`docs/internals/wire.md`), where they
 * are not empty. The first leaves out the names that the program can't resolve, which the worker tries
 * itself.
 *
 * @param fn The name of the function.
 * @param text The function's source.
 * @param caller URL of the file that submits the function.
 * @throws {FunctionSourceError} If the program configures one of the packages.
 * @throws {TypeError} If a name leads to a local module, and the version of a package in it is unknown.
 */
export function resolveImports(
  imports: readonly BareImport[],
  fn: string,
  text: string,
  caller: string,
): { specifiers?: unknown[]; unpinned?: string } {
  const [occurrence] = occurrencesOf(text, [caller]); // scopes of the import map apply to the function's file
  let unpinned: string | undefined;
  const specifiers = imports.flatMap(([start, end, name]) => {
    const url = resolveInProgram(name, occurrence?.file ?? caller);
    if (url === undefined || isRange(url)) unpinned ??= unknownVersion(url ?? name);
    if (url === undefined || isOwnEntry(url)) return [];
    checkUnconfigured(url, name, fn);
    const graph = graphOfImport(url);
    return url === name && graph === undefined ? [] : [[start, end, { url, ...graph }]];
  });
  return { ...specifiers.length > 0 && { specifiers }, ...unpinned !== undefined && { unpinned } };
}

function checkUnconfigured(url: string, name: string, fn: string): void {
  if (url.startsWith("file:")) return;
  const { recipe, hindrance } = rebuildingOf({ url, path: [] });
  if (hindrance !== undefined) throw refuse(fn, hindrance.why, hindrance.whatToDo);
  // The function is then rebuilt from its file, with these statements, if that is possible.
  if (recipe?.configuration.length === 0) return;
  throw refuse(
    fn,
    `it imports "${name}", which the program configures`,
    "import that at the top of the file",
  );
}
