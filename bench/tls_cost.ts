/**
 * Measures the overhead of TLS. A cluster over `tls` and one over `tcp` alternately run the same map and
 * gather, so that other load on the machine affects both.
 *
 * `deno task bench tls [--clusters N] [--rounds N] [--tasks N]`
 */

import { wholeNumber } from "../cli/flags.ts";
import { toolFlags } from "../tools/common/flags.ts";
import { printLine } from "../tools/common/run.ts";
import { makeCertificates, type Protocol } from "./clusters.ts";
import { machine, quantile, today } from "./report.ts";
import { WorkloadRunner } from "./workload_runner.ts";
import { full } from "./workloads.ts";

/** Warm-up rounds of a new cluster, which don't count. */
const WARM_UP = 3;

/** Seconds of one map+gather. */
async function round(runner: WorkloadRunner): Promise<number> {
  const [seconds = NaN] = await runner.run("mapGather");
  return seconds;
}

/** Returns the table of results, preceded by a description of the machine and the run. */
async function tlsTable(
  seconds: Readonly<Record<Protocol, readonly number[]>>,
  tasks: number,
  clusters: number,
  loadBefore: number,
): Promise<string> {
  const rate = (values: readonly number[], at: number) =>
    Math.round(tasks / quantile(values, 1 - at)).toLocaleString("en");
  const ratios = seconds.tls.map((value, i) => value / (seconds.tcp[i] ?? NaN) - 1);
  const cost = (at: number) => `${(100 * quantile(ratios, at)).toFixed(1)} %`;
  const rows = [
    `| map + gather of ${tasks.toLocaleString("en")} tasks | lower quartile | median | upper quartile |`,
    "|---|---:|---:|---:|",
    ...(["tls", "tcp"] as const).map((protocol) =>
      `| ${protocol}, tasks/s | ${[0.25, 0.5, 0.75].map((at) => rate(seconds[protocol], at)).join(" | ")} |`
    ),
    `| TLS costs, round by round | ${[0.25, 0.5, 0.75].map(cost).join(" | ")} |`,
  ];
  const pairs = clusters === 1 ? "One pair" : `${clusters} pairs`;
  const facts =
    `${await machine()}; ${today()}. ${pairs} of clusters, ${seconds.tls.length / clusters} rounds in ` +
    `turn; load before: ${loadBefore.toFixed(2)}.`;
  return `${facts}\n\n${rows.join("\n")}`;
}

async function main(): Promise<void> {
  const { text } = toolFlags(Deno.args, {
    clusters: { type: "string", value: "N", help: "Pairs of clusters [4]" },
    rounds: { type: "string", value: "N", help: "Rounds of each pair [20]" },
    tasks: { type: "string", value: "N", help: "Tasks of a round [10000]" },
  });
  const clusters = wholeNumber("clusters", text["clusters"] ?? "4", 1, 100);
  const rounds = wholeNumber("rounds", text["rounds"] ?? "20", 1, 1000);
  const tasks = wholeNumber("tasks", text["tasks"] ?? "10000", 1, 1_000_000);
  const sizes = { ...full, rounds: 1, tasks };

  await using certificates = await makeCertificates();
  const seconds = { tls: [] as number[], tcp: [] as number[] };
  const [loadBefore = 0] = Deno.loadavg();
  for (let pair = 1; pair <= clusters; pair++) {
    // The cluster that starts first tends to be the slower one, so the order changes.
    const [early, late] = pair % 2 === 1 ? ["tls", "tcp"] as const : ["tcp", "tls"] as const;
    await using one = await WorkloadRunner.start({ protocol: early, certificates }, sizes);
    await using other = await WorkloadRunner.start({ protocol: late, certificates }, sizes);
    const [tls, tcp] = early === "tls" ? [one, other] : [other, one];
    for (let i = 0; i < WARM_UP; i++) await Promise.all([round(tls), round(tcp)]);
    for (let i = 0; i < rounds; i++) {
      // The order changes, so that neither always runs second.
      for (const first of i % 2 === 0 ? ["tls", "tcp"] as const : ["tcp", "tls"] as const) {
        seconds[first].push(await round(first === "tls" ? tls : tcp));
      }
    }
    printLine(`pair ${pair} of ${clusters}`);
  }
  const result = await tlsTable(seconds, tasks, clusters, loadBefore);
  printLine(`\n${result}`);
}

if (import.meta.main) await main();
