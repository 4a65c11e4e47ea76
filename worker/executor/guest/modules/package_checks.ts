/**
 * Makes sure that the npm packages which a task imports are the program's own. Each must have the same
 * content, or is refused before it runs. Where Deno has chosen another version of a dependency, imports are
 * redirected to the program's version: Deno's choice holds for the whole process, and so for all programs.
 */

import { createRequire, Module } from "node:module";
import { pathToFileURL } from "node:url";
import {
  archiveOf,
  dependencyNames,
  dependencyOf,
  digestOf,
  type Installed,
  type PackageFacts,
  packageOf,
  type Packages,
} from "../../../../runtime/modules/installed_packages.ts";
import { isRange, packageParts, splitBareName } from "../../../../runtime/modules/package_versions.ts";
import { AFTER_ARCHIVE, CHECK_REGISTRY, IN_USE, NOT_DOWNLOADED } from "./import_errors.ts";
import { hasImportsBelow } from "./import_tracking.ts";
import { workerLocks } from "./lock_file_imports.ts";

/** The dependencies to which a package's imports are redirected, by the name that it imports. */
type Redirects = ReadonlyMap<string, Installed>;

/** By the folder of the importing package. Has only packages with redirects. */
const redirects = new Map<string, Redirects>();
/** The folders that have passed, each with the facts that it was compared with. */
const passed = new Map<string, string>();

/** A package that this process has not downloaded. */
export class NotInstalledError extends Error {}

/**
 * Checks the package `found`, which this thread has for `id`, and all that it depends on.
 *
 * @throws {NotInstalledError} If one of them is missing.
 * @throws {Error} If one is not the program's, or is in use with other dependencies.
 */
export function checkPackage(id: string, found: Installed | undefined, { npm }: Packages): void {
  const checked = new Map<string, readonly [facts: string, redirected: Redirects]>();
  const visit = (id: string, given: Installed | undefined): Installed => {
    if (given === undefined || !(given.id === id || isRange(id))) {
      const other = given ? `, and has only ${given.id}` : "";
      throw new NotInstalledError(
        `${NOT_DOWNLOADED} ${id}${other}. ${CHECK_REGISTRY}. A worker that uses a node_modules folder needs the ` +
          `package there. ${AFTER_ARCHIVE}`,
      );
    }
    const facts = npm[id];
    if (facts === undefined || checked.has(given.folder)) return given;
    const [text, redirected] = [JSON.stringify(facts), new Map<string, Installed>()];
    checked.set(given.folder, [text, redirected]);
    if (passed.get(given.folder) !== text) checkContent(given, facts);
    const { dependencies = {} } = facts;
    for (const name of new Set([...Object.keys(dependencies), ...dependencyNames(given)])) {
      const chosen = dependencyOf(name, given.folder);
      const wanted = Object.hasOwn(dependencies, name) ? dependencies[name] : chosen?.id;
      if (wanted === undefined) continue;
      if (chosen?.id === wanted) visit(wanted, chosen);
      else redirected.set(name, visit(wanted, packageOf(wanted) ?? chosen));
    }
    checkUnused(given, redirected);
    return given;
  };
  visit(id, found);
  for (const [folder, [facts, redirected]] of checked) {
    passed.set(folder, facts);
    if (redirected.size > 0) redirects.set(folder, redirected);
  }
}

function checkContent(found: Installed, { digest, integrity, registry }: PackageFacts): void {
  const archive = archiveOf(found, workerLocks());
  // Old registries give a SHA-1 in hex, which says nothing about a SHA-512.
  const areComparable = integrity !== undefined && integrity.length === archive.integrity?.length;
  const own = areComparable ? archive.integrity : digest && digestOf(found);
  if (own !== undefined && own === (areComparable ? integrity : digest)) return;
  const cure = "put its registry in ~/.npmrc on the worker's machine, and restart the worker";
  if (own !== undefined) {
    throw new Error(
      `The package ${found.id} on this worker is not the program's: its content differs. If it is private, ` +
        `${cure}. If it is patched or not from a registry, publish it, or import its files by path`,
    );
  }
  if ((digest ?? integrity) !== undefined) {
    throw new Error(
      `Cannot tell whether the package ${found.id} on this worker is the program's: let both read its files ` +
        "(--allow-read), and have the program install it",
    );
  }
  if (registry === undefined || archive.tarball?.startsWith(registry)) return;
  throw new Error(
    `The program gets ${found.id} from ${registry}, and this worker from elsewhere: ${cure}. If that is a ` +
      `mirror, run "deno cache ${found.id}" in the program's project, so that the contents can be compared`,
  );
}

/** Throws if this thread has already bound the package's imports to other versions. */
function checkUnused({ id, folder }: Installed, wanted: Redirects): void {
  const textOf = (some: Redirects = new Map()) => Array.from(some.values(), (one) => one.id).join();
  if (textOf(wanted) === textOf(redirects.get(folder))) return;
  if (!passed.has(folder) && !hasImportsBelow(folder)) return;
  throw new Error(
    `${IN_USE} ${id} with other versions of its dependencies than the program has. Import it only by a ` +
      "literal name",
  );
}

/** Returns the package that the file at `importer` must get for `specifier`, and the path inside it. */
function redirectOf(specifier: string, importer: string): [target: Installed, path: string] | undefined {
  const [name, path] = splitBareName(specifier);
  for (const [folder, redirected] of redirects) {
    const target = importer.startsWith(folder) ? redirected.get(name) : undefined;
    if (target !== undefined) return [target, path];
  }
  return undefined;
}

/** Returns the `npm:` specifier to which an import is redirected; undefined if it is not. */
export function redirectedImport(specifier: string, importer: string): string | undefined {
  const [target, path] = redirectOf(specifier, importer) ?? [];
  return target && target.id + path;
}

/** Patches `require`, which the hooks don't see, to follow the redirects. Call it once. */
export function redirectRequire(): void {
  type Resolve = (
    request: string,
    parent?: { filename?: string | null } | null,
    ...rest: unknown[]
  ) => string;
  const loader = Module as unknown as { _resolveFilename: Resolve };
  const resolve = loader._resolveFilename.bind(loader);
  loader._resolveFilename = (request, parent, ...rest) => {
    const isPossible = redirects.size > 0 && !Module.isBuiltin(request);
    const [target, path] = (isPossible && parent?.filename &&
      redirectOf(request, pathToFileURL(parent.filename).href)) || [];
    if (target === undefined) return resolve(request, parent, ...rest);
    // A package can require itself by its name.
    return createRequire(`${target.folder}package.json`).resolve(packageParts(target.id).name + path);
  };
}
