/** Statements against one DuckDB, while a worker is killed in the middle of each. */

import { type Limits, overrideLimits } from "../../../collections/table/graph/limits.ts";
import { workerPlugin } from "../../../mod.ts";
import { gateSample, sampleOf } from "../../../tools/common/commit_sample.ts";
import { type DyingWorkers, startDyingWorkers } from "../../support/clusters/dying_workers.ts";
import { AWKWARD_STATEMENTS } from "../../support/table/awkward_statements.ts";
import { writeAwkwardTables } from "../../support/table/awkward_tables.ts";
import { openDatabase, TINY } from "../../support/table/database.ts";
import { randomCases } from "../../support/table/random_cases.ts";
import { expectedOf } from "../../support/table/statement_results.ts";
import { tpcBenchmark } from "../../support/table/tpc.ts";

/** TPC's facts are large with these, and most dimensions small once they are filtered. */
const MIXED = { broadcastBytes: 20_000, partitions: 3 };

/** Tests have a time limit, so each takes only this many statements. */
const PER_TEST = 25;

/** Returns the folder of the tables, a statement and its limits. It may write into `empty`. */
type Case = (empty: string) => Promise<[folder: string, statement: string, limits: Partial<Limits>]>;

const ofTpc = (name: "tpch" | "tpcds", count: number) =>
  Array.from({ length: count }, (_, i): [string, Case] => [`${name} ${i + 1}`, async () => {
    const { folder, queries } = await tpcBenchmark(name);
    return [folder, queries.get(i + 1) as string, MIXED];
  }]);
const onAwkwardTables = (statement: string, limits = TINY, seed = 0): Case => async (empty) => {
  await writeAwkwardTables(empty, seed);
  return [empty, statement, limits];
};

const CASES: [string, Case][] = [
  ...ofTpc("tpch", 22),
  ...ofTpc("tpcds", 99),
  ...sampleOf(await randomCases(), 10, 0).map(({ name, statement, limits, seed }): [string, Case] => [
    `random statement ${name}`,
    onAwkwardTables(statement, limits, seed),
  ]),
  ...["volatile functions, samples and recursion", "the current time"]
    .flatMap((feature) => AWKWARD_STATEMENTS[feature] as string[])
    .map((statement): [string, Case] => [statement, onAwkwardTables(statement)]),
];

/**
 * Runs `job` once to count its tasks, and again to kill a worker at the moment that it finishes one of them.
 *
 * @param when Which task: above 0 for the first, and 1 for the last.
 */
async function runWithDeath({ client, withDeath }: DyingWorkers, when: number, job: () => Promise<void>) {
  const before = (await client.getTaskStream()).length;
  await job();
  const tasks = (await client.getTaskStream()).length - before;
  await withDeath(Math.ceil(when * tasks), async (tick) => {
    const plugin = workerPlugin("death", () => ({
      transition: (_key, start, finish) => void (start === "executing" && finish === "memory" && tick()),
    }));
    await client.registerPlugin(plugin);
    await job().finally(() => client.unregisterPlugin(plugin));
  });
}

const chosen = gateSample([...CASES.entries()], CASES.length);
for (const [part, cases] of Map.groupBy(chosen, ([i]) => 1 + Math.floor(i / PER_TEST))) {
  Deno.test(`query gives DuckDB's result if a worker is killed, part ${part}`, async (t) => {
    await using cluster = await startDyingWorkers();
    for (const [i, [name, prepare]] of cases) {
      await t.step(name, async () => {
        const [folder, statement, limits] = await prepare(`${cluster.folder.path}/${i}`);
        using database = await openDatabase(cluster.client, folder);
        using _ = overrideLimits(limits);
        const expected = await expectedOf(database.reference, statement);
        await runWithDeath(cluster, (i % 4 + 2) / 5.5, () => expected.assertRows(database.query(statement)));
      });
    }
  });
}
