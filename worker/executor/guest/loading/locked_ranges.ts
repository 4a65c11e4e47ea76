/**
 * Clients name packages by exact versions. Deno would add each such name to the worker's lock file, which in
 * a local cluster is the program's, and with `--frozen` it would start no more threads. So a package is
 * imported by the range that the lock file already has for this version.
 *
 * @module
 */

import { resolveHere } from "../../../../internal/modules/import_module.ts";
import { isAt, rangeFor } from "../../../../internal/modules/package_versions.ts";
import { fetchModule } from "./fetch_module.ts";

/** Ranges by exact specifier, as far as Deno was seen to take that version for them. */
const ranges = new Map<string, string>();
let program = "";

/** Notes the main module of this process, which a thread can't see. Processes of tasks have no lock file. */
export function noteProgram(url: string): void {
  program = url;
}

/** Returns the name by which to import what was given to {@linkcode findLockedName}. */
export function lockedName(specifier: string): string {
  return ranges.get(specifier) ?? specifier;
}

/** Returns the range that means the same here as `specifier`, and fetches it; or else `specifier`. */
export async function findLockedName(specifier: string): Promise<string> {
  if (program === "" || !/^(?:npm|jsr):/.test(specifier) || ranges.has(specifier)) {
    return lockedName(specifier);
  }
  const { ownLock } = await import("../../../../internal/modules/lock_file.ts"); // most threads never need it
  const range = rangeFor(specifier, ownLock(program)?.specifiers ?? {});
  if (range === undefined) return specifier;
  // A flag may have named another lock file. If it can't be fetched, the exact one tells why.
  const isSame = await fetchModule(range).then(() => isAt(specifier, resolveHere(range))).catch(() => false);
  if (isSame) ranges.set(specifier, range);
  return lockedName(specifier);
}
