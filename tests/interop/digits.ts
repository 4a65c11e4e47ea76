/** A Bag copies the times and decimals of pyarrow with all their digits. Run by `deno task test interop`. */

import { assertEquals, assertRejects } from "@std/assert";
import { fileURLToPath } from "node:url";
import { readParquet } from "../../bag.ts";
import { installDuckDb } from "../../tools/setup/duckdb.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { Folder } from "../support/files/files.ts";
import { runToEnd } from "../support/processes.ts";
import { pythonProgram } from "../support/python/python.ts";

async function python(...args: string[]) {
  const script = fileURLToPath(new URL("digits.py", import.meta.url));
  const env = { PYTHONPATH: await installDuckDb(pythonProgram()) };
  const { code, stderr } = await runToEnd({ command: [pythonProgram(), script, ...args], env });
  assertEquals(code, 0, stderr);
}

Deno.test("readParquet and writeParquet keep every digit of pyarrow's times and decimals", async () => {
  using folder = new Folder();
  await using cluster = await startCluster();
  const [copy, original] = [`${folder.path}/rows`, `${folder.path}/rows.parquet`];
  await python("write", original);
  await assertRejects(() => readParquet(cluster.client, original).writeParquet(copy), Error, '"instant(us)"');
  const columns = {
    id: "int32?",
    us: "instant(us)?",
    ns: "instant(ns)?",
    clock: "time(us)?",
    fine: "time(ns)?",
    amount: "decimal(38,18)?",
  } as const;
  const rows = readParquet(cluster.client, original, { columns }).repartition(3);
  const { files } = await rows.sortBy(({ ns }) => ns, { descending: true }).writeParquet(copy, { columns });
  assertEquals(files.length, 3);
  await python("check", copy);
});
