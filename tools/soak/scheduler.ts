/**
 * Soak test of the journal: runs jobs on real processes over mutual TLS, and kills the scheduler three times
 * in each run. The workloads take turns: a map, a tree, a Bag's shuffle, and producers and consumers of a
 * queue.
 *
 * `deno task soak scheduler [--runs N] [--seed N] [--workload NAME]`. Exits with 1 if a result is wrong, a
 * run hangs, or a task runs again although it had finished more than a second before a kill. That last check
 * needs a machine that is not overloaded. A seed repeats the planned moments of the kills, but not the
 * processes' timing.
 */

import { wholeNumber } from "../../cli/flags/flags.ts";
import { table } from "../../cli/program/table.ts";
import { messageOf } from "../../internal/errors.ts";
import { type KillReport, runWithKills } from "../../tests/support/journal/kill_run.ts";
import { type Workload, WORKLOADS } from "../../tests/support/journal/kill_workloads.ts";
import { toolFlags } from "../common/flags.ts";
import { printLine } from "../common/run.ts";
import { USAGE_ERROR } from "../common/subcommands.ts";
import { closingLine, none } from "../common/summary.ts";

/** A run that takes longer than this counts as hung. */
const RUN_MS_MAX = 60_000;

/** The columns of the table, each with the number that a run adds to it. */
const COLUMNS: Readonly<Record<string, (report: KillReport, workload: Workload) => number>> = {
  "runs": () => 1,
  "kills": ({ unfinished }) => unfinished.length,
  "with work left": ({ unfinished }) => unfinished.filter((tasks) => tasks > 0).length,
  "tasks": (_, { tasks }) => tasks,
  "ran twice": ({ twice }) => twice.length,
  "done 1 s before a kill": ({ safe }) => safe.length,
  "of those, ran again": ({ forbidden }) => forbidden.length,
};

const names = Object.keys(WORKLOADS).join(", ");
const { text } = toolFlags(Deno.args, {
  runs: { type: "string", value: "N", help: "Number of runs, of all workloads together [50]" },
  seed: { type: "string", value: "N", help: "Seed of the first run; each further run adds 1 [1]" },
  workload: { type: "string", value: "NAME", help: `Only one of ${names}` },
});
const runs = wholeNumber("runs", text["runs"] ?? "50", 1, 1e6);
const firstSeed = wholeNumber("seed", text["seed"] ?? "1", 0, 2 ** 31);
const chosen = Object.entries(WORKLOADS)
  .filter(([name]) => name === (text["workload"] ?? name))
  .map(([name, workload]) => ({ name, workload, reports: [] as KillReport[] }));
if (chosen.length === 0) {
  printLine(`--workload must be one of ${names}, not "${text["workload"]}"`);
  Deno.exit(USAGE_ERROR);
}

const interrupt = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"] as const) {
  Deno.addSignalListener(signal, () => interrupt.abort(new Error(`Ended by ${signal}`)));
}

const counts = { ...none };
for (let run = 0; run < runs && !interrupt.signal.aborted; run++) {
  const { name, workload, reports } = chosen[run % chosen.length] as typeof chosen[number];
  const seed = firstSeed + run;
  const signal = AbortSignal.any([interrupt.signal, AbortSignal.timeout(RUN_MS_MAX)]);
  const start = performance.now();
  try {
    const report = await runWithKills(workload, { seed, safeAfter: "second", signal });
    reports.push(report);
    const { unfinished, twice, forbidden } = report;
    printLine(
      `${name}, seed ${seed}, ${((performance.now() - start) / 1000).toFixed(1)} s: kills with ` +
        `${unfinished.join(", ")} of ${workload.tasks} tasks left; ${twice.length} ran twice`,
    );
    if (forbidden.length > 0) throw new Error(`These tasks must not have run again: ${forbidden.join(", ")}`);
    counts.passed++;
  } catch (error) {
    counts.failed++;
    printLine(messageOf(error));
    printLine(`FAILED: deno task soak scheduler --workload ${name} --seed ${seed} --runs 1`);
  }
}

const rows = chosen.map(({ name, workload, reports }) => [
  name,
  ...Object.values(COLUMNS).map((count) => reports.reduce((sum, report) => sum + count(report, workload), 0)),
]);
printLine(`\n${table(["workload", ...Object.keys(COLUMNS)], rows)}\n`);
printLine(closingLine(counts));
if (counts.failed > 0) Deno.exitCode = 1;
