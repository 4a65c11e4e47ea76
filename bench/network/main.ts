/**
 * Compares with Dask how many round trips common operations take when the client has a high latency to its
 * cluster.
 *
 * `deno task bench network [--rounds N] [--ms N] [--cluster-ms N]`
 */

import { wholeNumber } from "../../cli/flags/flags.ts";
import { toolFlags } from "../../tools/common/flags.ts";
import { pythonWithDask } from "../../tools/setup/python.ts";
import { printLine } from "../../tools/common/run.ts";
import { makeCertificates, printedBy, startCluster } from "../clusters.ts";
import { describeEnvironment, quantile } from "../report.ts";
import { startNetwork } from "./network.ts";

/** Steps by their names in `client.ts` and `client.py`. */
const STEPS: Readonly<Record<string, string>> = {
  "connect": "connect, and ask for the workers",
  "task": "one small task",
  "tasks": "1,000 small tasks",
  "result": "one result of 20 kB",
  "results": "200 results of 20 kB, as they end",
  "large result": "one result of 30 MB",
  "scatter": "scatter of a number",
  "large scatter": "scatter of 30 MB",
  "broadcast": "broadcast of 10 MB",
  "puts": "100 items put into a queue at once",
  "puts again": "the same again, on open connections",
  "calls": "100 calls of an actor at once",
};

/** Dask's client dials no workers by default, so a firewall makes no difference to it. */
const COLUMNS = [
  { title: "Python Dask", kind: "python", machine: "client", program: "client.py" },
  { title: "this package", kind: "deno", machine: "client", program: "client.ts" },
  { title: "this package, workers unreachable", kind: "deno", machine: "firewalled", program: "client.ts" },
] as const;

const { text } = toolFlags(Deno.args, {
  rounds: { type: "string", value: "N", help: "Clusters of each kind [3]" },
  ms: { type: "string", value: "N", help: "Milliseconds of the client's round trip [50]" },
  "cluster-ms": { type: "string", value: "N", help: "Those of a round trip within the cluster [0]" },
});
const rounds = wholeNumber("rounds", text["rounds"] ?? "3", 1, 100);
const ms = wholeNumber("ms", text["ms"] ?? "50", 1, 300);
const clusterMs = wholeNumber("cluster-ms", text["cluster-ms"] ?? "0", 0, 300);

await using certificates = await makeCertificates();
const python = await pythonWithDask();
await using network = await startNetwork(python, { client: ms, cluster: clusterMs });
const machines = [network.machine("scheduler"), network.machine("worker-0"), network.machine("worker-1")];

/** Round trips by column and step. */
const trips: Record<string, Record<string, number[]>> = {};
for (let round = 1; round <= rounds; round++) {
  for (const { title, kind, machine, program } of COLUMNS) {
    printLine(`round ${round} of ${rounds}: ${title}`);
    await using cluster = await startCluster({ kind, protocol: "tls", certificates, python, machines });
    const command = cluster.clientCommand(`network/${program}`, network.machine(machine));
    for (const [step, seconds] of Object.entries(await printedBy<Record<string, number>>({ command }))) {
      ((trips[title] ??= {})[step] ??= []).push(1000 * seconds / ms);
    }
  }
}

const row = (...cells: string[]) => `| ${cells.join(" | ")} |`;
const table = [
  row(`round trips of ${ms} ms`, ...COLUMNS.map(({ title }) => title)),
  "|---|--:|--:|--:|",
  ...Object.entries(STEPS).map(([step, what]) =>
    row(what, ...COLUMNS.map(({ title }) => quantile(trips[title]?.[step] ?? []).toFixed(1)))
  ),
].join("\n");
const facts = `Medians of ${rounds} alternating rounds; ${clusterMs} ms within the cluster.`;
printLine(`\n${await describeEnvironment(python)} ${facts}\n\n${table}`);
