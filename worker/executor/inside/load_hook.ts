/**
 * Sets a hook that loads modules, and keeps `require` working beside it. While there is such a hook, Deno
 * parses every required file as JavaScript, and can't require an ES module that imports another file.
 *
 * @module
 */

import * as modules from "node:module"; // Bun has no hooks, and loads this module though it runs no tasks
import { pathToFileURL } from "node:url";

const LOAD_ADDON = "process.dlopen(module, __filename)";

/**
 * Sets the hook. Called once.
 *
 * @param isVersioned Whether a job has a version of the file at a URL. Other files, such as those of
 * packages, are required without the hook, and so is all that they load meanwhile.
 */
export function setLoadHook(hook: modules.LoadHookSync, isVersioned: (url: string) => boolean): void {
  const load: modules.LoadHookSync = (url, context, next) => {
    if (!context.conditions.includes("require")) return hook(url, context, next);
    if (url.endsWith(".node")) return { format: "commonjs", source: LOAD_ADDON, shortCircuit: true };
    const loaded = hook(url, context, next);
    return url.endsWith(".json") ? { ...loaded, format: "json" } : loaded;
  };
  let registered: modules.ModuleHooks | undefined = modules.registerHooks({ load });
  const prototype = modules.Module.prototype as unknown as { load(path: string): void };
  const loadFile = prototype.load;
  prototype.load = function (path) {
    if (registered === undefined || isVersioned(pathToFileURL(path).href)) return loadFile.call(this, path);
    registered.deregister();
    registered = undefined;
    try {
      loadFile.call(this, path);
    } finally {
      registered = modules.registerHooks({ load });
    }
  };
}
