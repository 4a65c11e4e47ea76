/** Finds where the program configures a package. Workers import it anew, and would compute something else. */

import { packageName } from "../../../runtime/modules/package_versions.ts";
import { isOwnEntry } from "./call_sites.ts";
import { type ModuleOutline, outlineOf, type Place, resolvedIn } from "./module_outline.ts";
import { programFiles } from "./program_files.ts";
import { allUses, externalPlaceOf, type Use } from "./variable_uses.ts";

/** Names of methods and functions that configure a package, if their result is not used. */
const CONFIGURES =
  /^(?:add|config|defaults?$|define|disable|enable|extend|init|install|load|locale|mixin|plugin|register|set|update|use)/;
/** Names of methods that are called for another effect than configuration. */
const ACTS = /^(?:each|forEach|times|log|debug|info|warn|error)$|Sync$/;

/** Where the configuration would not count. */
export interface Exceptions {
  /** The URLs of the files that workers load too. */
  readonly loaded: readonly string[];
  /** The source of the function that is sent. */
  readonly text?: string;
}

/**
 * Describes a place that configures a package, or changes a JSON module; undefined if there is none.
 *
 * @param urls What the function uses. Built-in modules and this package are ignored.
 */
export function findConfiguration(urls: Iterable<string>, { loaded, text }: Exceptions): string | undefined {
  const packages = new Set(
    [...urls].filter((url) => !url.startsWith("node:") && !isOwnEntry(url)).map(packageOf),
  );
  if (packages.size === 0) return undefined;
  for (const source of programFiles()) {
    const file = loaded.includes(source.url) ? undefined : outlineOf(source.url);
    if (file === undefined) continue;
    const plugin = pluginsOf(file).find((url) =>
      packages.has(packageOf(url)) && url !== packageOf(url) && !/@[^/]*$/.test(url)
    );
    if (plugin !== undefined) return `import "${plugin}" in ${file.url}`;
    const own = text === undefined ? [] : source.offsetsOf(text);
    for (const use of allUses(file)) {
      const place = use.isSent || !mayConfigure(use, text !== undefined) ? undefined : externalPlaceOf(use);
      if (place === undefined || !packages.has(packageOf(place.root))) continue;
      if (own.some((at) => at <= use.start && use.end <= at + (text?.length ?? 0))) continue;
      return `${file.code.slice(use.start, use.end)} in ${file.url}`;
    }
  }
  return undefined;
}

function packageOf(url: Place["root"]): string {
  return /^(?:npm|jsr):/.test(String(url)) ? packageName(String(url)) : String(url);
}

/** Returns the modules that a file imports only for their effects. */
function pluginsOf(file: ModuleOutline): string[] {
  return file.program.body.filter((statement) => statement.type === "ImportDeclaration")
    .filter(({ specifiers }) => specifiers.length === 0)
    .flatMap(({ source }) => resolvedIn(file.url, String(source.value)) ?? []);
}

/** @param isStrict Whether any synchronous call of a method at the top level counts, whatever its name. */
function mayConfigure({ kind, path, effect }: Use, isStrict: boolean): boolean {
  if (kind === "write") return true;
  const name = path.at(-1) ?? "";
  if (effect === undefined || ACTS.test(name)) return false;
  return (isStrict && effect === "top-level method") || (name !== "default" && CONFIGURES.test(name));
}
