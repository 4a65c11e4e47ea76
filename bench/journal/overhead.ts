/**
 * Measures what a journal costs. A cluster with a journal and one without alternately run the same workloads,
 * so that other load on the machine affects both.
 */

import { join } from "node:path";
import type { Certificates } from "../../tests/support/clusters/certificates.ts";
import { quantile } from "../report.ts";
import { WorkloadRunner } from "../workload_runner.ts";
import { BUSY_TASKS, full } from "../workloads.ts";

const SIZES = { ...full, tasks: 20_000, submits: 200, calls: 20 };

/** The workloads, with their rounds on each pair of clusters. Rounds of the warm-up don't count. */
const ROWS = [
  {
    workload: "trivialMap",
    name: `${SIZES.tasks.toLocaleString("en")} trivial tasks`,
    warmUp: 2,
    rounds: 10,
  },
  { workload: "busyMap", name: `${BUSY_TASKS} tasks of 5 ms`, warmUp: 1, rounds: 4 },
  { workload: "latency", name: "one task", warmUp: 1, rounds: 4 },
  { workload: "putAndGet", name: "`put` and `get` of a queue", warmUp: 1, rounds: 2 },
  { workload: "lockAndRelease", name: "`acquire` and `release` of a lock", warmUp: 1, rounds: 2 },
] as const;

/** Seconds of one round on both clusters. */
type Round = Record<"plain" | "journaled", number>;

/** Runs the workloads on `pairs` pairs of clusters with journals in `folder`, and returns a table. */
export async function overheadTable(
  certificates: Certificates,
  folder: string,
  pairs: number,
): Promise<string> {
  const rows = ROWS.map((row) => ({ ...row, measured: [] as Round[] }));
  for (let pair = 0; pair < pairs; pair++) {
    const start = (kind: keyof Round) =>
      WorkloadRunner.start({
        protocol: "tls",
        certificates,
        ...kind === "journaled" && { journal: join(folder, `overhead-${pair}`) },
      }, SIZES);
    await using stack = new AsyncDisposableStack();
    const runners = [];
    // The cluster that starts first tends to be the slower one, so the order changes.
    for (const kind of inTurn(["plain", "journaled"] as const, pair)) {
      runners.push({ kind, runner: stack.use(await start(kind)) });
    }
    for (const { workload, warmUp, rounds, measured } of rows) {
      for (let i = 0; i < warmUp + rounds; i++) {
        const round = { plain: NaN, journaled: NaN };
        for (const { kind, runner } of inTurn(runners, i)) round[kind] = quantile(await runner.run(workload));
        if (i >= warmUp) measured.push(round);
      }
    }
  }
  return [
    "| workload | without a journal | with a journal | ratio | quartiles of the ratio |",
    "|---|--:|--:|--:|--:|",
    ...rows.map(({ name, measured }) => `| ${name} | ${cells(measured).join(" | ")} |`),
  ].join("\n");
}

function inTurn<T>(items: readonly T[], turn: number): readonly T[] {
  return turn % 2 === 0 ? items : items.toReversed();
}

function cells(rounds: readonly Round[]): string[] {
  const time = (kind: keyof Round) => {
    const ms = 1000 * quantile(rounds.map((round) => round[kind]));
    return `${ms.toLocaleString("en", { maximumSignificantDigits: 3 })} ms`;
  };
  const ratio = (at: number) =>
    quantile(rounds.map(({ plain, journaled }) => journaled / plain), at).toFixed(2);
  return [time("plain"), time("journaled"), ratio(0.5), `${ratio(0.25)} to ${ratio(0.75)}`];
}
