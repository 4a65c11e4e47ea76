/**
 * Downloads the packages that a function needs, in the program's versions. It pins the ranges that JSR
 * packages and remote modules import to the versions in the client's `deno.lock`.
 */

import { resolveHere, tryResolveHere } from "../../../../runtime/modules/import_module.ts";
import {
  insideHook,
  packageAround,
  packageOf,
  type Packages,
} from "../../../../runtime/modules/installed_packages.ts";
import { lockedPackage, packageId, packageParts } from "../../../../runtime/modules/package_versions.ts";
import { isRecord } from "../../../../protocol/messages/types/field_validators.ts";
import { download } from "./fetch_module.ts";
import { findLockedName, isLocked, lockedName } from "./lock_file_imports.ts";
import { checkPackage, NotInstalledError } from "./package_checks.ts";
import { textOf } from "./remote_sources.ts";

/** For functions that have no field `packages`. */
export const NO_PACKAGES: Packages = { npm: {}, specifiers: {} };

/** Whether a field of a function body has the shape of {@linkcode Packages}. */
export function isPackages(value: unknown): value is Packages {
  return isRecord(value) && isRecord(value["specifiers"]) && isRecord(value["npm"]) &&
    Object.values(value["npm"]).every(isRecord);
}

/** What the modules of the web and of JSR import, by the importer's URL and the specifier in its source. */
const pins = new Map<string, readonly [exact: string, packages: Packages]>();
/** Why a package could not be downloaded, by its specifier. It fails only the imports of that package. */
const failures = new Map<string, unknown>();

/**
 * Downloads a package with its dependencies, and loads none of them. It never rejects, because the package
 * may never be imported; {@linkcode resolvePackage} reports failures. Other specifiers are ignored.
 */
export async function preparePackage(
  specifier: string,
  packages: Packages,
  seen: Set<string> = new Set(),
): Promise<void> {
  if (!/^(?:npm|jsr):/.test(specifier) || seen.has(specifier)) return;
  seen.add(specifier);
  try {
    const name = await findLockedName(specifier);
    if (specifier.startsWith("npm:")) await prepareNpm(specifier, packages);
    else {
      await download([name]);
      if (Object.keys(packages.specifiers).length > 0) await pinImports(resolveHere(name), packages, seen);
    }
    failures.delete(specifier);
  } catch (failure) {
    failures.set(specifier, failure);
  }
}

async function prepareNpm(specifier: string, packages: Packages): Promise<void> {
  const [id, name] = [packageId(specifier), lockedName(specifier)];
  // Deno adds each specifier that it is asked for to the worker's lock file, so first try what that has.
  if (isLocked(name)) await download([name]);
  try {
    checkPackage(id, packageOf(name), packages);
  } catch (error) {
    if (!(error instanceof NotInstalledError)) throw error;
    // Dependencies come first, because Deno prefers a version that it has to the latest.
    const reached = new Set([id]);
    for (const one of reached) {
      Object.values(packages.npm[one]?.dependencies ?? {}).forEach(reached.add, reached);
    }
    await download([...Object.keys(packages.npm).filter((one) => one !== id && reached.has(one)), name]);
    checkPackage(id, packageOf(name), packages); // reads what the hook will need
  }
}

/** Pins what the module of a JSR package at `url` imports, and what the modules behind it do. */
async function pinImports(url: string, packages: Packages, seen: Set<string>): Promise<void> {
  if (!/^https?:/.test(url) || seen.has(url)) return;
  seen.add(url);
  // The scan may find a specifier that is none, such as one in a string.
  for (const target of (await textOf(url).catch(() => undefined))?.targets ?? []) {
    await pinPackage(url, target, packages, seen);
    if (target.startsWith(new URL("/", url).href)) await pinImports(target, packages, seen);
  }
}

/** Makes the module at `importer` get the program's version of `specifier`, if that names a package. */
export async function pinPackage(
  importer: string,
  specifier: string,
  packages: Packages,
  seen?: Set<string>,
): Promise<void> {
  if (!/^(?:npm|jsr):/.test(specifier)) return;
  const exact = lockedPackage(specifier, packages.specifiers) ?? specifier;
  if (exact === specifier && !Object.hasOwn(packages.npm, packageId(exact))) return;
  pins.set(`${importer} ${specifier}`, [exact, packages]);
  await preparePackage(exact, packages, seen);
}

/** Returns what {@linkcode pinPackage} has chosen for an import, if anything. */
export function pinOf(importer: string, specifier: string): readonly [string, Packages] | undefined {
  return pins.get(`${importer} ${specifier}`);
}

/**
 * Resolves a specifier with `resolve`. If it names a package, {@linkcode preparePackage} must have run.
 *
 * @throws {Error} If the package could not be downloaded, or is not the program's.
 */
export function resolvePackage<Found extends { readonly url: string }>(
  specifier: string,
  packages: Packages,
  resolve: (name: string) => Found,
): Found {
  const isChecked = specifier.startsWith("npm:") && Object.hasOwn(packages.npm, packageId(specifier));
  // An importer may find the package in its own `node_modules`, so a failed download is not final.
  const failure = failures.get(specifier);
  try {
    const found = resolve(lockedName(specifier));
    if (isChecked) {
      const { name } = packageParts(specifier);
      insideHook(() => checkPackage(packageId(specifier), packageAround(found.url, name), packages));
    } else if (failure !== undefined && !found.url.startsWith("file:")) throw failure;
    return found;
  } catch (error) {
    throw error instanceof NotInstalledError ? error : failure ?? error;
  }
}

/** Like {@linkcode resolvePackage}, for a package that no module imports. Returns the specifier to import. */
export function importablePackage(specifier: string, packages: Packages): string {
  const { name, path } = packageParts(specifier);
  // In `node_modules`, Deno finds the dependency of a workspace's member only by its bare name.
  const isHoisted = Object.hasOwn(packages.npm, packageId(specifier)) &&
    packageOf(lockedName(specifier)) === undefined &&
    tryResolveHere(name + path)?.includes("/node_modules/");
  const { url } = resolvePackage(
    specifier,
    packages,
    (one) => ({ url: resolveHere(isHoisted ? name + path : one) }),
  );
  return isHoisted ? url : lockedName(specifier);
}

/**
 * Throws unless `found`, the URL that `range` resolved to, is the URL of the package version `exact`. They
 * can differ, because a remote module keeps the package versions with which it was first imported.
 */
export async function checkPin(importer: string, range: string, found: string, exact: string): Promise<void> {
  const name = await findLockedName(exact);
  await download([name]); // Deno can resolve a package only after fetching it
  if (resolveHere(name) === found) return;
  throw new Error(
    `"${importer}" imports "${range}", which is "${found}" on this worker, but "${exact}" in the client's ` +
      "deno.lock. A loaded module keeps its package versions: restart the worker, or import the exact version",
  );
}
