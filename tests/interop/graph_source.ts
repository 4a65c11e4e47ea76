/** Tests the Python code that materializes graphs, in isolation. Run by `deno task test interop`. */

import { assertEquals } from "@std/assert";
import { MATERIALISE } from "../../scheduler/python/graph_reader/python_source.ts";
import { runToEnd } from "../support/processes.ts";
import { pythonProgram } from "../support/python/python.ts";

for (const [release, variable] of [["current", "DASK_PYTHON"], ["oldest", "DASK_PYTHON_OLDEST"]] as const) {
  Deno.test(`MATERIALISE saves work without changing any task, with the ${release} Dask`, async () => {
    const script = new URL("graph_source.py", import.meta.url).pathname;
    const { code, stderr } = await runToEnd({ command: [pythonProgram(variable), script, MATERIALISE] });
    assertEquals(code, 0, stderr);
  });
}
