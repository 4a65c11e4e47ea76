/** The README's example of a Bag: on a local cluster, and on a worker with the package from a registry. */

import { assertEquals, assertRejects } from "@std/assert";
import { fileURLToPath } from "node:url";
import { FunctionLoadError } from "../../worker/executor/guest/functions/function_load_error.ts";
import { importCollectionFunction } from "../../worker/executor/guest/functions/package_functions.ts";
import { ProcessCluster } from "../support/clusters/process_cluster.ts";
import { blocksOf, checkOutput } from "../support/docs/markdown.ts";
import { rolePermissions, runToEnd, TestProcess } from "../support/processes.ts";
import { checkoutPackages } from "../../tools/release/jsr_package.ts";
import { startRegistry } from "../support/servers/jsr_registry.ts";

const readme = await Deno.readTextFile(new URL("../../README.md", import.meta.url));
const example = blocksOf(readme).find(({ text }) => text.startsWith("// sales.ts"))?.text ?? "";
const deno = [Deno.execPath(), "run", ...rolePermissions] as const;

Deno.test("README.md's Bag runs on a local cluster, and on a TLS cluster whose worker is from a registry", async () => {
  await using cluster = await ProcessCluster.start(0);
  const { address, certificates } = cluster;
  const cwd = certificates.folder;
  await Deno.mkdir(`${cwd}/sales`);
  await Deno.writeTextFile(`${cwd}/sales/1.csv`, "day,city,amount\n1,Oslo,10\n1,Lima,-3\n");
  await Deno.writeTextFile(`${cwd}/sales/2.csv`, "day,city,amount\n2,Oslo,2.5\n2,Lima,7\n");
  const run = async (program: string) => {
    await Deno.writeTextFile(`${cwd}/sales.ts`, program);
    const config = fileURLToPath(new URL("../../deno.json", import.meta.url));
    const { code, stdout, stderr } = await runToEnd({
      command: [...deno, "--config", config, "sales.ts"],
      cwd,
    });
    assertEquals(code, 0, stderr);
    checkOutput(stdout, example, stderr);
  };
  await run(example);

  await using registry = await startRegistry(await checkoutPackages());
  await using worker = new TestProcess({
    command: [
      ...deno,
      "jsr:@dask/distributed/worker",
      address,
      "--nthreads=1",
      ...certificates.flags("worker"),
    ],
    env: { JSR_URL: registry.url, DENO_DIR: `${cwd}/cache`, DENO_NO_UPDATE_CHECK: "1" },
    cwd,
  });
  await worker.line(/Registered to:\s+tls:/);
  const security = JSON.stringify(certificates.security);
  await run(example.replace("Client.connect()", `Client.connect("${address}", { security: ${security} })`));
  assertEquals(registry.requests.filter((path) => path.endsWith("/bag/tasks/tasks.ts")).length, 1);
});

Deno.test("importCollectionFunction refuses the tasks of another minor release", async () => {
  const body = { kind: "bag", version: "0.0.1", export: "runPass" };
  await assertRejects(() => importCollectionFunction(body), FunctionLoadError, "submit it again");
});
