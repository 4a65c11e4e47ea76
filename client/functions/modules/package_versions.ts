/**
 * Pins package versions, so that all workers import the same one. If a specifier has a range, such as
 * `npm:acorn@^8`, the version is the one that the program has loaded, or else that in its lock file.
 */

import { tryResolveHere } from "../../../runtime/modules/import_module.ts";
import { packageOf } from "../../../runtime/modules/installed_packages.ts";
import { locksFor } from "../../../runtime/modules/lock_file.ts";
import {
  isRange,
  loadedPackage,
  lockedPackage,
  packageName,
  packageParts,
} from "../../../runtime/modules/package_versions.ts";
import { noteInstalled } from "./package_tree.ts";

/**
 * Returns a package specifier with its exact version, and other specifiers unchanged. Returns undefined if
 * the version can't be determined.
 *
 * @param importer URL of the importing module. Default: the main module.
 */
export function exactPackage(specifier: string, importer?: string): string | undefined {
  if (!isRange(specifier)) return specifier;
  const installed = specifier.startsWith("npm:") ? packageOf(specifier) : undefined;
  if (installed !== undefined) return noteInstalled(installed) + packageParts(specifier).path;
  return locksFor(importer).map(({ specifiers }) => lockedPackage(specifier, specifiers)).find(Boolean) ??
    loadedPackage(specifier, tryResolveHere(specifier) ?? "");
}

/** Returns advice for a package whose version is not pinned. */
export function adviceFor(specifier: string, file?: string): string {
  const example = `${packageName(specifier)}@1.2.3`;
  const lock = file === undefined ? "" : `, or record the version in deno.lock with "deno cache ${file}"`;
  return `workers could import different versions of it. Give the exact version, such as ${example}${lock}`;
}
