/**
 * Resolves the specifiers of the program's imports to URLs that mean the same on any worker.
 *
 * @module
 */

import process from "node:process";
import { pathToFileURL } from "node:url";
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
  const mapped = readScopes()(name, importer) ?? remapped(url) ?? (URL.canParse(url) ? url : undefined);
  const target = mapped ?? tryResolveHere(name);
  // Runtimes search `node_modules` from the importing file, so the result for this module does not count.
  if (mapped === undefined && (target === undefined || target.includes("/node_modules/"))) {
    return installedPackage(name, importer);
  }
  if (target === undefined) return undefined;
  if (!target.startsWith("file:")) return exactPackage(target, importer) ?? target;
  return (mapped === undefined ? cachedPackage(name, target) : undefined) ?? target;
}

/** Returns the `npm:` specifier for `name`, if a `node_modules` above `importer` has it from a registry. */
function installedPackage(name: string, importer: string): string | undefined {
  const [, wanted, path] = BARE.exec(name) ?? [];
  for (const above of importer.startsWith("file:") ? foldersAbove(importer) : []) {
    const folder = `${above}node_modules/${wanted}/`;
    const manifest = manifestIn(folder);
    if (manifest === undefined) continue;
    // A link to a folder elsewhere is a local package, which no registry has.
    const real = pathToFileURL(process.getBuiltinModule("node:fs").realpathSync(new URL(folder))).href;
    return real.includes("/node_modules/") ? `npm:${manifest.name}@${manifest.version}${path}` : undefined;
  }
  return undefined;
}

/** Returns the `npm:` specifier for `name`, if it resolves to `file` in Deno's cache of packages. */
function cachedPackage(name: string, file: string): string | undefined {
  const [, wanted, path] = BARE.exec(name) ?? [];
  const [, version] = /^(\d+\.\d+\.\d+[^/]*)\//.exec(file.split(`/${wanted}/`, 2)[1] ?? "") ?? [];
  const specifier = `npm:${wanted}@${version}${path}`;
  return version !== undefined && tryResolveHere(specifier) === file ? specifier : undefined;
}

function manifestIn(folder: string): { readonly name: string; readonly version: string } | undefined {
  try {
    const { name, version } = JSON.parse(readText(`${folder}package.json`) ?? "{}");
    return typeof name === "string" && typeof version === "string" ? { name, version } : undefined;
  } catch {
    return undefined;
  }
}
