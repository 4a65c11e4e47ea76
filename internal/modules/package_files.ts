/**
 * Where this package is. Threads load it with the permissions of the program, and there must be no prompt for
 * more.
 *
 * Threads and processes are started by the URL of a module, which `deno install` does not see. So those who
 * start them also have an `import type {}` of it: Deno fetches that, and it costs nothing at run time.
 *
 * @module
 */

import { DistributedError } from "../errors.ts";
import { runtime } from "../runtime.ts";

/**
 * URL of this module, or a made-up one in a bundle that is CommonJS, which has none. Modules that a client
 * loads find files by {@linkcode PACKAGE}, not by `import.meta.resolve`, which tsx lacks in CommonJS.
 */
const HERE: string = import.meta.url ?? "file:///C:/bundle.cjs"; // a path on every system

/** The folder of this package, or its address. */
export const PACKAGE: URL = new URL("../../", HERE);

/**
 * Whether a bundler has put this package into a program's file. Its modules don't exist then, and files at
 * their places are somebody else's.
 */
export const IS_BUNDLED: boolean = !/\/internal\/modules\/package_files\.[jt]s$/.test(new URL(HERE).pathname);

/** Whether a thread may load this package. */
export function mayLoadPackage(): boolean {
  return !IS_BUNDLED && (PACKAGE.protocol !== "file:" || runtime.may({ name: "read", path: PACKAGE }));
}

/**
 * Refuses what starts threads or processes that load this package, if it has no files.
 *
 * @param what Such as `"A worker"`.
 * @throws {DistributedError} With code `"BUNDLED"`.
 */
export function needsPackageFiles(what: string): void {
  if (!IS_BUNDLED) return;
  throw new DistributedError(
    "BUNDLED",
    `${what} needs the modules of @dask/distributed as files, and they were bundled into ${import.meta.url}. ` +
      `Leave it out of the bundle (--external, with its name as you import it), ` +
      `or connect to a running cluster by Client.connect(address)`,
  );
}
