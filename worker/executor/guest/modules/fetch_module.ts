/**
 * Prefetches packages and modules without running them. Import hooks are synchronous, and can't fetch
 * anything themselves.
 *
 * @module
 */

import { importModule, moduleUrl } from "../../../../internal/modules/import_module.ts";

const STOPPED = "fetched, and not run";
const STOP = moduleUrl(`throw "${STOPPED}";`);

const PREFIX = moduleUrl(`import ${JSON.stringify(STOP)};`);

/** Whether `url` is that of a module that {@linkcode fetchModule} has made. */
export function isFetcher(url: string): boolean {
  return url.startsWith(PREFIX);
}

const fetched = new Set<string>();
/** Makes the wrapper module of each attempt unique, as Deno caches failed imports. */
let attempts = 0;

/**
 * Fetches a module and its dependencies without evaluating them: the module may rely on an earlier import's
 * side effects, or never be imported at all. Deno loads all imports of a module before it evaluates the
 * first, and here the first one throws.
 */
export async function fetchModule(specifier: string): Promise<void> {
  if (fetched.has(specifier)) return;
  const imports = [STOP, specifier].map((name) => `import ${JSON.stringify(name)};`);
  try {
    await importModule(moduleUrl(`${imports.join("")} // ${attempts++}`));
  } catch (failure) {
    if (failure !== STOPPED) throw failure;
  }
  fetched.add(specifier);
}
