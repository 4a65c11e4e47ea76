/** Records what is imported in Deno's REPL, which has no file to read the imports from. */

import { runtime } from "../../../internal/js_runtime_compat.ts";
import { setImportHooks } from "../../../runtime/modules/import_hooks.ts";

/** The specifiers that were imported at the prompt after this package. Empty in any other program. */
export const replImports: Set<string> = new Set();

if (runtime.isRepl) {
  setImportHooks({
    resolve(name, context, next) {
      const found = next(name, context);
      if (context.parentURL === undefined) replImports.add(name);
      return found;
    },
  });
}
