/** The statements of TPC-H and TPC-DS against one DuckDB. `deno task query` runs one at any scale. */

import { assertEquals } from "@std/assert";
import { overrideLimits } from "../../table/limits.ts";
import { gateSample } from "../../tools/common/commit_sample.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { startDyingWorkers } from "../support/clusters/dying_workers.ts";
import { openDatabase, runWithDeath, TINY } from "../support/table/database.ts";
import { expectedOf } from "../support/table/statement_results.ts";
import { tpcBenchmark } from "../support/table/tpc.ts";

/** The facts are large with these, and most dimensions small once they are filtered. */
const MIXED = { broadcastBytes: 20_000, partitions: 3 };

const BENCHMARKS = [
  { name: "tpch", title: "TPC-H", count: 22, oneIn: 7 },
  { name: "tpcds", title: "TPC-DS", count: 99, oneIn: 20 },
] as const;

for (const { name, title, count, oneIn } of BENCHMARKS) {
  Deno.test(`query gives DuckDB's results for ${title}`, async (t) => {
    const { folder, queries } = await tpcBenchmark(name);
    assertEquals(queries.size, count);
    await using cluster = await startCluster();
    using database = await openDatabase(cluster.client, folder);
    for (const [number, statement] of gateSample([...queries], oneIn)) {
      await t.step(`query ${number}`, async () => void await database.compare(statement, {}, TINY));
    }
  });

  Deno.test(`query gives DuckDB's results for ${title} if a worker is killed`, async (t) => {
    const { folder, queries } = await tpcBenchmark(name);
    await using cluster = await startDyingWorkers();
    using database = await openDatabase(cluster.client, folder);
    using _ = overrideLimits(MIXED);
    for (const [number, statement] of gateSample([...queries], count)) {
      await t.step(`query ${number}`, async () => {
        const expected = await expectedOf(database.reference, statement);
        const when = (number % 4 + 2) / 5;
        await runWithDeath(cluster, when, () => expected.assertRows(database.query(statement)));
      });
    }
  });
}
