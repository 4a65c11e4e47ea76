import { assert, assertMatch } from "@std/assert";
import { runSimulation } from "../support/simulation/simulation.ts";
import { SimulationFailure } from "../../testing/world/world.ts";
import { gateSample } from "../../tools/common/commit_sample.ts";
import { PLANTED_BREAKS } from "../support/simulation/planted/planted_breaks.ts";
import { PLANTED_BUGS, type PlantedBug } from "../support/simulation/planted/planted_bugs.ts";
import { PLANTED_IMPURE_BUGS } from "../support/simulation/planted/planted_impure_bugs.ts";
import { PLANTED_JOURNAL_BUGS } from "../support/simulation/planted/planted_journal_bugs.ts";
import { PLANTED_SUPERVISOR_BUGS } from "../support/simulation/planted/planted_supervisor_bugs.ts";

/** The first seed that finds a bug, and what it says. */
async function find(
  { seeds, make, profile }: PlantedBug,
): Promise<{ seed: number; report: string } | undefined> {
  for (let seed = 1; seed <= seeds; seed++) {
    try {
      await runSimulation({ seed, parts: make(), ...profile !== undefined && { profile } });
    } catch (error) {
      assert(error instanceof SimulationFailure);
      return { seed, report: error.message.split("\n", 1)[0] ?? "" };
    }
  }
  return undefined;
}

const BUGS = [
  PLANTED_BUGS,
  PLANTED_BREAKS,
  PLANTED_JOURNAL_BUGS,
  PLANTED_IMPURE_BUGS,
  PLANTED_SUPERVISOR_BUGS,
];

for (const bug of gateSample(BUGS.flat(), 3)) {
  Deno.test(`Simulation finds within ${bug.seeds} seeds that ${bug.name}`, async () => {
    const found = await find(bug);
    assert(found !== undefined, `${bug.seeds} seeds did not find it`);
    assertMatch(found.report, bug.sign);
  });
}
