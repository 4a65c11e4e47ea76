/** The statements of TPC-H and TPC-DS against one DuckDB. `deno task query` runs one at any scale. */

import { assertEquals } from "@std/assert";
import { gateSample } from "../../tools/common/commit_sample.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { openDatabase, TINY } from "../support/table/database.ts";
import { tpcBenchmark } from "../support/table/tpc.ts";

const BENCHMARKS = [
  { name: "tpch", title: "TPC-H", count: 22, oneIn: 22 },
  { name: "tpcds", title: "TPC-DS", count: 99, oneIn: 50 },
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
}
