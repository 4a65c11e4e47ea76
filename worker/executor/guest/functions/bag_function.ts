/**
 * Imports the functions that bodies of kind `bag` refer to. They come from the worker's own copy of this
 * package, so client and worker may have it at different paths, and a worker without Bags never loads them.
 *
 * @module
 */

import { importModule } from "../../../../internal/modules/import_module.ts";
import { packageModule } from "../../../../internal/modules/package_files.ts";
import { VERSION } from "../../../../internal/versions.ts";
import type { Imported } from "./import_function.ts";
import { FunctionLoadError } from "./load_error.ts";

const TASKS = packageModule("bag/tasks/tasks.ts");

/**
 * Imports a function of a Bag's tasks.
 *
 * @throws {FunctionLoadError} If the client has another version, or the module can't be loaded.
 */
export async function importBagFunction(body: Readonly<Record<string, unknown>>): Promise<Imported> {
  const { version, export: name } = body;
  // Versions may hash keys or encode pieces differently, which would give wrong results.
  if (version !== VERSION) {
    throw new FunctionLoadError(
      `Cannot run a Bag of version ${
        String(version)
      } on a worker of version ${VERSION}: use the same version ` +
        "of @dask/distributed on client and workers",
    );
  }
  let exports: Readonly<Record<string, unknown>>;
  try {
    exports = await importModule(TASKS);
  } catch (cause) {
    const [why] = String(cause).split(/\n|, run again/, 1); // without Deno's hints for user modules
    throw new FunctionLoadError(
      `Cannot run a Bag on this worker, which could not load ${TASKS} (${why}). Install the whole package ` +
        'there, or cache its entry "bag", and let tasks read it (--allow-read, --task-permissions)',
      { cause },
    );
  }
  const fn = exports[String(name)];
  if (typeof fn === "function") return { fn: fn as Imported["fn"] };
  throw new FunctionLoadError(`Cannot run a Bag on this worker: ${TASKS} does not export "${String(name)}"`);
}
