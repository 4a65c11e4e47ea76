/** A job's record has the rows and time of a Table's stages, under the names that `explain` gives. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { jobText } from "../../../cli/commands/job_text.ts";
import { loadCommOptions } from "../../../comm/core/options_from_config.ts";
import { ConnectionPool } from "../../../comm/rpc/pool.ts";
import type { Security } from "../../../mod.ts";
import { SCHEDULER_OPERATIONS } from "../../../protocol/messages/requests/scheduler_operations.ts";
import { query, readCsv } from "../../../table.ts";
import { overrideLimits } from "../../../collections/table/graph/limits.ts";
import { startCluster } from "../../support/clusters/cluster.ts";
import { Folder } from "../../support/files/files.ts";

Deno.test("The record of a job counts the stages of its Tables", async (t) => {
  await using cluster = await startCluster();
  await using pool = new ConnectionPool(await loadCommOptions(cluster.security as Security, "client"));
  const recordOf = (job: string) =>
    pool.call(cluster.scheduler.address, SCHEDULER_OPERATIONS.get_job, { job });
  const rowsOf = async (job: string) =>
    Object.fromEntries((await recordOf(job)).steps.map(({ name, done }) => [name, done]));
  using folder = new Folder();
  const lines = (count: number) => Array.from({ length: count }, (_, i) => `${i},${i % 10}\n`).join("");
  const [large, small] = [
    folder.file("a.csv", `id,k\n${lines(4000)}`),
    folder.file("b.csv", `k,j\n${lines(10)}`),
  ];

  await t.step("with the rows that each stage gives, in all its partitions", async () => {
    using _ = overrideLimits({ partitions: 4, broadcastBytes: 1000, partitionBytes: 1000 });
    await using client = await cluster.connect({ name: "join" });
    const table = query(client, "select id from a join b using (k) where j < 3 order by id", {
      a: readCsv(client, large, { blockSize: 4000 }),
      b: readCsv(client, small),
    });
    const plan = await table.explain();
    await table.writeParquet(`${folder.path}/out`);
    const rows = await rowsOf("join");
    for (const name of Object.keys(rows)) {
      assert(plan.includes(name.split(":")[0] ?? "?"), `${name}\n${plan}`);
    }
    assertMatch(plan, /#2 readCsv \S+b\.csv/);
    assertEquals([rows["#2 readCsv: store"], rows["#4 sort: shuffle"]], [3, 1200]);
    assertMatch(jobText(await recordOf("join"), 0), /^#\d sort: write +1,200 +0 +[\d.]+ m?s /m);
  });

  await t.step("with their time, also without rows, and apart for each query", async () => {
    await using client = await cluster.connect({ name: "several" });
    const slow = query(client, "from range(1) where sleep_ms(300) is not null");
    const other = query(client, "from range(7)");
    await slow.toArray();
    await other.toArray();
    await other.writeCsv(`${folder.path}/one.csv`, { singleFile: true });
    await other.toArray();
    assertEquals(Object.entries(await rowsOf("several")).slice(-3), [
      ["#1 select: rows", 0],
      ["#1 select: rows (query 2)", 14],
      ["#1 select: write (query 2)", 7],
    ]);
    const { steps: [first] } = await recordOf("several");
    assert(first !== undefined && first.seconds >= 0.29, JSON.stringify(first));
  });
});
