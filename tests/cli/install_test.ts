/** `deno task install`, which installs the `dask` command from a clone. */

import { assertEquals, assertStringIncludes } from "@std/assert";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { Client } from "../../mod.ts";
import { root } from "../../tools/common/package.ts";
import { runToEnd, TestProcess } from "../support/processes.ts";

Deno.test("The installed command runs a cluster from another folder", async () => {
  const cwd = await Deno.makeTempDir();
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => Deno.remove(cwd, { recursive: true }));
  const env = { DENO_INSTALL_ROOT: cwd, PATH: `${dirname(Deno.execPath())}:${Deno.env.get("PATH")}` };
  const command = [Deno.execPath(), "task", "install", "--name", "jsdask"] as const;
  const installed = await runToEnd({ command, cwd: fileURLToPath(root), env });
  assertEquals(installed.code, 0, installed.stderr);

  const dask = (...args: string[]) => ({ command: [`${cwd}/bin/jsdask`, ...args] as const, cwd, env });
  const made = await runToEnd(dask("certs", "certs"));
  assertStringIncludes(made.stdout, "jsdask worker --config certs/worker.yaml", made.stderr);
  assertEquals(made.stderr, "");
  await using scheduler = new TestProcess(
    dask("scheduler", "--config", "certs/scheduler.yaml", "--host", "127.0.0.1", "--port", "0"),
  );
  const [, address = ""] = await scheduler.line(/Scheduler at:\s+(tls:\S+)/, { deadline: 120 });
  await using _worker = new TestProcess(
    dask("worker", address, "--config", "certs/worker.yaml", "--nthreads=1"),
  );
  await using client = await Client.connect(address, { config: `${cwd}/certs/client.yaml` });
  assertEquals(await client.submit((x: number) => x + 1, 41).result({ timeout: "2m" }), 42);
});
