/** The form in which the program of a detached job travels from its submitter to its process. */

import type { Packages } from "./installed_packages.ts";
import type { Lock } from "./lock_file.ts";

/** A program, with the URLs that its files have on the submitter's machine (`docs/internals/wire.md`). */
export interface UploadedProgram {
  /** URL of the main module. */
  readonly main: string;
  /** Source of each local module, and each file that is imported as text, by URL. */
  readonly texts: Readonly<Record<string, string>>;
  /**
   * By a module's URL: what its specifiers mean. Packages have exact versions. Relative paths are left out.
   */
  readonly scopes: Readonly<Record<string, Readonly<Record<string, string>>>>;
  /** The program's `deno.lock` by its URL; empty if there is none. */
  readonly locks: Readonly<Record<string, string>>;
  /** The lock file's entries for remote modules, if one is imported. */
  readonly web?: Pick<Lock, "specifiers" | "remote" | "redirects"> & { readonly roots: readonly string[] };
  /** The packages that the modules import, directly or not. */
  readonly packages?: Packages;
}

/** The name under which an upload refers to this package. The worker uses its own copy. */
export const OWN_PACKAGE = "jsr:@dask/distributed";
