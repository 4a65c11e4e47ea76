/** Compares statements with one DuckDB, without a cluster: see `local_stages.ts`. */

import { assertEquals } from "@std/assert";
import { Job } from "../../../collections/common/job.ts";
import { currentLimits, type Limits, overrideLimits } from "../../../collections/table/graph/limits.ts";
import { explanationOf } from "../../../collections/table/output/explanation.ts";
import { checkQuery } from "../../../collections/table/planning/plans.ts";
import { planOf } from "../../../collections/table/table.ts";
import { TestCluster } from "../../../testing.ts";
import { Folder } from "../files/files.ts";
import { openDatabase } from "./database.ts";
import { openLocalEngine } from "./local_stages.ts";
import { comparableItems, expectedOf } from "./statement_results.ts";

/** The tables of a folder, for the planner and in the reference. */
export interface Planner extends AsyncDisposable {
  /**
   * Asserts that a statement gives the reference's columns and rows, with the default limits and with
   * `limits`. Returns the text of `explain` for the latter.
   */
  compare(statement: string, limits: Partial<Limits>): Promise<string>;
}

/** Opens each folder in `folder` as the table of its name. */
export async function openPlanner(folder: string): Promise<Planner> {
  await using stack = new AsyncDisposableStack();
  // A Table needs a client. This one lists files and plans in the test's own thread.
  const { client } = stack.use(await TestCluster.start({ nWorkers: 1 }));
  const database = stack.use(await openDatabase(client, folder));
  const engine = stack.use(await openLocalEngine(stack.use(new Folder()).path));
  const job = stack.use(new Job(client, {})); // one for all statements, so that files are listed once
  const owned = stack.move();
  return {
    async compare(statement, limits) {
      const defaults = currentLimits();
      using _ = overrideLimits(limits);
      const expected = await expectedOf(database.reference, statement);
      const query = await checkQuery(job, planOf(database.query(statement)), "query", { kind: "table" });
      assertEquals<unknown>(
        query.steps.at(-1)?.schema.map(({ name, type }) => [name, type]),
        expected.columns,
      );
      for (const each of [defaults, query.stages.limits]) {
        await expected.assertComparable(await engine.rows(query, each, comparableItems(expected.columns)));
      }
      return explanationOf(query);
    },
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}
