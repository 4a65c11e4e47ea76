/**
 * Python libraries that run on Dask, with this scheduler, over mutual TLS. Run by `deno task test interop`.
 */

import { assertEquals } from "@std/assert";
import { Scheduler } from "../../mod.ts";
import { runToEnd } from "../support/processes.ts";
import { CertificateFolder, pythonProgram, startDaskWorker } from "../support/python/python.ts";

Deno.test("dask.array, dask.bag, dask.dataframe, joblib and scikit-learn run on this scheduler over mutual TLS", async () => {
  await using stack = new AsyncDisposableStack();
  const certificates = stack.use(await CertificateFolder.temporary());
  const { security, flags } = certificates;
  const { address } = stack.use(await Scheduler.start({ host: "127.0.0.1", port: 0, security }));
  const workers = Array.from({ length: 2 }, () => startDaskWorker(address, ["--nthreads", "1", ...flags]));
  for (const worker of await Promise.all(workers)) stack.use(worker);
  const program = new URL("libraries.py", import.meta.url).pathname;
  const { code, stdout, stderr } = await runToEnd({
    command: [pythonProgram(), program, address, `${certificates}`],
  });
  assertEquals(code, 0, stderr);
  assertEquals(JSON.parse(stdout), {
    array: [1000, 499.5, [100, 10]],
    bag: { 0: 20, 1: 20, 2: 20, 3: 20, 4: 20 },
    groups: [[0, 34], [1, 33], [2, 33]],
    dataframe: [48, 49, 50, 51],
    distinct: 100,
    sorted: [99, 98],
    merge: [100, 4950],
    shared: Array(7).fill(true),
    few_copies: true,
    large: Array(5).fill(true),
    not_sent_back: true,
    hidden: Array(4).fill(true),
    joblib: 40425,
    search: { C: 1, kernel: "linear" },
  });
});
