/**
 * Gives modules from the Web their packages in the versions of the client's `deno.lock`.
 *
 * @module
 */

import { resolveHere } from "../../../../internal/modules/import_module.ts";
import { fetchModule } from "./fetch_module.ts";

/** Packages with exact versions, by the URL of a module and the range that it names. */
const packages = new Map<string, string>();

/** Fetches the package `exact`, which the module at `importer` then gets for `range`. */
export async function pinPackage(importer: string, range: string, exact: string): Promise<void> {
  // What can't be fetched may never be imported; if it is, `checkPackage` fails with the reason.
  await fetchModule(exact).then(() => packages.set(`${importer} ${range}`, exact), () => {});
}

/** Returns what the module at `importer` gets for `name`: for a range, the version of the lock file. */
export function pinnedName(importer: string, name: string): string {
  return packages.get(`${importer} ${name}`) ?? name;
}

/** Refuses `found` unless it is `exact`: a module from the Web keeps the packages that it got first. */
export async function checkPackage(
  importer: string,
  range: string,
  found: string,
  exact: string,
): Promise<void> {
  await fetchModule(exact); // only then Deno knows its URL
  if (resolveHere(exact) === found) return;
  throw new Error(
    `"${importer}" imports "${range}", which is "${found}" here, and "${exact}" in the deno.lock of the client's ` +
      "program: restart the worker, as a module keeps the version that it got first, or write the exact one there",
  );
}
