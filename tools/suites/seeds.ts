/**
 * Simulates the seeds that the suite `integration` leaves out: `deno task test seeds`. First come a few seeds
 * that are derived from the hash of the current commit, then the extra seeds of each series.
 */

import { SimulationFailure } from "../../testing/world/world.ts";
import { SERIES, type Series, USUAL } from "../../tests/support/simulation/seeds.ts";
import { repeatCommand, runSimulation } from "../../tests/support/simulation/simulation.ts";
import { commitSeed } from "../common/commit_sample.ts";
import { toolFlags } from "../common/flags.ts";
import { printLine } from "../common/run.ts";
import { closingLine, none } from "../common/summary.ts";

/** Number of seeds of each series that are derived from the commit. */
const COMMIT_SEEDS = 3;

/** Runs seeds of a series until one fails. Returns the message of that failure, if there is one. */
export async function firstFailure(
  { options }: Series,
  seeds: readonly number[],
): Promise<string | undefined> {
  try {
    for (const seed of seeds) await runSimulation({ ...options, seed });
    return undefined;
  } catch (error) {
    if (error instanceof SimulationFailure) return error.message;
    throw error;
  }
}

if (import.meta.main) {
  toolFlags(Deno.args, {});
  const counts = { ...none };
  const failures: string[] = [];
  const check = async (name: string, series: Series, seeds: readonly number[], summary: string) => {
    const failure = await firstFailure(series, seeds);
    const result = failure === undefined ? "passed" : "failed";
    printLine(`${name} ${series.what} ... ${result}: ${failure ?? summary}`);
    counts[result]++;
    if (failure !== undefined) failures.push(...failure.split("\nLast events:", 1));
  };
  const all = [...SERIES, USUAL];
  const first = await commitSeed();
  for (let seed = first; seed < first + COMMIT_SEEDS; seed++) {
    for (const series of all) {
      await check("seed of this commit", series, [seed], repeatCommand({ ...series.options, seed }));
    }
  }
  for (const series of all) {
    const { tested, last } = series;
    const seeds = Array.from({ length: last - tested }, (_, i) => tested + 1 + i);
    await check("extra seeds", series, seeds, `the seeds ${tested + 1} to ${last}`);
  }
  for (const failure of failures) printLine(failure); // repeated, because CI shows the last lines
  printLine(`\n${closingLine(counts)}`);
  if (counts.failed > 0) Deno.exit(1); // the roles of a failed run are not closed, and keep the process alive
}
