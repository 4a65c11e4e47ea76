/**
 * Sets hooks for `import` that `require` does not meet. While there are hooks, Deno parses every required
 * file as JavaScript, also JSON and addons, and can't require an ES module that imports another file.
 *
 * @module
 */

import * as modules from "node:module"; // Bun has no hooks, and loads this module though it runs no tasks

/** Sets the hooks. They are away while a required file is loaded and run. Called once. */
export function setImportHooks(hooks: modules.RegisterHooksOptions): void {
  let registered: modules.ModuleHooks | undefined = modules.registerHooks(hooks);
  const prototype = modules.Module.prototype as unknown as { load(path: string): void };
  const { load } = prototype;
  prototype.load = function (path) {
    if (registered === undefined) return load.call(this, path);
    registered.deregister();
    registered = undefined;
    try {
      load.call(this, path);
    } finally {
      registered = modules.registerHooks(hooks);
    }
  };
}
