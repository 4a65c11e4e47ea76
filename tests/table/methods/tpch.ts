/** TPC-H, written with methods, against one DuckDB. `TPCH_SCALE=1` runs it at the benchmark's own scale. */

import { assert } from "@std/assert";
import { gateSample } from "../../../tools/common/commit_sample.ts";
import { sharedCluster } from "../../support/clusters/shared_cluster.ts";
import { Folder } from "../../support/files/files.ts";
import { assertSameAs, openReference } from "../../support/table/reference.ts";
import { viewTpch, writeTpch } from "../../support/table/tpch_data.ts";
import { TPCH_SQL } from "../../support/table/tpch_sql.ts";
import { readTpch, TPCH_QUERIES } from "../../support/table/tpch_tables.ts";

Deno.test("A Table gives DuckDB's results for TPC-H", async (t) => {
  using folder = new Folder();
  using reference = await openReference();
  await writeTpch(folder.path, Number(Deno.env.get("TPCH_SCALE") ?? 0.02), 3);
  await viewTpch(folder.path, reference);
  await using cluster = await sharedCluster();
  for (const number of gateSample(Array.from({ length: 22 }, (_, i) => i + 1), 4)) {
    await t.step(`query ${number}`, async () => {
      const query = TPCH_SQL[number] ?? "";
      const [first = {}] = await reference.rows(query);
      assert(Object.values(first).some((value) => value !== null), "The query has no result at this scale");
      const table = await TPCH_QUERIES[number]?.(readTpch(cluster.client, folder.path));
      assert(table !== undefined);
      await assertSameAs(table, reference, query, { isOrdered: true });
    });
  }
});
