/**
 * Pins the packages that remote modules import to the versions in the client's `deno.lock`.
 *
 * @module
 */

import { resolveHere } from "../../../../internal/modules/import_module.ts";
import { fetchModule } from "./fetch_module.ts";

/** Exact package specifiers, keyed by the importing module's URL and the range that it imports. */
const packages = new Map<string, string>();

/** Fetches the package `exact`, and makes the module at `importer` resolve `range` to it. */
export async function pinPackage(importer: string, range: string, exact: string): Promise<void> {
  // Ignore a failed fetch, as the package may never be imported. If it is, `checkPackage` reports the error.
  await fetchModule(exact).then(() => packages.set(`${importer} ${range}`, exact), () => {});
}

/**
 * Returns the pinned specifier for an import of `name` by `importer`, or `name` itself if it is not pinned.
 */
export function pinnedName(importer: string, name: string): string {
  return packages.get(`${importer} ${name}`) ?? name;
}

/**
 * Throws unless `found`, the URL that `range` resolved to, is the URL of the package version `exact`. They
 * can differ, because a remote module keeps the package versions with which it was first imported.
 */
export async function checkPackage(
  importer: string,
  range: string,
  found: string,
  exact: string,
): Promise<void> {
  await fetchModule(exact); // Deno can resolve a package only after fetching it
  if (resolveHere(exact) === found) return;
  throw new Error(
    `"${importer}" imports "${range}", which is "${found}" on this worker, but "${exact}" in the client's ` +
      "deno.lock. A loaded module keeps its package versions: restart the worker, or import the exact version",
  );
}
