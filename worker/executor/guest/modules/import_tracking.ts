/** Records which modules have imported or required something, and so have bound their dependencies. */

import { Module } from "node:module";
import { pathToFileURL } from "node:url";

const importers = new Set<string>();

/** Records that the module at the URL `parent` imports `url`. */
export function trackImport(parent: string, url: string): void {
  if (!url.startsWith("node:")) importers.add(parent);
}

/** Whether a module in the folder at this URL has imported or required something. */
export function hasImportsBelow(folder: string): boolean {
  return importers.values().some((url) => url.startsWith(folder));
}

/** Patches `require`, which the hooks don't see. Call it once. */
export function trackRequire(): void {
  type Load = (request: string, parent?: { filename?: string | null } | null, isMain?: boolean) => unknown;
  const loader = Module as unknown as { _load: Load };
  const load = loader._load.bind(loader);
  loader._load = (request, parent, isMain) => {
    if (parent?.filename && !Module.isBuiltin(request)) importers.add(pathToFileURL(parent.filename).href);
    return load(request, parent, isMain);
  };
}
