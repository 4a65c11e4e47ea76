/** The statements of TPC-H and TPC-DS against one DuckDB. `deno task query` runs one at any scale. */

import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { overrideLimits } from "../../../collections/table/graph/limits.ts";
import { gateSample } from "../../../tools/common/commit_sample.ts";
import { sharedCluster } from "../../support/clusters/shared_cluster.ts";
import { openDatabase, TINY } from "../../support/table/database.ts";
import { tpcBenchmark } from "../../support/table/tpc.ts";

/** A statement splits if its plan says neither, although all its tables count as large. */
const DOES_NOT_SPLIT = /runs as one task|read whole/;

/** `unsplit` has the queries that need not split. At least 90 of TPC-DS must. */
const BENCHMARKS = [
  { name: "tpch", title: "TPC-H", count: 22, unsplit: [] as number[] },
  { name: "tpcds", title: "TPC-DS", count: 99, unsplit: [6, 44, 49, 54, 58, 77] },
] as const;

/** Tests have a time limit, so each takes only this many queries. */
const PER_TEST = 25;

for (const { name, title, count, unsplit } of BENCHMARKS) {
  const chosen = gateSample(Array.from({ length: count }, (_, i) => i + 1), count);
  for (const [part, numbers] of Map.groupBy(chosen, (number) => Math.ceil(number / PER_TEST))) {
    Deno.test(`query splits ${title}, and gives DuckDB's results, part ${part}`, async (t) => {
      const { folder, queries } = await tpcBenchmark(name);
      assertEquals(queries.size, count);
      await using cluster = await sharedCluster();
      using database = await openDatabase(cluster.client, folder);
      for (const number of numbers) {
        await t.step(`query ${number}`, async () => {
          const statement = queries.get(number) as string;
          await database.compare(statement, {}, TINY);
          using _ = overrideLimits(TINY);
          const plan = await database.query(statement).explain();
          // The second also fails if `explain` gets other words.
          if (unsplit.every((other) => other !== number)) assertNotMatch(plan, DOES_NOT_SPLIT);
          else assertMatch(plan, DOES_NOT_SPLIT, `It splits now, so take it off the list:\n${plan}`);
        });
      }
    });
  }
}
