/**
 * The Dask plugins that the scheduler knows: the shuffle plugin for Python workers, and scheduler plugins
 * that can be ignored.
 */

import { decodePickle, PyGlobal, PyObject } from "../../protocol/pickle/decode.ts";
import { encodePickle } from "../../protocol/pickle/encode.ts";
import { pythonNameOf } from "../../protocol/values/python/convert.ts";

/**
 * The plugin that lets Python workers take part in P2P shuffles. Dask's scheduler sends it to every worker.
 */
export const SHUFFLE_PLUGIN: Uint8Array = encodePickle(
  new PyObject(new PyGlobal("distributed.shuffle._worker_plugin", "ShuffleWorkerPlugin"), []),
);

/**
 * Dask scheduler plugins that are no-ops here. `upload_file` gives Dask's scheduler a file that it needs to
 * unpickle graphs; here a worker unpickles them, and workers receive the file anyway.
 */
const NO_OP_PLUGINS = new Set(["distributed.diagnostics.plugin.SchedulerUploadFile"]);

/** Whether a pickled scheduler plugin can be ignored. */
export function isNoOpPlugin(pickle: Uint8Array): boolean {
  try {
    return NO_OP_PLUGINS.has(pythonNameOf(decodePickle(pickle, [])));
  } catch {
    return false;
  }
}
