/**
 * Python workers read graphs in a child process. Run by `deno task test interop`; the checks are in
 * `graph_reader.py`.
 */

import { assertEquals } from "@std/assert";
import { Scheduler } from "../../mod.ts";
import { runToEnd } from "../support/processes.ts";
import { pythonProgram } from "../support/python/python.ts";

/** Runs classes of `graph_reader.py` against a new scheduler. */
async function check(python: string, ...classes: readonly string[]): Promise<void> {
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp" });
  const script = new URL("graph_reader.py", import.meta.url).pathname;
  const { code, stderr } = await runToEnd({ command: [python, script, scheduler.address, ...classes] });
  assertEquals(code, 0, stderr);
}

Deno.test("graphs are deserialized in isolation from tasks, with the worker's modules and settings", async () => {
  await check(pythonProgram(), "Isolation", "Environment");
});

Deno.test("graphs are deserialized in isolation from tasks with Dask 2025.4", async () => {
  await check(pythonProgram("DASK_PYTHON_OLDEST"), "Isolation");
});

Deno.test("a graph that is too large or crashes its reader fails alone, and readers exit with their worker", async () => {
  await check(pythonProgram(), "Failures", "BusyWorker", "Lifetime");
});
