/** Finds the program's files that can get at a module. */

import { runtime } from "../../../internal/js_runtime_compat.ts";
import { literalOf, nodesIn, specifierOf } from "../../../analysis/functions/ast_helpers.ts";
import { ANY_IMPORT } from "../modules/module_graph.ts";
import { callingFiles, isOwnFile } from "../program/call_sites.ts";
import { isProgramFile, type ModuleOutline, outlineOf, resolvedIn } from "../program/module_outline.ts";
import { programFile } from "../program/program_files.ts";
import { homeOf } from "./external_calls.ts";

/** Returns the main file and the calling files. The program has loaded these, and what they import. */
export function programRoots(): string[] {
  return [...new Set([runtime.mainModule, ...callingFiles()])].filter(isProgramFile);
}

/**
 * Returns the files that the program loads, and that import one of `targets`.
 *
 * @param targets URLs of files, and names of packages by {@linkcode homeOf}.
 * @param depth With `direct`, the result also has the {@linkcode programRoots}.
 */
export function importersOf(targets: readonly string[], depth: "direct" | "all"): ModuleOutline[] {
  // Parsing is slow, so first follow all that looks like an import, and parse only what leads to a target.
  const roots = programRoots();
  const all = new Set(targets.length > 0 ? roots : []);
  const importers = new Map<string, string[]>();
  for (const url of all) {
    for (const target of likelyImportsOf(url)) {
      if (isProgramFile(target) && !isOwnFile(target)) all.add(target);
      importers.set(target, [...importers.get(target) ?? [], url]);
    }
  }
  if (depth === "direct") {
    return [...roots, ...targets.flatMap((url) => importers.get(url) ?? [])].flatMap((url) =>
      outlineOf(url) ?? []
    );
  }
  const leading = new Set(targets);
  for (const url of leading) importers.get(url)?.forEach((importer) => leading.add(importer));
  const loaded = new Set(roots.filter((url) => leading.has(url)));
  for (const url of loaded) {
    const program = outlineOf(url)?.program;
    const specifiers = program && nodesIn(program).flatMap((node) => literalOf(specifierOf(node)) ?? []);
    const imports = specifiers?.map((name) => resolvedIn(url, String(name))) ?? likelyImportsOf(url);
    for (const target of imports) if (target !== undefined && leading.has(target)) loaded.add(target);
  }
  return [...loaded].flatMap((url) => outlineOf(url) ?? []);
}

const likelyImports = new Map<string, readonly string[]>();

function likelyImportsOf(url: string): readonly string[] {
  let urls = likelyImports.get(url);
  if (urls === undefined) {
    const source = isProgramFile(url) ? programFile(url)?.source : undefined;
    const names = Array.from(source?.matchAll(ANY_IMPORT) ?? [], ([, name = ""]) => name);
    // The import map is slow, and a program can have thousands of imports.
    urls = names.flatMap((name) =>
      /^(?:\.\.?\/|[a-z]+:)/.test(name) ? URL.parse(name, url)?.href ?? [] : resolvedIn(url, name) ?? []
    );
    likelyImports.set(url, urls = urls.map(homeOf));
  }
  return urls;
}
