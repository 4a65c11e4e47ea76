/** Tells `programs/import_effects.ts` which modules are imported or required, and by whom. */

import { Module } from "node:module";
import { pathToFileURL } from "node:url";
import { packageModule } from "../../../../runtime/modules/package_files.ts";
import { importedAs, noteDependency, noteUse } from "../programs/import_effects.ts";
import { isFetcher } from "./fetch_module.ts";

/** The modules that import on behalf of all programs. Functions sent as source count as the second. */
const LOADERS = ["runtime/modules/import_module.ts", "worker/executor/guest/functions/load_function.ts"]
  .map((path) => packageModule(path));

let isInTask = (): boolean => false;

/** Sets the test for code that a task has started. Deno resolves only dynamic imports in such a context. */
export function findTaskContextBy(test: () => boolean): void {
  isInTask = test;
}

/** Records what the hook `resolve` has found. */
export function trackImport(parent: string, url: string): void {
  if (isFetcher(url) || isFetcher(parent)) return;
  const isNested = !LOADERS.includes(parent);
  if (isInTask()) noteUse(url, isNested);
  if (isNested) noteDependency(parent, url);
}

/** Records that the CommonJS module `parent` is about to require `url`. */
export function trackRequired(parent: unknown, url: string): void {
  noteUse(url, true);
  const { filename } = (parent ?? {}) as { filename?: string | null };
  if (filename) noteDependency(importedAs(filename), url);
}

/** Patches `require`, which the hooks don't see. Call it once. */
export function trackRequire(): void {
  type Load = (request: string, parent: unknown, isMain?: boolean) => unknown;
  const loader = Module as unknown as Record<"_load" | "_resolveFilename", Load>;
  const load = loader._load.bind(loader);
  loader._load = (request, parent, isMain) => {
    try {
      if (!Module.isBuiltin(request)) {
        const path = loader._resolveFilename(request, parent, isMain) as string;
        trackRequired(parent, importedAs(pathToFileURL(path).href));
      }
    } catch {
      // `load` reports a file that can't be found.
    }
    return load(request, parent, isMain);
  };
}
