/**
 * Fetches packages and modules for hooks, which can't wait for that.
 *
 * @module
 */

import { importModule, moduleUrl } from "../../../../internal/modules/import_module.ts";

const STOPPED = "fetched, and not run";
const STOP = moduleUrl(`throw "${STOPPED}";`);

const fetched = new Set<string>();
/** Makes each attempt another module, as Deno remembers one that failed. */
let attempts = 0;

/**
 * Fetches what `specifier` names with all that it imports, and runs none of it: it may need what an import
 * before it sets up, or never be imported. Deno loads all imports of a module before it runs the first, which
 * throws here.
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
