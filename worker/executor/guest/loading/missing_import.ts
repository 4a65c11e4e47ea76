/**
 * Says what helps if a task imports a name that nothing explains to its worker: there is an import map where
 * the program was written, and maybe none here.
 *
 * @module
 */

import { rewriteError } from "../guards/missing_permission.ts";
import { explainImportSource } from "./wasm_module.ts";

/** What Deno says of such a name. With hooks, it looks for a file of that name instead. */
const UNKNOWN =
  /(?:Import|Relative import path) "([^"\n]+)" not (?:a dependency|prefixed with \/ or \.\/ or \.\.\/)(?: and not in import map from "[^"\n]*")?/g;
const NO_FILE = /Module not found "([^"\n]+)"/g;

/** Names that were taken for files, by the URLs of these. */
const taken = new Map<string, string>();

/** Notes as which URL a name was resolved. */
export function noteResolved(name: string, parent: string, url: string): void {
  if (/^\.{0,2}\//.test(name) || URL.canParse(name)) return;
  if (URL.canParse(name, parent) && new URL(name, parent).href === url) taken.set(url, name);
}

/** Rewrites an error, and its causes, if they are about an import that can't work here. */
export function nameCure(error: unknown): void {
  rewriteError(
    error,
    (text) =>
      explainImportSource(text).replace(UNKNOWN, (_, name: string) => cureFor(name)).replace(
        NO_FILE,
        (said, url: string) => {
          const name = taken.get(url);
          return name === undefined ? said : cureFor(name);
        },
      ),
  );
}

function cureFor(name: string): string {
  return `Module "${name}" not found: this worker has no import map with that name. Import "npm:${name}" or a URL`;
}
