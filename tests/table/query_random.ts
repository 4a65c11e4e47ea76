/**
 * Compares random statements on awkward values with one DuckDB. `TABLE_SEED` chooses other statements and
 * values, and `TABLE_RUNS` their number. A step's name has the flags for `deno task query`.
 */

import * as fc from "fast-check";
import { overrideLimits } from "../../table/limits.ts";
import { gateSample, sampleOf } from "../../tools/common/commit_sample.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { startDyingWorkers } from "../support/clusters/dying_workers.ts";
import { Folder } from "../support/files/files.ts";
import { writeAwkwardTables } from "../support/table/awkward_tables.ts";
import { openDatabase, runWithDeath } from "../support/table/database.ts";
import { randomStatement } from "../support/table/random_statements.ts";
import { expectedOf } from "../support/table/statement_results.ts";

const seed = Number(Deno.env.get("TABLE_SEED") ?? 0);
const numRuns = Number(Deno.env.get("TABLE_RUNS") ?? 300);

const draws = await fc.sample(
  fc.noBias(fc.record({
    choices: fc.array(fc.nat(), { minLength: 1000, maxLength: 1000 }),
    broadcastBytes: fc.constantFrom(0, 64, 200, 600),
    partitions: fc.constantFrom(2, 3, 5),
    death: fc.constantFrom(0.4, 0.6, 0.8, 1),
  })),
  { seed, numRuns },
);
const CASES = draws.map(({ choices, death, ...limits }, i) => ({
  name: `${i}: --seed ${seed} --broadcast ${limits.broadcastBytes} --partitions ${limits.partitions}`,
  statement: randomStatement((count) => (choices.pop() ?? 0) % count),
  limits,
  death,
}));

Deno.test("query gives what one DuckDB gives, for random statements", async (t) => {
  using folder = new Folder();
  await writeAwkwardTables(folder.path, seed);
  await using cluster = await startCluster();
  using database = await openDatabase(cluster.client, folder.path);
  for (const { name, statement, limits } of gateSample(CASES, 20)) {
    await t.step(name, async () => void await database.compare(statement, {}, limits));
  }
});

Deno.test("query gives what one DuckDB gives, for random statements with a worker killed", async (t) => {
  await using cluster = await startDyingWorkers();
  await writeAwkwardTables(cluster.folder.path, seed);
  using database = await openDatabase(cluster.client, cluster.folder.path);
  for (const { name, statement, limits, death } of gateSample(sampleOf(CASES, 10, 0), 30)) {
    await t.step(name, async () => {
      using _ = overrideLimits(limits);
      const expected = await expectedOf(database.reference, statement);
      await runWithDeath(cluster, death, () => expected.assertRows(database.query(statement)));
    });
  }
});
