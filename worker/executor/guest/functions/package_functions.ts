/**
 * Imports the functions that bodies of collections and of kind `own` refer to. They come from the worker's
 * own copy of this package, so client and worker may have it at different paths, and a worker without Bags or
 * Tables never loads them.
 */

import { importModule } from "../../../../runtime/modules/import_module.ts";
import { packageModule } from "../../../../runtime/modules/package_files.ts";
import { isSameMinorRelease, VERSION } from "../../../../internal/versions.ts";
import type { Imported } from "./import_function.ts";
import { FunctionLoadError } from "./function_load_error.ts";

/** What errors call the owner of the tasks, by the kind of their bodies. */
export const COLLECTIONS: ReadonlyMap<unknown, string> = new Map([
  ["collection", "a Bag or Table"],
  ["bag", "a Bag"],
  ["table", "a Table"],
]);

/**
 * Imports a function of a collection's tasks.
 *
 * @throws {FunctionLoadError} If the task is from another minor release, or the module can't be loaded.
 */
export async function importCollectionFunction(body: Readonly<Record<string, unknown>>): Promise<Imported> {
  const { kind, version, export: name, settings } = body;
  const folder = kind === "collection" ? "common" : kind;
  const [what, url] = [COLLECTIONS.get(kind), packageModule(`collections/${folder}/tasks/tasks.ts`)];
  // A journal can hold the tasks of another minor release, which may hash keys or encode pieces differently.
  if (!isSameMinorRelease(version)) {
    throw new FunctionLoadError(
      `Cannot run ${what} that @dask/distributed ${String(version)} submitted on a worker of ${VERSION}: ` +
        "submit it again",
    );
  }
  let exports: Readonly<Record<string, unknown>>;
  try {
    exports = await importModule(url);
  } catch (cause) {
    const [why] = String(cause).split(/\n|, run again/, 1); // without Deno's hints for user modules
    throw new FunctionLoadError(
      `Cannot run ${what} on this worker, which could not load ${url} (${why}). Install the whole package ` +
        "there, and let tasks read or import it (--allow-read, --task-permissions)",
      { cause },
    );
  }
  const fn = exports[String(name)];
  if (typeof fn !== "function") {
    throw new FunctionLoadError(
      `Cannot run ${what} on this worker: ${url} does not export "${String(name)}"`,
    );
  }
  const parsed: unknown = typeof settings === "string" ? JSON.parse(settings) : undefined;
  return { fn: ((shared: unknown, input: unknown) => fn(shared, input, parsed)) as Imported["fn"] };
}

/**
 * Imports an export of one of this package's entry points, which a function has captured.
 *
 * @throws {FunctionLoadError} If there is no such export.
 */
export async function importOwnExport(body: Readonly<Record<string, unknown>>): Promise<Imported> {
  const [entry, name] = [String(body["entry"]), String(body["export"])];
  // `mod.ts` has the exports of `worker.ts` too, which a program that embeds a worker has not cached.
  const path = `${entry === "worker" ? "mod" : entry}.ts`;
  const exports = /^\w+$/.test(entry) ? await importModule(packageModule(path)) : {};
  const found = name === "*" ? exports : exports[name];
  if (found !== undefined) return { fn: found as Imported["fn"] };
  throw new FunctionLoadError(`Cannot load "${name}": @dask/distributed ${VERSION} has no such export`);
}
