/**
 * Guards the paths that functions sent as source import. Such a function has no file, and Deno would resolve
 * them from the module of this package that has evaluated it.
 */

import { packageModule } from "../../../../runtime/modules/package_files.ts";

/** That module. It must have no relative `import()` of its own. */
const EVALUATOR = packageModule("worker/executor/guest/functions/load_function.ts");

/**
 * Returns the specifier to resolve for `name`, which the module at `parent` imports.
 *
 * @throws {TypeError} If a function that was sent as source imports a relative path.
 */
export function independentOfPackage(name: string, parent: string): string {
  if (parent !== EVALUATOR) return name;
  if (!/^\.\.?(?:\/|$)/.test(name)) return name.startsWith("/") ? new URL(name, "file:///").href : name;
  throw new TypeError(
    `Cannot import "${name}": the function was sent without its module, so a relative path has no meaning ` +
      "on the worker. Pass it an absolute URL from import.meta.resolve(path), or write " +
      "import(new URL(path, import.meta.url).href) in a top-level function",
  );
}
