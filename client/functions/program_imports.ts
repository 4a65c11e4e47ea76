/**
 * Resolves the specifiers of the program's imports to URLs that mean the same on any worker.
 *
 * @module
 */

import { runtime } from "../../internal/js_runtime_compat.ts";
import { tryResolveHere } from "../../internal/modules/import_module.ts";
import { foldersAbove, readText } from "../../internal/modules/local_files.ts";
import { absolute, readScopes, remapped } from "./import_map.ts";
import { exactPackage } from "./package_versions.ts";

/** Splits a bare specifier into the name of a package and the path inside it. */
const BARE = /^((?:@[^/]+\/)?[^/]+)(.*)$/;

/**
 * Returns what `name` means in the module at `importer`: a URL, or a package with its exact version if that
 * is known. Returns undefined if the program can't resolve it.
 */
export function resolveInProgram(name: string, importer: string): string | undefined {
  const url = absolute(name, importer);
  const target = readScopes()(name, importer) ?? remapped(url) ??
    (URL.canParse(url) ? url : tryResolveHere(name));
  if (target === undefined) return undefined;
  if (target.startsWith("file:")) {
    return URL.canParse(url) ? target : installedPackage(name, target) ?? target;
  }
  return exactPackage(target, importer) ?? target;
}

/**
 * Returns the `npm:` specifier for `name`, if `file` is in that package in `node_modules` or Deno's cache.
 */
function installedPackage(name: string, file: string): string | undefined {
  const [, wanted, path] = BARE.exec(name) ?? [];
  for (const folder of foldersAbove(file)) {
    const isInstalled = folder.endsWith(`/node_modules/${wanted}/`);
    if (!isInstalled && !new URL("..", folder).href.endsWith(`/${wanted}/`)) continue;
    const manifest = manifestIn(folder);
    if (manifest === undefined || !(isInstalled || folder.endsWith(`/${manifest.version}/`))) continue;
    const specifier = `npm:${manifest.name}@${manifest.version}${path}`;
    // On Deno, an import map may have given `name` another path inside the package.
    const resolved = runtime.name === "Deno" ? tryResolveHere(specifier) : undefined;
    return resolved?.startsWith("file:") === true && resolved !== file ? undefined : specifier;
  }
  return undefined;
}

function manifestIn(folder: string): { readonly name: string; readonly version: string } | undefined {
  try {
    const { name, version } = JSON.parse(readText(`${folder}package.json`) ?? "{}");
    return typeof name === "string" && typeof version === "string" ? { name, version } : undefined;
  } catch {
    return undefined;
  }
}
