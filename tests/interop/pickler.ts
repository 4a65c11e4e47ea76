/**
 * The Python code that pickles tasks for this scheduler, by itself. Run by `deno task test:interop`.
 *
 * @module
 */

import { assertEquals } from "@std/assert";
import { TASK_PICKLER } from "../../scheduler/python/shared_parts_source.ts";
import { runToEnd } from "../../testing/processes.ts";
import { pythonProgram } from "../../testing/python.ts";

for (const [release, variable] of [["current", "DASK_PYTHON"], ["oldest", "DASK_PYTHON_OLDEST"]] as const) {
  Deno.test(`TaskPickler shares what tasks have in common, and changes none, with the ${release} Dask`, async () => {
    const script = new URL("pickler.py", import.meta.url).pathname;
    const { code, stderr } = await runToEnd({ command: [pythonProgram(variable), script, TASK_PICKLER] });
    assertEquals(code, 0, stderr);
  });
}
