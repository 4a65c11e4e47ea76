/**
 * Exact versions of packages, so that all workers import the same. Where a program names a range, such as
 * `npm:acorn@^8`, its lock file has the version that it uses itself.
 *
 * @module
 */

import { locksFor } from "../../internal/modules/lock_file.ts";
import { isRange, lockedPackage, packageName } from "../../internal/modules/package_versions.ts";

/**
 * Returns the specifier of a package with its exact version; other specifiers as they are. Returns undefined
 * if the version can't be known.
 *
 * @param importer URL of the module that imports it. Default: that of the program.
 */
export function exactPackage(specifier: string, importer?: string): string | undefined {
  if (!isRange(specifier)) return specifier;
  return locksFor(importer).map(({ specifiers }) => lockedPackage(specifier, specifiers)).find(Boolean);
}

/** Says what to do about a package of which workers could import different versions. */
export function adviceFor(specifier: string, file?: string): string {
  const example = `${packageName(specifier)}@1.2.3`;
  const lock = file === undefined ? "" : `, or have the version noted in deno.lock by "deno cache ${file}"`;
  return `workers could take different versions of it. Write the exact one, such as ${example}${lock}`;
}
