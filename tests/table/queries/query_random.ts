/** Compares random statements on awkward values with one DuckDB. `random_cases.ts` says how to get others. */

import { gateSample } from "../../../tools/common/commit_sample.ts";
import { sharedCluster } from "../../support/clusters/shared_cluster.ts";
import { Folder } from "../../support/files/files.ts";
import { writeAwkwardTables } from "../../support/table/awkward_tables.ts";
import { openDatabase } from "../../support/table/database.ts";
import { randomCases } from "../../support/table/random_cases.ts";

Deno.test("query gives what one DuckDB gives, for random statements", async (t) => {
  const cases = await randomCases();
  using folder = new Folder();
  await writeAwkwardTables(folder.path, cases[0]?.seed);
  await using cluster = await sharedCluster();
  using database = await openDatabase(cluster.client, folder.path);
  for (const { name, statement, limits } of gateSample(cases, 60)) {
    await t.step(name, async () => void await database.compare(statement, {}, limits));
  }
});
