/** A sample of TPC-H and TPC-DS on a cluster, against one DuckDB. `../planner/tpc.ts` has all statements. */

import { gateSample } from "../../../tools/common/commit_sample.ts";
import { sharedCluster } from "../../support/clusters/shared_cluster.ts";
import { openDatabase, TINY } from "../../support/table/database.ts";
import { tpcBenchmark } from "../../support/table/tpc.ts";

const BENCHMARKS = [
  { name: "tpch", title: "TPC-H", count: 22 },
  { name: "tpcds", title: "TPC-DS", count: 99 },
] as const;

for (const { name, title, count } of BENCHMARKS) {
  for (const number of gateSample(Array.from({ length: count }, (_, i) => i + 1), 22)) {
    Deno.test(`query gives DuckDB's result for ${title} ${number} on a cluster`, async () => {
      const { folder, queries } = await tpcBenchmark(name);
      await using cluster = await sharedCluster();
      using database = await openDatabase(cluster.client, folder);
      await database.compare(queries.get(number) as string, {}, TINY);
    });
  }
}
