/**
 * Locates the files of this package. Threads load them with the program's permissions, and must not prompt
 * for more.
 *
 * Threads and processes are started by module URL, which `deno install` does not see. So each module that
 * starts one also has an `import type {}` of the entry: Deno fetches it, and it costs nothing at run time.
 */

import { DistributedError } from "../../internal/errors.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";

/**
 * URL of this module, or a placeholder in a CommonJS bundle, which has no `import.meta.url`. The client's
 * modules must locate files relative to {@linkcode PACKAGE}, because the tsx loader has no
 * `import.meta.resolve` in CommonJS.
 */
const HERE: string = import.meta.url ?? "file:///C:/bundle.cjs"; // valid on Windows and POSIX

/** URL of this package's root directory, local or remote. */
export const PACKAGE: URL = new URL("../../", HERE);

/**
 * Whether a bundler has inlined this package into a program. Then its modules don't exist as files, and any
 * files at their paths belong to something else.
 */
export const IS_BUNDLED: boolean = !/\/runtime\/modules\/package_files\.[jt]s$/.test(new URL(HERE).pathname);

/** Whether this copy of the package is compiled to JavaScript, as it is in `node_modules`. */
export const IS_COMPILED: boolean = HERE.endsWith(".js");

/**
 * Returns the URL of one of this package's modules. Compilers rewrite the file endings only in import
 * statements, so every module that is loaded by URL is located here.
 *
 * @param path Path of the TypeScript source from the package's root, such as `"worker/nanny/launch.ts"`.
 * @param folder URL of another copy of the package, ending with a slash. Default: this copy.
 */
export function packageModule(path: string, folder: string = PACKAGE.href): string {
  const isCompiled = folder === PACKAGE.href ? IS_COMPILED : folder.includes("/node_modules/");
  return new URL(isCompiled ? path.replace(/\.ts$/, ".js") : path, folder).href;
}

/** Whether a URL is an entry point of this package, of which each worker has its own copy. */
export function isOwnEntry(url: string): boolean {
  return url.startsWith(PACKAGE.href) && !url.includes("/", PACKAGE.href.length);
}

/** Whether a thread may load this package. */
export function mayLoadPackage(): boolean {
  return !IS_BUNDLED && (PACKAGE.protocol !== "file:" || runtime.may({ name: "read", path: PACKAGE }));
}

/**
 * Throws if this package is bundled. Call it before starting threads or processes that load the package's
 * files.
 *
 * @param what Subject of the error message, such as `"A worker"`.
 * @throws {DistributedError} With code `"BUNDLED"`.
 */
export function needsPackageFiles(what: string): void {
  if (!IS_BUNDLED) return;
  throw new DistributedError(
    "BUNDLED",
    `${what} needs the modules of @dask/distributed as files, but they were bundled into ${import.meta.url}. ` +
      `Leave the package out of the bundle (--external, with the name that you import it by), ` +
      `or connect to a running cluster by Client.connect(address)`,
  );
}
