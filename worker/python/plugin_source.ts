/**
 * Assembles `scheduler_plugin.py`, which Deno workers register with Dask's own scheduler. The source is sent
 * with the request, so nothing has to be installed there.
 */

import { DENO_TASK_PY } from "../../protocol/messages/types/embedded.generated.ts";
import { LOOSE_ANNOTATION } from "../../protocol/messages/types/opaque_deno_task.ts";
import { pythonConstants } from "../../protocol/pickle/function_from_source.ts";
import { SCHEDULER_PLUGIN_PY } from "./embedded.generated.ts";

const SOURCE = pythonConstants({ LOOSE_ANNOTATION }) + DENO_TASK_PY + SCHEDULER_PLUGIN_PY;

/** A Python expression that evaluates to the plugin. */
export const PLUGIN = `(lambda source, names: (exec(source, names), names["DenoWorkers"])[1]())(${
  JSON.stringify(SOURCE)
}, {"__name__": "deno_workers"})`;
