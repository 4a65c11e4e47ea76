/** Python's client on a scheduler with a small heap. Run by `deno task test interop`. */

import { assertEquals, assertMatch } from "@std/assert";
import { fileURLToPath } from "node:url";
import { runToEnd, startRole } from "../support/processes.ts";
import { pythonProgram, startDaskWorker } from "../support/python/python.ts";
import { schedulerAddress } from "../support/clusters/role_processes.ts";

const SCRIPT = fileURLToPath(new URL("full_scheduler.py", import.meta.url));

Deno.test("Python's client gets an error with advice if a graph does not fit in the scheduler, and can go on", async () => {
  const flags = ["--host", "127.0.0.1", "--port", "0", "--protocol", "tcp"];
  await using scheduler = startRole("scheduler.ts", flags, ["--v8-flags=--max-old-space-size=64"]);
  const address = await schedulerAddress(scheduler);
  await using _worker = await startDaskWorker(address, ["--nthreads=1"]);
  const { stdout, stderr } = await runToEnd({ command: [pythonProgram(), SCRIPT, address] });
  const [large = "", dense = "", small] = stdout.split("\n");
  assertMatch(large, /too little memory: this program's tasks.*larger heap/, stderr);
  assertMatch(dense, /too little memory: it has too many tasks or dependencies.*larger heap/, stderr);
  assertEquals(small, "-1", stderr);
});
