/**
 * Registers module hooks for `import` that don't affect `require`. While hooks are registered, Deno parses
 * every required file as JavaScript, even JSON and addons, and can't require an ES module that imports
 * another file.
 */

import * as modules from "node:module"; // Bun has no hooks, so a named import would fail there

/** Number of hooks that are deregistered for the moment. */
let suspended = 0;

/** Whether a `require` is running, so that a resolved module may be loaded without the hook `load`. */
export function areHooksSuspended(): boolean {
  return suspended > 0;
}

/** Adds hooks, which stay for the life of the thread. */
export function setImportHooks({ resolve, load }: modules.RegisterHooksOptions): void {
  if (resolve) setExceptDuring({ resolve }, modules.Module, "_resolveFilename");
  // A required file runs during `load`. Its `import()` calls are resolved at once, but loaded later.
  if (load) setExceptDuring({ load }, modules.Module.prototype, "load");
}

/** Registers hooks, and deregisters them for the duration of each call of the method `owner[name]`. */
function setExceptDuring(hooks: modules.RegisterHooksOptions, owner: object, name: string): void {
  const method = Reflect.get(owner, name) as (...args: unknown[]) => unknown;
  let registered: modules.ModuleHooks | undefined = modules.registerHooks(hooks);
  Reflect.set(owner, name, function (this: unknown, ...args: unknown[]) {
    if (registered === undefined) return method.apply(this, args);
    registered.deregister();
    registered = undefined;
    suspended++;
    try {
      return method.apply(this, args);
    } finally {
      suspended--;
      registered = modules.registerHooks(hooks);
    }
  });
}
