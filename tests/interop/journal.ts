/** Python's client and workers on a scheduler that has a journal. Run by `deno task test interop`. */

import { assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { JournaledCluster } from "../support/clusters/journaled_cluster.ts";
import { TestProcess } from "../support/processes.ts";
import { pythonProgram, startDaskWorker } from "../support/python/python.ts";

const SCRIPT = fileURLToPath(new URL("journal.py", import.meta.url));

Deno.test("Python's fire_and_forget tasks and shared values survive a kill of the scheduler", async () => {
  await using cluster = await JournaledCluster.start("process");
  const { address, folder, certificates } = cluster;
  const startWorker = () => startDaskWorker(address, ["--nthreads=3", ...certificates.flags("worker")]);
  const run = (step: string) =>
    new TestProcess({ command: [pythonProgram(), SCRIPT, step, address, folder] });
  await using first = await startWorker();
  await using before = run("before");
  await before.line(/waiting/, { stream: "stdout" });

  await cluster.stopScheduler();
  cluster.touch("go");
  await cluster.startScheduler();
  assertEquals((await first.ended).code, 0, first.stderr);
  await before.ended;
  assertEquals(before.stdout, "6\n395\nwaiting\ncancelled\n", before.stderr);
  await using _second = await startWorker();
  await using after = run("after");
  await after.ended;
  assertEquals(after.stdout, "[1, 2, 3] plain {'b': 4}\n7\n395\n", after.stderr);
});
