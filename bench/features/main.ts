/**
 * Times features through the interfaces that users call, on small and large inputs: captured variables, Bags,
 * Tables and the start of commands against Python's Dask, and the cache and the relay against their absence.
 *
 * `deno task bench features [--rounds N] [--only TEXT] [--write]`
 */

import { fileURLToPath } from "node:url";
import { wholeNumber } from "../../cli/flags/flags.ts";
import { Client } from "../../mod.ts";
import { startWorkerProcess } from "../../tests/support/clusters/role_processes.ts";
import { startDecoy } from "../../tests/support/network/relayed.ts";
import { toolFlags } from "../../tools/common/flags.ts";
import { printLine } from "../../tools/common/run.ts";
import { pythonWithDask } from "../../tools/setup/python.ts";
import { makeCertificates, printedBy, startCluster } from "../clusters.ts";
import { WRITE_FLAG, writeSection } from "../report.ts";
import { MeasuringProcess } from "../workload_runner.ts";
import { cached } from "./cache.ts";
import { type Comparison, rowOf, type Run, timed } from "./comparison.ts";
import { type Input, JOBS } from "./jobs.ts";
import { relayed } from "./relay.ts";
import { starts } from "./starts.ts";

/** Trips in the small and the large input. */
const ROWS = { small: 2000, large: 2_000_000 } as const;

const { text, on } = toolFlags(Deno.args, {
  rounds: { type: "string", value: "N", help: "Most rounds of each comparison [5]" },
  only: {
    type: "string",
    value: "TEXT",
    help: "Only the groups with this in their name: jobs, tables, cache, relay, starts",
  },
  write: WRITE_FLAG,
});
const rounds = wholeNumber("rounds", text["rounds"] ?? "5", 1, 100);

await using stack = new AsyncDisposableStack();
const certificates = stack.use(await makeCertificates());
const { folder, security } = certificates;
const python = await pythonWithDask();
for (const rows of Object.values(ROWS)) {
  const program = fileURLToPath(new URL("data.py", import.meta.url));
  await printedBy({ command: [python, program, `${folder}/${rows}`, `${rows}`] });
}
let paths = 0;
const newPath = () => `${folder}/output-${paths++}`;

const common = {
  protocol: "tls",
  certificates,
  python,
  nannies: true,
  memory: { limit: "4GiB", folder },
} as const;
const theirs = stack.use(await startCluster({ kind: "python", ...common }));
const dask = stack.use(new MeasuringProcess(theirs.clientCommand("features/jobs.py")));
const ours = stack.use(await startCluster({ kind: "deno", tables: true, ...common }));
const client = stack.use(await Client.connect(ours.address, { security }));

const lines: string[] = [];

async function compare(baseline: string, comparisons: readonly Comparison[]): Promise<void> {
  lines.push("", `| job | this package | ${baseline} | speed-up |`, "|---|--:|--:|--:|");
  for (const comparison of comparisons) {
    lines.push(await rowOf(comparison, rounds));
    printLine(lines.at(-1) ?? "");
  }
}

function jobs(): Comparison[] {
  const chosen = Object.entries(JOBS).filter(([, { title }]) =>
    isChosen("jobs") || (isChosen("tables") && title.startsWith("Table"))
  );
  return chosen.flatMap(([name, { title, run, writesTrips }]) =>
    Object.entries(ROWS).map(([size, rows]) => {
      const input = (): Input => ({ folder: `${folder}/${rows}`, rows, output: newPath() });
      return {
        title: size === "small" ? `${title}, small` : "the same, large",
        async ours() {
          const given = input();
          const own = await timed(() => run(client, given));
          if (!writesTrips) return own;
          return { ...own, result: (await dask.ask<Run>(JSON.stringify(["written", given]))).result };
        },
        baseline: () => dask.ask<Run>(JSON.stringify([name, input()])),
      };
    })
  );
}

const isChosen = (group: string) => group.includes(text["only"] ?? "");
if (isChosen("jobs") || isChosen("tables")) await compare("Python's Dask", jobs());
if (isChosen("cache")) {
  await compare("no cache", cached(client, `${folder}/${ROWS.large}/trips.ndjson`, newPath));
}
// The next two add workers to the clusters.
if (isChosen("starts")) {
  await compare("Python's Dask", starts(python, certificates, { python: theirs, deno: ours }));
}
if (isChosen("relay")) {
  const decoy = stack.use(await startDecoy(security));
  for (const name of ["relayed", "direct", "receiver"]) {
    const flags = ["--name", name, ...name === "relayed" ? decoy.flags : []];
    stack.use(await startWorkerProcess(ours.address, certificates, ...flags));
  }
  await compare("not relayed", relayed(client));
}
if (on["write"] === true) await writeSection("features", lines.slice(1).join("\n"));
