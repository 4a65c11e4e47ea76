/** The oldest release of Dask that this scheduler serves. Run by `deno task test interop`. */

import { assertEquals } from "@std/assert";
import { Scheduler, Worker } from "../../mod.ts";
import { runToEnd } from "../support/processes.ts";
import { pythonProgram, startDaskWorker } from "../support/python/python.ts";

/** What a program prints on a cluster with a Python worker, and one of ours. */
async function runOn(worker: string, client: string): Promise<unknown> {
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp" });
  const { address } = scheduler;
  await using _ours = await Worker.start(address, { nthreads: 1 });
  await using _python = await startDaskWorker(address, [], worker);
  const script = new URL("versions.py", import.meta.url).pathname;
  const { code, stdout, stderr } = await runToEnd({ command: [client, script, address] });
  assertEquals(code, 0, stderr);
  return JSON.parse(stdout);
}

const FOUND = {
  total: 285,
  error: "ZeroDivisionError",
  annotated: 3,
  delayed: 6,
  workers: 1,
  executor: 2,
  datasets: [["failed", "total"], 285, []],
  missing: "'missing'",
  refused: true,
  still: [4, "pending", "finished"],
};

Deno.test("clients and workers of Dask 2025.4 work", async () => {
  const oldest = pythonProgram("DASK_PYTHON_OLDEST");
  assertEquals(await runOn(oldest, oldest), { ...FOUND, warnings: 0, at_connect: 0, names: false });
});

Deno.test("a client whose versions differ from the workers' is warned when it connects and when it requests versions", async () => {
  const found = await runOn(pythonProgram("DASK_PYTHON"), pythonProgram("DASK_PYTHON_OLDEST"));
  assertEquals(found, { ...FOUND, warnings: 2, at_connect: 1, names: true });
});
