/**
 * Judges placement by outcomes: runs the scenarios of `scenarios.ts` in virtual time, and prints their
 * makespan, the bytes moved between workers, and the peak memory of the fullest worker. The figures do not
 * depend on the machine.
 *
 * `deno task bench placement [BEFORE] [--only TEXT] [--seeds N]`. With a git revision `BEFORE`, it also runs
 * the scenarios on that revision, and prints the ratios. It then exits with 1 if a geometric mean is more
 * than 5 % worse, or a figure more than 25 %.
 */

import { wholeNumber } from "../../cli/flags/flags.ts";
import { toolFlags } from "../../tools/common/flags.ts";
import { printLine, run } from "../../tools/common/run.ts";
import { copyRevision, succeeded } from "../revisions.ts";
import { measure, type Outcome } from "./job.ts";
import { SCENARIOS } from "./scenarios.ts";

const MEAN_RATIO_MAX = 1.05;
const RATIO_MAX = 1.25;

/** The columns. In ratios, smaller values count as `least`, because a few kilobytes more don't matter. */
const FIGURES = [
  { name: "makespan", title: "makespan, s", unit: 1, least: 0 },
  { name: "bytesMoved", title: "moved, MB", unit: 1e6, least: 1e6 },
  { name: "peakBytes", title: "peak, MB", unit: 1e6, least: 1e6 },
] as const;

type Outcomes = Readonly<Record<string, Outcome>>;

/** Runs these scenarios on the state machines of another revision. */
async function measureRevision(revision: string, flags: readonly string[]): Promise<Outcomes> {
  await using stack = new AsyncDisposableStack();
  const folder = await Deno.makeTempDir({ prefix: "distributed-placement-" });
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  const { root } = await copyRevision(
    new URL("../../", import.meta.url),
    new URL(`file://${folder}/`),
    revision,
  );
  await Deno.mkdir(new URL("bench/placement/", root), { recursive: true });
  for (const name of ["cluster.ts", "job.ts", "scenarios.ts", "main.ts"]) {
    await Deno.copyFile(new URL(name, import.meta.url), new URL(`bench/placement/${name}`, root));
  }
  const args = ["run", "-A", "--quiet", "bench/placement/main.ts", "--json", ...flags];
  const ran = await run([Deno.execPath(), ...args], { cwd: root, quiet: true });
  return JSON.parse(succeeded(ran, `the scenarios on ${revision}`));
}

/** Prints a Markdown table. Returns whether `now` is within the limits, compared with `before`. */
function printTable(now: Outcomes, before?: Outcomes): boolean {
  const printRow = (cells: readonly string[]) => printLine(`| ${cells.join(" | ")} |`);
  const ratioOf = (scenario: string, { name, least }: typeof FIGURES[number]) =>
    Math.max(now[scenario]?.[name] ?? NaN, least) / Math.max(before?.[scenario]?.[name] ?? NaN, least);
  printRow(["scenario", "workers × threads", ...FIGURES.map(({ title }) => title)]);
  printRow(["---", "--:", ...FIGURES.map(() => "--:")]);
  for (const [scenario, outcome] of Object.entries(now)) {
    const cells = FIGURES.map((figure) => {
      const value = String(Number((outcome[figure.name] / figure.unit).toPrecision(3)));
      return before === undefined ? value : `${value} (${ratioOf(scenario, figure).toFixed(2)} ×)`;
    });
    printRow([scenario, `${SCENARIOS[scenario]?.workers} × ${SCENARIOS[scenario]?.threads}`, ...cells]);
  }
  if (before === undefined) return true;
  const ratios = FIGURES.map((figure) => Object.keys(now).map((scenario) => ratioOf(scenario, figure)));
  const means = ratios.map((all) => all.reduce((product, ratio) => product * ratio ** (1 / all.length), 1));
  printRow(["geometric mean", "", ...means.map((mean) => `${mean.toFixed(2)} ×`)]);
  return Math.max(...means) <= MEAN_RATIO_MAX && Math.max(...ratios.flat()) <= RATIO_MAX;
}

const { text, on, positional: [revision] } = toolFlags(Deno.args, {
  only: { type: "string", value: "TEXT", help: "Only scenarios with this in their names" },
  seeds: { type: "string", value: "N", help: "Runs of each scenario, with other task durations [5]" },
  json: { type: "boolean", help: "Print the figures as JSON, without a comparison" },
}, true);
const seeds = wholeNumber("seeds", text["seeds"] ?? "5", 1, 1000);
const only = text["only"] ?? "";
const chosen = Object.entries(SCENARIOS).filter(([name]) => name.includes(only));
const now = Object.fromEntries(chosen.map(([name, scenario]) => [name, measure(scenario, seeds)]));
if (on["json"] === true) printLine(JSON.stringify(now));
else {
  const flags = ["--seeds", String(seeds), ...only === "" ? [] : ["--only", only]];
  const before = revision === undefined ? undefined : await measureRevision(revision, flags);
  if (!printTable(now, before)) Deno.exitCode = 1;
}
