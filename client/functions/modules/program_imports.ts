/** Resolves the specifiers of the program's imports to URLs that mean the same on any worker. */

import { tryResolveHere } from "../../../runtime/modules/import_module.ts";
import { dependencyOf, isInPackage, packageAround } from "../../../runtime/modules/installed_packages.ts";
import { PACKAGE } from "../../../runtime/modules/package_files.ts";
import { splitBareName } from "../../../runtime/modules/package_versions.ts";
import { absolute, readScopes, remapped } from "./import_map.ts";
import { noteInstalled } from "./package_tree.ts";
import { exactPackage } from "./package_versions.ts";

/**
 * Returns what `name` means in the module at `importer`: a URL, or a package with its exact version if that
 * is known. Returns undefined if the program can't resolve it.
 */
export function resolveInProgram(name: string, importer: string): string | undefined {
  const url = absolute(name, importer);
  const mapped = readScopes()(name, importer) ?? remapped(url) ?? (URL.canParse(url) ? url : undefined);
  const target = mapped ?? installedPackage(name, importer) ?? tryResolveHere(name);
  return target && (exactPackage(target, importer) ?? target);
}

/**
 * Returns the `npm:` specifier for a bare name, if that leads to an installed package, as a dependency in a
 * `package.json` does. Other machines don't have the package at this path.
 */
export function installedPackage(specifier: string, importer: string): string | undefined {
  const [[name, path], target] = [splitBareName(specifier), tryResolveHere(specifier)];
  if (target?.startsWith(PACKAGE.href) && !target.includes("/node_modules/", PACKAGE.href.length - 1)) {
    return undefined;
  }
  // Runtimes search `node_modules` from the importing file, so the result for this module does not count.
  const isSearched = target === undefined || target.includes("/node_modules/");
  const found = isSearched ? dependencyOf(name, importer) : packageAround(target, name);
  // Anything else is a link to one of the user's own folders, which no registry has.
  const isFromRegistry = found && isInPackage(found.folder);
  return isFromRegistry ? noteInstalled(found) + path : undefined;
}
