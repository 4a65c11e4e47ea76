/** Every statement of TPC-H and TPC-DS against one DuckDB. `deno task query` runs one at any scale. */

import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { TINY } from "../../support/table/database.ts";
import { openPlanner } from "../../support/table/planner.ts";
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
  for (let first = 1; first <= count; first += PER_TEST) {
    const last = Math.min(first + PER_TEST - 1, count);
    Deno.test(`The planner splits ${title} ${first} to ${last}, and gives DuckDB's results`, async (t) => {
      const { folder, queries } = await tpcBenchmark(name);
      assertEquals(queries.size, count);
      await using planner = await openPlanner(folder);
      for (let number = first; number <= last; number++) {
        await t.step(`query ${number}`, async () => {
          const plan = await planner.compare(queries.get(number) as string, TINY);
          // The second also fails if `explain` gets other words.
          if (unsplit.every((other) => other !== number)) assertNotMatch(plan, DOES_NOT_SPLIT);
          else assertMatch(plan, DOES_NOT_SPLIT, `It splits now, so take it off the list:\n${plan}`);
        });
      }
    });
  }
}
