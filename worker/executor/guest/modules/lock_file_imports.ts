/**
 * Imports packages without modifying the worker's lock file, which in a local cluster is the user's.
 *
 * Clients name packages by exact version, and Deno would add each such specifier to the lock file. With
 * `--frozen`, Deno would then refuse to start more threads. So a package is imported through the version
 * range that the lock file already pins to this version.
 */

import { resolveHere } from "../../../../runtime/modules/import_module.ts";
import { type Lock, ownLock } from "../../../../runtime/modules/lock_file.ts";
import { isAt, packageId, rangeFor } from "../../../../runtime/modules/package_versions.ts";
import { download } from "./fetch_module.ts";

/** Range specifiers by exact specifier. Has only ranges that Deno was seen to resolve to that version. */
const ranges = new Map<string, string>();
let program = "";

/**
 * Records the process's main module, which a thread can't see. Task processes have no lock file, and skip
 * this.
 */
export function noteProgram(url: string): void {
  program = url;
}

/** Returns the lock file that Deno finds for this process, if there is one. */
export function workerLocks(): Lock[] {
  const lock = program === "" ? undefined : ownLock(program);
  return lock === undefined ? [] : [lock];
}

/** Whether that lock file has this specifier of a package. */
export function isLocked(specifier: string): boolean {
  return workerLocks().some(({ specifiers }) => Object.hasOwn(specifiers, packageId(specifier)));
}

/** Returns the range that {@linkcode findLockedName} found for `specifier`, or else `specifier` itself. */
export function lockedName(specifier: string): string {
  return ranges.get(specifier) ?? specifier;
}

/**
 * Finds and fetches a locked range that resolves to the same version as `specifier`. Falls back to
 * `specifier`.
 */
export async function findLockedName(specifier: string): Promise<string> {
  if (ranges.has(specifier)) return lockedName(specifier);
  const range = rangeFor(specifier, workerLocks()[0]?.specifiers ?? {});
  if (range === undefined) return specifier;
  // Verify the range, as `--lock` may name another lock file. If the fetch fails, the exact import reports
  // why.
  const isSame = await download([range]).then(() => isAt(specifier, resolveHere(range))).catch(() => false);
  if (isSame) ranges.set(specifier, range);
  return lockedName(specifier);
}
