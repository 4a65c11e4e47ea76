/**
 * Lets `require` load JSON and native addons. Once there are hooks, Deno takes all that is required for
 * JavaScript, also in packages.
 *
 * @module
 */

import type { LoadFnOutput } from "node:module";

const LOAD_ADDON = "process.dlopen(module, __filename)";

/** Returns what a hook answers for a required file, which `read` loads as Deno would. */
export function loadRequired(url: string, read: () => LoadFnOutput): LoadFnOutput {
  if (url.endsWith(".node")) return { format: "commonjs", source: LOAD_ADDON, shortCircuit: true };
  return url.endsWith(".json") ? { ...read(), format: "json" } : read();
}
