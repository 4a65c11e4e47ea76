/**
 * Sets hooks for `import` that `require` does not meet. While there are hooks, Deno parses every required
 * file as JavaScript, also JSON and addons, and can't require an ES module that imports another file.
 *
 * @module
 */

import * as modules from "node:module"; // Bun has no hooks, and loads this module though it runs no tasks

/** Sets the hooks. Called once. */
export function setImportHooks({ resolve, load }: Required<modules.RegisterHooksOptions>): void {
  setExceptDuring({ resolve }, modules.Module, "_resolveFilename");
  // The file runs during this call. What it gives to `import()` is resolved at once, and loaded later.
  setExceptDuring({ load }, modules.Module.prototype, "load");
}

/** Sets hooks that are away during each call of a method. */
function setExceptDuring(hooks: modules.RegisterHooksOptions, owner: object, name: string): void {
  const method = Reflect.get(owner, name) as (...args: unknown[]) => unknown;
  let registered: modules.ModuleHooks | undefined = modules.registerHooks(hooks);
  Reflect.set(owner, name, function (this: unknown, ...args: unknown[]) {
    if (registered === undefined) return method.apply(this, args);
    registered.deregister();
    registered = undefined;
    try {
      return method.apply(this, args);
    } finally {
      registered = modules.registerHooks(hooks);
    }
  });
}
