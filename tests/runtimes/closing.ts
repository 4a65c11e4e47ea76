/** Closing a client on Node and Bun. Run by `deno task test runtimes`. */

import { assertEquals, assertMatch } from "@std/assert";
import { startCluster } from "../support/clusters/cluster.ts";
import { TestProcess } from "../support/processes.ts";
import { installedRuntimes } from "../support/runtimes/installed.ts";

for (const { name, program, folder } of installedRuntimes()) {
  Deno.test(`On ${name}, Ctrl-C while closing waits prints the program's exception and the interruption`, async () => {
    await using cluster = await startCluster({ nWorkers: 0, protocol: "tcp" });
    await Deno.writeTextFile(
      `${folder}/interrupted.mjs`,
      `import { Client } from "@dask/distributed";
      await using client = await Client.connect("${cluster.scheduler.address}");
      client.submit(() => 1);
      throw new RangeError(["no", "title"].join(" "));`,
    );
    await using process = new TestProcess({ command: [program, "interrupted.mjs"], cwd: folder });
    await process.line(/Closing waits/);
    process.kill("SIGINT");
    assertEquals((await process.ended).code, 1, process.stderr);
    assertMatch(process.stderr, /RangeError: no title/);
    assertMatch(process.stderr, /Ctrl-C interrupted closing, which cancelled 1 task/);
  });
}
