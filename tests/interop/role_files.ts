/** Python's Dask reads the configuration files that `dask certs` writes. Run by `deno task test interop`. */

import { assertEquals } from "@std/assert";
import { Scheduler } from "../../mod.ts";
import { runToEnd, TestProcess } from "../support/processes.ts";
import { pythonProgram } from "../support/python/python.ts";

const DASK = new URL("../../dask.ts", import.meta.url).href;

Deno.test("Python's worker and client need only their role's file from dask certs", async () => {
  await using stack = new AsyncDisposableStack();
  const folder = stack.adopt(await Deno.makeTempDir(), (path) => Deno.remove(path, { recursive: true }));
  const made = await runToEnd({ command: [Deno.execPath(), "run", "-A", DASK, "certs", folder] });
  assertEquals(made.code, 0, made.stderr);
  const config = `${folder}/scheduler.yaml`;
  const { address } = stack.use(await Scheduler.start({ host: "127.0.0.1", port: 0, config }));

  /** Returns the environment of a role. Its file gets the port that the scheduler was given. */
  const envOf = async (role: string) => {
    const path = `${folder}/${role}.yaml`;
    await Deno.writeTextFile(path, (await Deno.readTextFile(path)).replace("tls://127.0.0.1:8786", address));
    return { DASK_CONFIG: path };
  };
  const worker = stack.use(
    new TestProcess({
      command: [pythonProgram(), "-m", "dask", "worker", "--no-nanny", "--no-dashboard", "--nthreads=1"],
      env: await envOf("worker"),
      name: "dask worker",
    }),
  );
  await worker.line(/Registered to:\s+tls:/, { deadline: 120 });
  const program =
    "from distributed import Client\nwith Client() as c: print(c.scheduler.address, c.submit(abs, -2).result())";
  const { stdout, stderr } = await runToEnd({
    command: [pythonProgram(), "-c", program],
    env: await envOf("client"),
  });
  assertEquals(stdout, `${address} 2\n`, stderr);
});
