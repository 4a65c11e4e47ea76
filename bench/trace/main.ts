/**
 * Where the time of one task goes, step by step: in a new cluster, and when V8 has compiled its code. Prints
 * a table, and writes it to `docs/performance.md`.
 *
 * `deno task bench:trace [--clusters N] [--tasks N] [--no-write]`
 *
 * @module
 */

import { wholeNumber } from "../../cli/flags.ts";
import { TestProcess } from "../../tests/support/processes.ts";
import { toolFlags } from "../../tools/flags.ts";
import { say } from "../../tools/run.ts";
import { type Certificates, makeCertificates, startCluster } from "../clusters.ts";
import { machine, PAGE, replaceSection, today } from "../report.ts";
import { type Mark, type Marks, stepsOfTasks, stepsTable } from "./steps.ts";

/** Tasks of a cluster that count for a column. */
const COUNTED = 500;

async function marksOf(process: TestProcess | undefined): Promise<Mark[]> {
  process?.kill("SIGUSR2");
  const [, json = "[]"] = await process?.line(/^(\[.*)\n/m, { stream: "stdout" }) ?? [];
  return JSON.parse(json) as Mark[];
}

/** Runs so many tasks on a new cluster, one after the other. */
export async function trace(certificates: Certificates, tasks: number): Promise<Marks> {
  const preload = new URL("marks.ts", import.meta.url);
  await using cluster = await startCluster({
    kind: "deno",
    protocol: "tls",
    certificates,
    nworkers: 1,
    preload,
  });
  const command = [...cluster.clientCommand("trace/client.ts"), String(tasks)] as const;
  await using client = new TestProcess({ command, name: "client" });
  await client.line(/^done$/m, { stream: "stdout", deadline: 600 });
  return {
    client: await marksOf(client),
    scheduler: await marksOf(cluster.scheduler),
    worker: await marksOf(cluster.workers[0]),
  };
}

async function main(): Promise<void> {
  const { text, on } = toolFlags(Deno.args, {
    clusters: { type: "string", value: "N", help: "Number of clusters, which run one after the other [5]" },
    tasks: { type: "string", value: "N", help: "Tasks per cluster, 1000 to 50000 [10000]" },
    write: {
      type: "boolean",
      help: "Write the table to docs/performance.md; --no-write only prints it [on]",
    },
  });
  const clusters = wholeNumber("clusters", text["clusters"] ?? "5", 1, 100);
  const tasks = wholeNumber("tasks", text["tasks"] ?? "10000", 2 * COUNTED, 50_000);

  await using certificates = await makeCertificates();
  const [first, last]: [number[][], number[][]] = [[], []];
  for (let i = 0; i < clusters; i++) {
    const all = stepsOfTasks(await trace(certificates, tasks));
    first.push(...all.slice(0, COUNTED).filter((steps) => steps !== undefined));
    last.push(...all.slice(-COUNTED).filter((steps) => steps !== undefined));
  }
  const table = stepsTable([
    { title: `the first ${COUNTED}, middle half`, tasks: first, between: [0.25, 0.75] },
    { title: "their slowest 2 %", tasks: first, between: [0.98, 1] },
    { title: `the last ${COUNTED}, middle half`, tasks: last, between: [0.25, 0.75] },
  ]);
  const lost = 2 * COUNTED * clusters - first.length - last.length;
  const result = `${await machine()}; ${today()}. Clusters: ${clusters}, with ${
    tasks.toLocaleString("en")
  } tasks each. Of the first and last ${COUNTED}, ${lost} could not be followed.\n\n${table}`;
  say(result);
  if (on["write"] !== false) {
    await replaceSection(PAGE, "trace", result);
    say("\nwritten to docs/performance.md");
  }
}

if (import.meta.main) await main();
