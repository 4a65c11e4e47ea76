/**
 * Prefetches packages and modules without running them. Import hooks are synchronous, and can't fetch
 * anything themselves.
 */

import { importModule, moduleUrl } from "../../../../runtime/modules/import_module.ts";

const STOPPED = "fetched, and not run";
const STOP = moduleUrl(`throw "${STOPPED}";`);

/** Starts the modules that {@linkcode download} makes. */
const DOWNLOADER = moduleUrl("/* download */");
const DOWNLOADED = "downloaded, and not loaded";

/** For the hook `resolve`: throws if the importer is a module that {@linkcode download} has made. */
export function stopDownloader(importer: string): void {
  if (importer.startsWith(DOWNLOADER)) throw new Error(DOWNLOADED);
}

const downloaded = new Set<string>();

/**
 * Downloads packages and what they depend on. Unlike {@linkcode fetchModule}, it loads no module, so imports
 * can still be redirected. Deno downloads before it calls the hooks, which then end the import.
 */
export async function download(specifiers: readonly string[]): Promise<void> {
  const fresh = specifiers.filter((name) => !downloaded.has(name));
  if (fresh.length === 0) return;
  const imports = fresh.map((name) => `import ${JSON.stringify(name)};`).join("");
  try {
    await importModule(DOWNLOADER + encodeURIComponent(`${imports} // ${attempts++}`));
  } catch (failure) {
    if (!String(failure).includes(DOWNLOADED)) throw failure;
  }
  for (const name of fresh) downloaded.add(name);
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
