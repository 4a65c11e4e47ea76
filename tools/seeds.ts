/**
 * Simulates the seeds that `deno task test` leaves out: `deno task test:seeds [--minutes N]`.
 *
 * @module
 */

import { constants, setPriority } from "node:os";
import { wholeNumber } from "../cli/flags.ts";
import { SimulationFailure } from "../simulation/world/world.ts";
import { SERIES, type Series, USUAL } from "../testing/simulation/seeds.ts";
import { runSimulation } from "../testing/simulation/simulation.ts";
import { toolFlags } from "./flags.ts";
import { say } from "./run.ts";
import { closingLine, type Counts, none } from "./summary.ts";

/** Runs the rest of a series while there is time. Returns how it counts, and why. */
export async function runRest(
  { options, tested, last }: Series,
  hasTime: () => boolean,
): Promise<readonly [keyof Counts, string]> {
  for (let seed = tested + 1; seed <= last; seed++) {
    if (!hasTime()) return ["skipped", `no time for the seeds ${seed} to ${last}`];
    try {
      await runSimulation({ ...options, seed });
    } catch (error) {
      if (error instanceof SimulationFailure) return ["failed", error.message];
      throw error;
    }
  }
  return ["passed", `seeds ${tested + 1} to ${last}`];
}

if (import.meta.main) {
  const { text } = toolFlags(Deno.args, {
    minutes: { type: "string", value: "N", help: "Skip what has not begun by then [no limit]" },
  });
  const minutes = text["minutes"] === undefined ? Infinity : wholeNumber("minutes", text["minutes"], 0, 1e6);
  // Beside other tests this thread gets only the time that they leave. Not by `nice`: while Deno loads
  // modules, it holds locks of caches that they need.
  setPriority(constants.priority.PRIORITY_LOW);
  const counts = { ...none };
  const failures: string[] = [];
  for (const series of [...SERIES, USUAL]) {
    const [result, why] = await runRest(series, () => performance.now() < minutes * 60_000);
    say(`Simulation finds nothing wrong ${series.what} ... ${result}: ${why}`);
    counts[result]++;
    if (result === "failed") failures.push(...why.split("\nLast events:", 1));
  }
  for (const failure of failures) say(failure); // once more, as CI repeats the last lines
  say(`\n${closingLine(counts)}`);
  Deno.exitCode = counts.failed === 0 ? 0 : 1;
}
