/**
 * Compares Bags with Dask Bag and DuckDB, on two cores each, and checks that their results
 * are equal. Each measurement follows a run on a file of 5 % of the size. Then runs the comparisons of
 * `pipelines.ts`.
 *
 * `deno task bench bag [--rounds N] [--rows N] [--only JOB] [--no-peers] [--write]`
 */

import { assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { wholeNumber } from "../../cli/flags/flags.ts";
import { Client } from "../../mod.ts";
import { DUCKDB, installDuckDb } from "../../tools/setup/duckdb.ts";
import { toolFlags } from "../../tools/common/flags.ts";
import { pythonWithDask } from "../../tools/setup/python.ts";
import { printLine } from "../../tools/common/run.ts";
import { makeCertificates, printedBy, startCluster } from "../clusters.ts";
import { quantile, WRITE_FLAG, writeSection } from "../report.ts";
import { writeSales } from "./data.ts";
import { JOBS, type Totals } from "./jobs.ts";
import { PIPELINES } from "./pipelines.ts";

const PEERS = ["bag", "duckdb"] as const;

/**
 * Each job with its description, its file's extension, and the systems that it is compared with. The Tables'
 * benchmark has the sums by key of DuckDB and of Dask DataFrame.
 */
const TABLE = [
  ["ndjson", "`reduceBy`, NDJSON", "ndjson", ["bag"]],
  ["csv", "`reduceBy`, 2 of 5 columns of CSV", "csv", []],
  ["groupBy", "`groupBy`, NDJSON", "ndjson", ["bag", "duckdb"]],
  ["join", "`join` with 1,000 rows, NDJSON", "ndjson", ["bag", "duckdb"]],
  ["parquet", "`reduceBy`, 2 of 5 columns of Parquet", "parquet", []],
] as const;

/** A system does not repeat a job once its rounds have taken this long. */
const SECONDS_MAX = 15;

interface Measured {
  readonly seconds: number;
  readonly totals: Totals;
}

const { text, on } = toolFlags(Deno.args, {
  rounds: { type: "string", value: "N", help: `Rounds of each job, for at most ${SECONDS_MAX} s [3]` },
  rows: { type: "string", value: "N", help: "Rows in each file [4000000]" },
  only: {
    type: "string",
    value: "JOB",
    help: `One of ${Object.keys({ ...JOBS, ...PIPELINES }).join(", ")}`,
  },
  peers: { type: "boolean", help: "Measure the other systems too [on]" },
  write: WRITE_FLAG,
});
const rounds = wholeNumber("rounds", text["rounds"] ?? "3", 1, 100);
const rows = wholeNumber("rows", text["rows"] ?? "4000000", 1000, 1e9);
const hasPeers = on["peers"] !== false;

await using certificates = await makeCertificates();
const python = await pythonWithDask();
const env = { PYTHONPATH: await installDuckDb(python) };
const [small, large] = [`${certificates.folder}/warm-up`, `${certificates.folder}/sales`];
for (const [stem, count] of [[small, Math.ceil(rows / 20)], [large, rows]] as const) {
  await writeSales(stem, "ndjson", count);
  await writeSales(stem, "csv", count);
  const program = fileURLToPath(new URL("jobs.py", import.meta.url));
  await printedBy({ command: [python, program, "parquet", stem], env });
}

const common = { protocol: "tls", certificates, python, nannies: true } as const;
await using theirs = hasPeers ? await startCluster({ kind: "python", ...common }) : undefined;
await using ours = await startCluster({ kind: "deno", ...common });
await using client = await Client.connect(ours.address, { security: certificates.security });

async function onOurs(job: keyof typeof JOBS): Promise<Measured> {
  await JOBS[job](client, small);
  const start = performance.now();
  const totals = await JOBS[job](client, large);
  return { seconds: (performance.now() - start) / 1000, totals };
}

/** Returns the median time, and the totals. */
async function repeated(measure: () => Promise<Measured>): Promise<Measured> {
  const times: number[] = [];
  for (;;) {
    const { seconds, totals } = await measure();
    if (times.push(seconds) === rounds || times.reduce((a, b) => a + b) > SECONDS_MAX) {
      return { seconds: quantile(times), totals };
    }
  }
}

const lines = ["| job | this package | Dask Bag | DuckDB |", "|---|--:|--:|--:|"];
for (const [job, title, extension, peers] of TABLE) {
  if (text["only"] !== undefined && text["only"] !== job) continue;
  const here = await repeated(() => onOurs(job));
  if (peers.length === 0) assertEquals(new Map(here.totals), new Map(await JOBS.ndjson(client, large)), job);
  const megabytes = Math.round((await Deno.stat(`${large}.${extension}`)).size / 1e6);
  const cells = [`${title}, ${megabytes} MB`, `${here.seconds.toFixed(2)} s`];
  for (const peer of PEERS) {
    if (theirs === undefined || !peers.some((one) => one === peer)) {
      cells.push("");
      continue;
    }
    const command = [...theirs.clientCommand("bag/jobs.py"), peer, job, small, large] as const;
    const { seconds, totals } = await repeated(() => printedBy<Measured>({ command, env }));
    assertEquals(new Map(here.totals), new Map(totals), `${job} on ${peer}`);
    cells.push(`${seconds.toFixed(2)} s (${(seconds / here.seconds).toFixed(2)}×)`);
  }
  lines.push(`| ${cells.join(" | ")} |`);
  printLine(lines.at(-1) ?? "");
}

const pipelines = ["| job | time | baseline | ratio |", "|---|--:|---|--:|"];
for (const [job, compare] of Object.entries(PIPELINES)) {
  if (text["only"] !== undefined && text["only"] !== job) continue;
  pipelines.push(await compare({ client, small, large, rows, rounds }));
  printLine(pipelines.at(-1) ?? "");
}
if (on["write"] === true) {
  const facts = `DuckDB ${DUCKDB}. Rows: ${rows.toLocaleString("en")}. Rounds: up to ${rounds}.`;
  await writeSection("bag", [facts, "", ...lines].join("\n"));
  await writeSection("pipelines", pipelines.join("\n"));
}
