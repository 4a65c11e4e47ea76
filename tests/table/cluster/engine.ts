/** The settings of the DuckDB in each thread. */

import { assert, assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { loadDuckDb } from "../../../collections/table/tasks/engine/duckdb.ts";
import { SETTINGS } from "../../../collections/table/tasks/engine/session.ts";
import { fromRows } from "../../../table.ts";
import { startCluster } from "../../support/clusters/cluster.ts";
import { Folder } from "../../support/files/files.ts";
import { runToEnd } from "../../support/processes.ts";

const moduleUrl = (path: string) => import.meta.resolve(`../../../${path}`);

Deno.test({
  name: "The threads of a Table do not grow with the cores of the machine",
  ignore: Deno.build.os !== "linux",
  async fn() {
    using folder = new Folder();
    const program = folder.file(
      "main.js",
      `import { LocalCluster } from "${moduleUrl("mod.ts")}";
      import { from } from "${moduleUrl("bag.ts")}";
      import { fromBag } from "${moduleUrl("table.ts")}";
      await using cluster = await LocalCluster.start({ nWorkers: 1, threadsPerWorker: 1, processes: false });
      await using client = await cluster.connectClient();
      const threads = () => [...Deno.readDirSync("/proc/self/task")].length;
      const before = threads();
      await fromBag(from(client, [{ n: 1 }]), { n: "number" }).count();
      console.log(String(threads() - before));`,
    );
    const { code, stdout, stderr } = await runToEnd({
      command: [
        Deno.execPath(),
        "run",
        "-A",
        "--no-lock",
        "--config",
        fileURLToPath(moduleUrl("deno.json")),
        program,
      ],
      // DuckDB takes this for the number of cores, and would start 256 threads.
      env: { SLURM_CPUS_ON_NODE: "64" },
    });
    assertEquals(code, 0, stderr);
    assert(Number.parseInt(stdout) < 64, `The job has added ${stdout} threads`); // Deno's own pools grow too
  },
});

Deno.test("The DuckDB of a Table casts the value of a CSV field, and not its text", async () => {
  using folder = new Folder();
  const path = folder.file("a.csv", "id,x\n007,2.5\n");
  using cleanup = new DisposableStack();
  const duckdb = await loadDuckDb();
  const instance = cleanup.adopt(
    await duckdb.DuckDBInstance.create(":memory:", SETTINGS),
    (it) => it.closeSync(),
  );
  const connection = cleanup.adopt(await instance.connect(), (it) => it.closeSync());
  using result = await connection.run(
    `select id::varchar, x::integer from read_csv('${path}', columns = {id: 'BIGINT', x: 'DOUBLE'})`,
  );
  assertEquals(await result.getRows(), [["7", 2]]);
});

Deno.test("Programs take turns in a thread that has loaded DuckDB, until a function adds a global", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  await cluster.addWorker({ nthreads: 1 });
  const [ann, bob] = [cluster.client, await cluster.connect()];
  const thread = async () => (await import("node:worker_threads")).threadId;
  const first = await ann.submit(thread).result();
  assertEquals(await fromRows(ann, [{ n: 1 }]).count(), 1);
  assertEquals(await bob.submit(thread).result(), first);
  for (const [client, name] of [[ann, "ann"], [bob, "bob"]] as const) {
    const remember = (given: string) => (globalThis as { db?: string }).db ??= given;
    const table = fromRows(client, [{ name }]).derive("db", "string", ["name"], remember);
    assertEquals(await table.toArray(), [{ name, db: name }]);
  }
});
