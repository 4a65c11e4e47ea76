/**
 * The plugins of Dask that the scheduler knows: one for Python's workers, and those that need nothing here.
 *
 * @module
 */

import { decodePickle, PyGlobal, PyObject } from "../../protocol/pickle/pickle.ts";
import { encodePickle } from "../../protocol/pickle/pickle_encode.ts";
import { pythonNameOf } from "../../protocol/values/python_values.ts";

/**
 * The plugin with which Python's workers take part in shuffles. Dask's scheduler gives it to each of them.
 */
export const SHUFFLE_PLUGIN: Uint8Array = encodePickle(
  new PyObject(new PyGlobal("distributed.shuffle._worker_plugin", "ShuffleWorkerPlugin"), []),
);

/**
 * Scheduler plugins of Dask that need nothing here. `upload_file` gives the scheduler a file that it needs to
 * read graphs; here a worker reads them, and gets the file, too.
 */
const NEEDLESS = new Set(["distributed.diagnostics.plugin.SchedulerUploadFile"]);

/** Whether a scheduler plugin has nothing to do here. */
export function isNeedless(pickle: Uint8Array): boolean {
  try {
    return NEEDLESS.has(pythonNameOf(decodePickle(pickle, [])));
  } catch {
    return false;
  }
}
