/**
 * Compares this scheduler with Dask's own for Python programs: one Python client runs the same work
 * alternately on two clusters with Python workers.
 *
 * `deno task bench schedulers [--rounds N] [--tasks N]`
 */

import { wholeNumber } from "../cli/flags.ts";
import { pythonWithDask } from "../tools/suites/interop.ts";
import { toolFlags } from "../tools/common/flags.ts";
import { printLine } from "../tools/common/run.ts";
import {
  type Certificates,
  filesOf,
  makeCertificates,
  printedBy,
  type Protocol,
  startCluster,
} from "./clusters.ts";
import { machine, quantile, today } from "./report.ts";

/** Seconds of each round, on Dask's scheduler and on this one. */
export type Seconds = readonly [python: readonly number[], deno: readonly number[]];

/** All workloads of `schedulers.py`. */
const WORKLOADS: readonly string[] = ["merge", "tree", "array"];

/** Options of a comparison. */
export interface Trial {
  /** Names of workloads. */
  readonly names: readonly string[];
  /** Number of tasks per workload. */
  readonly tasks: number;
  /** Number of rounds per workload. */
  readonly rounds: number;
  /** The transport of all connections. */
  readonly protocol: Protocol;
  /** Certificates of the roles. */
  readonly certificates: Certificates;
  /** Python interpreter with `distributed`. */
  readonly python: string;
}

/** Runs workloads on both schedulers in turn. Returns their seconds by name. */
async function onBothSchedulers(trial: Trial): Promise<Readonly<Record<string, Seconds>>> {
  const { names, tasks, rounds, protocol, certificates, python } = trial;
  const common = { protocol, workers: "python", certificates, python } as const;
  await using theirs = await startCluster({ kind: "python", ...common });
  await using ours = await startCluster({ kind: "deno", ...common });
  const program = new URL("schedulers.py", import.meta.url).pathname;
  const links = [`${theirs.address},${ours.address}`, ...filesOf(certificates, "client", protocol)];
  return await printedBy({ command: [python, program, String(tasks), String(rounds), ...links, ...names] });
}

/** Returns the speed-up of this scheduler over Dask's: the median of the rounds' ratios. */
function gainOf([dask, deno]: Seconds): number {
  return quantile(dask.map((seconds, i) => seconds / (deno[i] ?? NaN)));
}

/** Returns the table, preceded by a description of the machine and the run. */
async function schedulersTable(
  measured: Readonly<Record<string, Seconds>>,
  { tasks, rounds, protocol }: Trial,
  loadBefore: number,
): Promise<string> {
  const rate = (seconds: readonly number[]) => Math.round(tasks / quantile(seconds)).toLocaleString("en");
  return [
    `${await machine()}; ${today()}. ${rounds} rounds of ${tasks.toLocaleString("en")} tasks in turn, ` +
    `over \`${protocol}\`; load before: ${loadBefore.toFixed(2)}.`,
    "",
    "| workload | Dask's scheduler, tasks/s | this scheduler, tasks/s | ratio, round by round |",
    "|---|--:|--:|--:|",
    ...Object.entries(measured).map(([name, both]) =>
      `| ${name} | ${both.map(rate).join(" | ")} | ${gainOf(both).toFixed(2)} × |`
    ),
  ].join("\n");
}

async function main(): Promise<void> {
  const { text } = toolFlags(Deno.args, {
    rounds: { type: "string", value: "N", help: "Rounds of each workload [5]" },
    tasks: { type: "string", value: "N", help: "Tasks of a workload [10000]" },
  });
  const rounds = wholeNumber("rounds", text["rounds"] ?? "5", 1, 1000);
  const tasks = wholeNumber("tasks", text["tasks"] ?? "10000", 16, 1_000_000);

  const python = await pythonWithDask();
  await using certificates = await makeCertificates();
  const [loadBefore = 0] = Deno.loadavg();
  const trial = { names: WORKLOADS, tasks, rounds, protocol: "tls", certificates, python } as const;
  const result = await schedulersTable(await onBothSchedulers(trial), trial, loadBefore);
  printLine(`\n${result}`);
}

if (import.meta.main) await main();
