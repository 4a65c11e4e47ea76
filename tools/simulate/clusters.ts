/** Runs seeds of the simulator: `deno task simulate [--seed N] [--runs N]`. `--help` lists further flags. */

import { wholeNumber } from "../../cli/flags/flags.ts";
import { parseProfile } from "../../tests/support/simulation/profile.ts";
import { runSimulation, Simulation } from "../../tests/support/simulation/simulation.ts";
import { SimulationFailure } from "../../testing/world/world.ts";
import { toolFlags } from "../common/flags.ts";
import { printLine } from "../common/run.ts";

const { text, on } = toolFlags(Deno.args, {
  seed: { type: "string", value: "N", help: "First seed [1]" },
  runs: { type: "string", value: "N", help: "Number of seeds [10000]" },
  steps: { type: "string", value: "N", help: "Random events in a run [40]" },
  workers: { type: "string", value: "N", help: "Workers at a time [a few, by the seed]" },
  profile: {
    type: "string",
    value: "LIST",
    help: "Fixed values for random parameters, such as churn=1,latency=0.03 or journal=1",
  },
  log: { type: "boolean", help: "Print what happens in the first run" },
  record: {
    type: "string",
    value: "FILE",
    help: "Record what happens to the scheduler of the first run, for deno task replay",
  },
});
const seed = wholeNumber("seed", text["seed"] ?? "1", 0, 2 ** 31);
const runs = wholeNumber("runs", text["runs"] ?? "10000", 1, 2 ** 31);
const steps = text["steps"] === undefined ? undefined : wholeNumber("steps", text["steps"], 1, 1_000_000);
const workers = text["workers"] === undefined
  ? undefined
  : wholeNumber("workers", text["workers"], 1, 10_000);
const profile = parseProfile(text["profile"] ?? "");

const journal = text["record"];
if (on["log"] === true || journal !== undefined) {
  const lines: string[] = [];
  const simulation = new Simulation({ seed, steps, workers, profile, onRecord: (line) => lines.push(line) });
  try {
    await simulation.run();
  } finally {
    if (on["log"] === true) { for (const line of simulation.lines) printLine(line); }
    if (journal !== undefined) await Deno.writeTextFile(journal, `${lines.join("\n")}\n`);
  }
}

const started = performance.now();
let events = 0;
let transitions = 0;
let digest = "";
const counts = { crashes: 0, crashesInRecovery: 0, closes: 0, relayedWorkers: 0, relayFaults: 0 };
try {
  for (let run = 0; run < runs; run++) {
    const report = await runSimulation({ seed: seed + run, steps, workers, profile });
    events += report.events;
    transitions += report.transitions;
    digest = report.digest;
    for (const name of Object.keys(counts) as (keyof typeof counts)[]) counts[name] += report[name];
  }
  const seconds = (performance.now() - started) / 1000;
  printLine(
    `${runs} schedules from seed ${seed} in ${seconds.toFixed(1)} s, ${(runs / seconds).toPrecision(3)}/s: ` +
      `${events} events, ${transitions} transitions, nothing wrong; record of the last: ${digest}`,
  );
  const { crashes, crashesInRecovery, closes, relayedWorkers, relayFaults } = counts;
  if (relayedWorkers > 0) {
    printLine(
      `${relayedWorkers} relayed workers; ${relayFaults} broken tunnels and connections to the relay`,
    );
  }
  if (crashes > 0) {
    printLine(
      `${crashes} scheduler crashes, ${crashesInRecovery} during recovery; ${closes} graceful restarts`,
    );
  }
} catch (error) {
  if (!(error instanceof SimulationFailure)) throw error;
  printLine(error.message);
  const { cause } = error;
  if (cause instanceof Error && !(cause instanceof SimulationFailure)) printLine(cause.stack ?? "");
  Deno.exit(1); // the roles of a failed run are not closed, and keep the process alive
}
