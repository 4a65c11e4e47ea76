/**
 * Simulates the seeds that the suite `integration` leaves out: `deno task test seeds [--minutes N]`. First
 * come a few seeds that are derived from the hash of the current commit, whatever the time limit is. Then
 * come the extra seeds of each series, while there is time.
 */

import { constants, setPriority } from "node:os";
import { wholeNumber } from "../../cli/flags/flags.ts";
import { SimulationFailure } from "../../testing/world/simulation_loop.ts";
import { SERIES, type Series, USUAL } from "../../tests/support/simulation/seeds.ts";
import { repeatCommand, runSimulation } from "../../tests/support/simulation/simulation.ts";
import { commitSeed } from "../common/commit_sample.ts";
import { toolFlags } from "../common/flags.ts";
import { printLine } from "../common/run.ts";
import { closingLine, type Counts, none, skipLine } from "../common/summary.ts";

/** Number of seeds of each series that are derived from the commit. */
const COMMIT_SEEDS = 3;

/** Runs one seed of a series. Returns the message of its failure, or undefined if it passes. */
async function failureOf({ options }: Series, seed: number): Promise<string | undefined> {
  try {
    await runSimulation({ ...options, seed });
    return undefined;
  } catch (error) {
    if (error instanceof SimulationFailure) return error.message;
    throw error;
  }
}

/** Runs the extra seeds of a series while `hasTime` returns true. Returns the result and a message. */
export async function runRest(
  series: Series,
  hasTime: () => boolean,
): Promise<readonly [keyof Counts, string]> {
  const { tested, last } = series;
  for (let seed = tested + 1; seed <= last; seed++) {
    if (!hasTime()) return ["skipped", `no time for the seeds ${seed} to ${last}`];
    const failure = await failureOf(series, seed);
    if (failure !== undefined) return ["failed", failure];
  }
  return ["passed", `seeds ${tested + 1} to ${last}`];
}

if (import.meta.main) {
  const { text } = toolFlags(Deno.args, {
    minutes: {
      type: "string",
      value: "N",
      help: "Skip the extra seeds that have not begun by then [no limit]",
    },
  });
  const minutes = text["minutes"] === undefined ? Infinity : wholeNumber("minutes", text["minutes"], 0, 1e6);
  const counts = { ...none };
  const failures: string[] = [];
  const report = (name: string, result: keyof Counts, why: string): void => {
    printLine(result === "skipped" ? skipLine(name, why) : `${name} ... ${result}: ${why}`);
    counts[result]++;
    if (result === "failed") failures.push(...why.split("\nLast events:", 1));
  };
  const all = [...SERIES, USUAL];
  const first = await commitSeed();
  for (let seed = first; seed < first + COMMIT_SEEDS; seed++) {
    for (const series of all) {
      const failure = await failureOf(series, seed);
      const why = failure ?? repeatCommand({ ...series.options, seed });
      report(`seed of this commit ${series.what}`, failure === undefined ? "passed" : "failed", why);
    }
  }
  // Lower the priority, so that the extra seeds use only idle CPU time. Starting with `nice` would not do:
  // while Deno loads modules, it holds cache locks that the other tests need.
  setPriority(constants.priority.PRIORITY_LOW);
  for (const series of all) {
    report(
      `extra seeds ${series.what}`,
      ...await runRest(series, () => performance.now() < minutes * 60_000),
    );
  }
  for (const failure of failures) printLine(failure); // repeated, because CI shows the last lines
  printLine(`\n${closingLine(counts)}`);
  if (counts.failed > 0) Deno.exit(1); // the roles of a failed run are not closed, and keep the process alive
}
