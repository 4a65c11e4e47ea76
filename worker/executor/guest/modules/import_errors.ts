/**
 * Adds advice to the error of a task that imports a bare specifier which the worker can't resolve. The client
 * program may have an import map that the worker lacks.
 *
 * @module
 */

import { rewriteError } from "../guards/missing_permission.ts";
import { explainImportSource } from "./wasm_module.ts";

/** Matches Deno's error for an unmapped specifier. With hooks, Deno looks for a file of that name instead. */
const UNKNOWN =
  /(?:Import|Relative import path) "([^"\n]+)" not (?:a dependency|prefixed with \/ or \.\/ or \.\.\/)(?: and not in import map from "[^"\n]*")?/g;
const NO_FILE = /Module not found "([^"\n]+)"/g;

/** Bare specifiers that Deno resolved as relative files, by the resulting URL. */
const taken = new Map<string, string>();

/** Records how a specifier was resolved, in case a bare specifier was mistaken for a file. */
export function noteResolved(name: string, parent: string, url: string): void {
  if (/^\.{0,2}\//.test(name) || URL.canParse(name)) return;
  if (URL.canParse(name, parent) && new URL(name, parent).href === url) taken.set(url, name);
}

/** Adds advice to import errors in an error and its causes. */
export function explainImportError(error: unknown): void {
  rewriteError(
    error,
    (text) =>
      explainImportSource(text).replace(UNKNOWN, (_, name: string) => adviceFor(name)).replace(
        NO_FILE,
        (match, url: string) => {
          const name = taken.get(url);
          return name === undefined ? match : adviceFor(name);
        },
      ),
  );
}

function adviceFor(name: string): string {
  return `Module "${name}" not found: this worker has no import map with that name. Import "npm:${name}" or a URL`;
}
